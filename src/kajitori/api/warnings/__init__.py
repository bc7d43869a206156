"""Warnings about objects that are accepted but questionable, for the Warning headers of a response (KEP-1693).

A kind's `warnings(new, old)` is called after validation; `old` is None for a new object. The rules are upstream's:
`placement` (labels of nodes), `addresses`, `pod_specs`, `workloads`, `networks`, `volumes`, `extensions`.
"""

from kajitori.kit.deferred import deferred_modules

DEFERRED = ("extensions", "networks", "placement", "pod_specs", "volumes", "workloads")
"""The modules that declarations of kinds name."""

__getattr__ = deferred_modules(__name__, *DEFERRED)
