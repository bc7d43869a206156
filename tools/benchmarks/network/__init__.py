"""Throughput and latency of Services, DNS, Ingress, NetworkPolicies and the pod network."""
