"""Explains why a pod or a workload is in its state, and whether a manifest would fit.

`objects.explain` and `manifests.explain_manifests` take a client and return `Explanation` values, which `text` renders.
`urls.explain_url` and `connections.explain_connection` return a `Chain`; they share the network's matching code.
Everything is read with the client's own permissions.
"""
