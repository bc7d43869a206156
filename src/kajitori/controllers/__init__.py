"""The controllers: each watches some kinds and reconciles their current state with the desired state.

`run.ControllerManager` runs them. The `sources` of a `controller.Controller` are the watches that trigger it. Its
`reconcile(key)` reads caches, gets its decisions from a pure `plan` function, and writes. There are no periodic
resyncs, only timers for deadlines, schedules and expiring tolerations.
"""
