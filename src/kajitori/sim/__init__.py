"""Simulated nodes: kubelets without a container runtime, for tests of the control plane, also at scale.

`nodes` runs the nodes that `groups` declares, and `running` runs their pods. The pure modules `pod_status` and
`containers` compute a pod's next status from the rules in `behaviour`. `volumes` and `devices` simulate CSI and DRA
drivers. `adoption` has the rules for nodes that others create.

`kubelets` serves logs, commands and metrics: `usage` feeds the model in `demand`, and `metrics_api` serves its custom
metrics. `virtual_cluster` puts a control plane around the nodes, in virtual time.
"""
