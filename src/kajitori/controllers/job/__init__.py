"""Job: pods that run to completion, counted exactly once.

`plan` decides, `controller` applies the plan, and `tracking` has the protocol that counts pods with a finalizer.
`orphans` removes that finalizer from pods that no Job will count.
"""
