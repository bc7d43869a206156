"""The process that keeps the components of a cluster running, and the reports of its progress.

`program` is its entry point, `first_start` forks the components, `supervise` restarts them, and `progress` reports to
`up`.
"""
