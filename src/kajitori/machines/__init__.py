"""One view of all machines of a cluster, read through the API, and one rolling command over it.

Each machine publishes its `facts`. A `survey` joins them with the Nodes, their Leases and etcd's members, and
`comparison` finds the disagreements that `status`, `why`, `join` and the dashboard show. `rolling` runs a user's
command for one machine at a time.
"""
