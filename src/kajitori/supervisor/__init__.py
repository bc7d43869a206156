"""The process that keeps the parts of a cluster running, and the reports of its progress."""
