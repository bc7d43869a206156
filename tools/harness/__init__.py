"""Real clusters and machines on this host, for the end-to-end tests and the benchmarks."""
