"""Envoy's resources, served to it as changes (delta xDS) over a socket that only root can reach.

`feed` has the resources, `stream` decides what to send and when, `encoding` and `route_encoding` write
protobuf, and `server` speaks gRPC.
"""

SOCKET = "agent.sock"
"""In Envoy's working directory."""
