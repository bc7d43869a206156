"""Decides which node each pod runs on: `(cluster, pod, random) -> decision`, for all nodes at once, in arrays.

`core` is the synchronous scheduling cycle: it takes pods from the `queue`, calls the pure function in `decide`, and
records the result in `placements` and `records`. `scheduler` connects it to an API server through `watches` and
`binding`. Plugins (`framework`, `plugins`) filter and score; `preemption` evicts pods of lower priority.
"""
