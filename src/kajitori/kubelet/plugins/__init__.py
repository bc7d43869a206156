"""Node plugins: how CSI drivers, DRA drivers and device plugins find the kubelet and register with it.

`interface` defines a plugin and its handler, `watcher` registers the sockets in `plugins_registry`, and `sockets` is
the gRPC transport. `paths` translates `/var/lib/kubelet` to this node's root directory, which `root` prepares.
"""
