"""The API load balancer on a machine, which routes its connections to an API server that is ready.

`balancer` checks the servers, `choice` selects one, and `relay` passes the bytes.
"""
