"""The names of the identities that `prepare` creates for a cluster's components."""

CONTROL_PLANE, SCHEDULER = "control-plane", "scheduler"
PROXY, DNS, INGRESS = "proxy", "dns", "ingress"
NODE_PARTS = (PROXY, DNS, INGRESS)
"""The components that a node runs beside its kubelet, each with its own identity."""
SIMULATOR = "simulator"
