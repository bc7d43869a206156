"""Holds a whole cluster in its own Linux namespaces: named clusters, rootless clusters, and test clusters with
containers.

`launch` starts a sandbox and `entry` runs a command in it. `__main__` creates the namespaces with `cgroups`, `mounts`
and `network`, and `server` is their first process, which also forwards ports (`forwarding`, `peers`) and DNS
queries (`resolvers`). The nodes request the ports of API objects with `object_ports` and `port_sync`.
"""
