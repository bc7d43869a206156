"""Envoy, the data plane of Ingresses and Gateways.

`resources` builds its configuration from a route model, `xds` sends it, `process` runs Envoy, and `control` has what
the Ingress and Gateway controllers share.
"""
