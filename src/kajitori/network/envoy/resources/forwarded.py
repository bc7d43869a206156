"""The headers that tell an application who its client is. Ingresses and Gateways send the same ones."""

PROXY_HOST, PROXY_PORT = "x-kajitori-forwarded-host", "x-kajitori-forwarded-port"
"""The host and port that a trusted proxy has reported (see `proxies.py`). All other requests lose these headers."""
_CLIENT = "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"
_SCHEME = "%REQ(X-FORWARDED-PROTO)%"
"""Envoy itself sets this header."""
FORWARDED = (
    ("x-forwarded-for", _CLIENT),
    ("x-forwarded-host", f"%REQ({PROXY_HOST}?:AUTHORITY)%"),
    ("x-forwarded-port", "%DOWNSTREAM_LOCAL_PORT%"),
    ("x-forwarded-port", f"%REQ({PROXY_PORT})%"),
    ("x-forwarded-scheme", _SCHEME),
    ("x-scheme", _SCHEME),
    ("x-real-ip", _CLIENT),
)
"""They are set in this order, and an empty value is skipped. The client's own values are not passed on, because
applications trust them."""
