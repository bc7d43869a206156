"""Finds the root cause of what is broken in a cluster, with the permissions of the user's own client.

`view` reads the cluster. Each module of `checks` is declared with `check`, and yields `observations` of that view;
`facts` has what several of them share, and `repairs` builds their commands. `inspection` applies the checks to an
object and those that are `related` to it. `decision` alone says which observations are causes, and `examination` puts
its verdicts into words. `objects` does that for one object, and `scan` for a namespace or the cluster. `changes` adds
the write that preceded a failure.
`gate` decides which commands are shown, and `masking` hides credentials. `questions` is the entry for all forms, also
with the view of `dumps`; `text` and `junit` render the results.

`manifests` tries whether workloads would fit, and `access` explains a denied request. `urls` and `connections` return
a `Chain`; they share the network's matching code.
"""
