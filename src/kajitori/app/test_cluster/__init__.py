"""Clusters for one test each: in memory, on a port of their own, with controllers, scheduler and simulated nodes.

`cluster.py` runs one in this process; `fork_server.py` keeps a process from which new ones fork within milliseconds.
"""
