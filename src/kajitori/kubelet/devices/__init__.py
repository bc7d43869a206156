"""Devices and exclusive CPUs for containers: DRA drivers, device plugins, CDI and the static CPU manager policy.

`manager` is the entry point. Each source of devices keeps its assignments in a `checkpoint`, and describes its changes
to a container as `edits`.
"""
