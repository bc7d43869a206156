"""Decides which node each pod runs on: `(cluster, pod, random) -> decision`, for all nodes at once, in arrays.

A pod passes through `queueing`, `feasibility`, `scoring`, `binding` and `results`. `core` is the synchronous scheduling
cycle around the pure function in `decide`, and `scheduler` connects it to an API server through `watches`. Plugins
(`framework`, `plugins`) read the cluster from `model`.
"""
