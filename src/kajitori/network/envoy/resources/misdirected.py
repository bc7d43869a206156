"""Rejects requests that arrive on a TLS connection which was made for another owner's host.

A browser reuses a connection for every host that its certificate covers. After the status 421, it opens a new one with
the right server name (RFC 9113, 9.1.1).
"""

from itertools import takewhile
from typing import Any

from kajitori.network.envoy.resources.paths import is_preliminary

Resource = dict[str, Any]

SHARED_TLS = "x-kajitori-shared-tls"
"""The listener sets this header on the HTTPS port that Ingresses and Gateways share, and removes it elsewhere."""
NOT_ON_SHARED_TLS: Resource = {
    "match": {"prefix": "/", "headers": [{"name": SHARED_TLS, "present_match": True}]},
    "direct_response": {
        "status": 421,
        "body": {"inline_string": "421: this TLS connection does not serve this host\n"},
    },
}


def without_shared_tls(host: Resource) -> Resource:
    """The virtual host, with a route that responds with 421 on the shared HTTPS port."""
    first = list(takewhile(is_preliminary, host["routes"]))
    return {**host, "routes": [*first, NOT_ON_SHARED_TLS, *host["routes"][len(first) :]]}
