"""The API client: requests, informers, events and leader election.

Other packages use `interface`. `verbs` translates it into requests over a `wire`, and `http` is the TLS client. `cache`
and `informer` keep objects in memory, `events` records events, and `leader` implements leader election.
"""
