"""The API server, which handles every read and write of the cluster.

`server` connects storage, cache and HTTP, and `wiring` builds authentication, authorization and admission. A request
passes through `pipeline`, then `verbs` and `rest`, or a handler in `paths`. docs/internals/architecture.md lists the
subpackages in request order.
"""
