"""The health and metrics endpoints of all components except the API server, and their authorization.

`port` is the server, `about` has /statusz and /flagz, and `profiles` has /debug/pprof/. `guard` authenticates and
authorizes requests through the API server (`reviews`), and `renewed_tls` reloads the serving certificate.
`handshake` and `client_certificates` get and verify the certificates of clients, also for the API server.
"""
