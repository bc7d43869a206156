"""Tests the controllers under faults: a cluster in virtual time whose API fails, whose nodes stop reporting, and
whose users change their minds halfway. Each chaos run has a seed and can be repeated.

`cluster` simulates the scheduler and kubelets, `users` change objects, `invariants` check what must always hold, and
`controllers_run` combines them.
"""
