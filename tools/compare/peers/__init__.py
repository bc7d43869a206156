"""Puts the same awkward peers behind Kajitori's API server and upstream's, and compares what clients get."""

from tools.compare.peers.command import main

__all__ = ["main"]
