"""The model of demand, for the laboratory, test clusters and the playground. Pure.

A `load` sends requests to pods, or states their usage, as a `series` over time. `model` follows the pods and nodes, and
advances their `queues`. `intervals` is its record, from which `latency` and `metrics` are computed.
"""
