"""Clusters, clients and plots that the benchmarks share."""
