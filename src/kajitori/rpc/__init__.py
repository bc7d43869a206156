"""gRPC without TLS for the node agent, on the h2 library. Messages are bytes.

`channel` makes calls, `server` serves them, `connection` carries both, and `status` has their errors.
"""
