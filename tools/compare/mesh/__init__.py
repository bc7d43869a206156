"""Gives the laboratory and Envoy the same bad pods and policies, and compares the shares of failed requests."""

from tools.compare.mesh.command import main

__all__ = ["main"]
