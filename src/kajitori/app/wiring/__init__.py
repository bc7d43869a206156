"""Connects the components of a cluster: ports, health endpoints, leader election and version checks."""
