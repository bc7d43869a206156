"""The kinds of the Gateway API (gateway.networking.k8s.io, the standard channel of v1.6).

They are declared in a short notation (`api.shapes`), from which `definitions` makes CustomResourceDefinitions.
"""
