"""What tests and tools share: real clusters and machines on this host, and `fakes`."""
