"""Verifies certificates by the rules of Go's `crypto/x509`, for which people make their certificates.

`chain` decides, for servers and for clients. `names` matches host names and name constraints, and `context` verifies
the server in a handshake. `certificate`, `extensions` and `der` read certificates, `signatures` checks them, and
`host_cas` finds the machine's CAs. See docs/internals/decisions/0040-server-certificates.md.
"""
