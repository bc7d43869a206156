"""Adds and removes nodes while a cluster runs, on this machine and as whole machines.

`configurations` sets up a node's components. `drain`, `deregistration` and `teardown` remove a node, and `leftovers`
clears what earlier clusters left. The node agent itself is in `kajitori.kubelet`.
"""
