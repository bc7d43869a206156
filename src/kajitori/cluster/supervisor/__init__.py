"""The process that keeps the components of a cluster running, and the reports of its progress."""
