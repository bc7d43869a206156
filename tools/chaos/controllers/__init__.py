"""A deterministic simulation of the control plane, which searches for faults where features meet.

    seed --`draw`--> `scenario` --`simulation`--> violation --`search`--> a short scenario

The API server, the controllers and the scheduler are real (`processes`). `machines` and `vendors` play the kubelets and
a storage driver, and `steps` the users and the faults. `world` records every write, which `monitor` checks against
the promises in `storage_safety`, `workload_safety`, `policies`, `placement`, `devices`, `quotas` and `endpoints`.
`liveness` checks the final state. `planted_bugs` measures how much all this finds.
"""
