"""`kajitori rolling`: runs a user's command for one machine at a time, and needs only the API.

`plan` decides the order and whether a machine may be taken, `workloads` reads, drains and cordons, `progress` is the
lock and the memory of a run, and `run` has the steps.
"""
