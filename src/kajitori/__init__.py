"""Kajitori: Kubernetes, implemented in Python."""

__version__ = "0.2.0"
