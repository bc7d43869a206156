"""Fakes in one process, on virtual time, for this project's tests and tools.

`cluster` has an API server that allows everything, `node` a node agent on the container runtime of `runtime`, `csi` a
driver for it, and `faults` an unreliable connection. `objects` and `requests` serve tests of the API server's parts.
"""
