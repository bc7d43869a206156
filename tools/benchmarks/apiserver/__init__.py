"""Throughput and latency of the API server."""
