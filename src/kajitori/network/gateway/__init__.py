"""The Gateway API, served by the Envoy that serves Ingresses.

`compiler` turns objects into Envoy's resources and finds what is wrong with each. `controller` watches the cluster,
writes every status, and hands the resources to the Ingress controller, which runs Envoy.
"""
