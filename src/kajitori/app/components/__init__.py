"""The processes of a cluster, one module each, and what only they need."""
