"""Compares logs, exec, attach, port-forward and `kubectl debug` with upstream's API server and kubelet.

`logs`, `sessions` and `debug` have the cases. Each is a function that describes what a client sees of a `Side`.
`channels` is the client of every protocol, `trial` runs the cases, and `recorded.txt` has upstream's outcomes.
"""

from tools.compare.streams.command import main

__all__ = ["main"]
