"""Runs an operator and its test in a new cluster, with one fault or none, and records the run.

`run` starts the processes, `injector` handles their requests, `recorder` keeps the history, and `activity` decides when
a run is complete. `hot_loops` then watches for endless writes. `outdated` serves earlier states, `webhooks` connects
the operator's webhooks, and `permissions` its ServiceAccount. `clusters` is what the caller provides.
"""
