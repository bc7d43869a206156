"""Connects the components of a cluster: credentials, API clients, ports, leader election and version checks."""
