"""Start-up latency and idle cost of a node."""
