"""Authenticates and authorizes callers of the kubelet API through the API server, by client certificate or bearer
token.

The API server itself and administrators of the cluster are recognised by their certificates alone. For all others the
API server is asked: a TokenReview returns the owner of a token, and SubjectAccessReviews say whether that user may use
the subresource of this node that a path stands for (the "Kubelet authentication/authorization" page; KEP-2862 for the
finer subresources).
"""

import ssl
from http import HTTPStatus
from pathlib import Path

from kajitori.api.errors import StatusError
from kajitori.client.interface import Client, Disconnected
from kajitori.kit.clock import Clock
from kajitori.kit.http_messages import Failure, Request
from kajitori.serving.handshake import ask_for_certificates, new_server_context
from kajitori.serving.renewed_tls import renewed_context
from kajitori.serving.reviews import Caller, ResponseLives, Reviews

API_SERVER = "kube-apiserver-kubelet-client"
KNOWN_S, ALLOWED_S, REJECTED_S = 120.0, 300.0, 30.0
"""How long responses of the API server are cached: the owner of a token, a permission, a rejection (upstream's
defaults)."""

_VERBS = {"GET": "get", "POST": "create", "PUT": "update", "PATCH": "patch", "DELETE": "delete"}
_SUBRESOURCES = {
    "stats": ("stats",),
    "metrics": ("metrics",),
    "logs": ("log",),
    "checkpoint": ("checkpoint",),
    "pods": ("pods", "proxy"),
    "runningpods": ("pods", "proxy"),
    "healthz": ("healthz", "proxy"),
    "configz": ("configz", "proxy"),
    "flagz": ("configz", "proxy"),
    "statusz": ("statusz",),
}
"""Subresources by the first part of a path; permission for any of them is enough. Other paths need `proxy`."""
_FOR_NODES, _NODES = frozenset({"loadedImages"}), "system:nodes"
"""The first parts of paths that every node of the cluster may read, recognised by its certificate."""


def server_context(certificate: Path, key: Path, client_ca: Path) -> ssl.SSLContext:
    """A TLS context that asks for a client certificate, and follows its files."""

    def make() -> ssl.SSLContext:
        context = new_server_context()
        context.load_cert_chain(certificate, key)
        context.load_verify_locations(client_ca)
        ask_for_certificates(context)
        return context

    return renewed_context((certificate, key, client_ca), make)


class Access:
    def __init__(self, client: Client, clock: Clock, node_name: str) -> None:
        lives = ResponseLives(known_s=KNOWN_S, allowed_s=ALLOWED_S, rejected_s=REJECTED_S)
        self._reviews = Reviews(client, clock, lives)
        self._node_name = node_name

    async def admit(self, request: Request, shown: Caller | None) -> None:
        """Check a request. `shown` is the user of its verified client certificate.

        Raises Failure: 401 or 403, or 500 when the API server cannot be asked.
        """
        try:
            token = request.bearer_token
            if shown is not None and shown.name == API_SERVER:  # a token may belong to any user of that name
                return
            caller = shown or (await self._reviews.bearer(token) if token else None)
            if caller is None:
                raise Failure(HTTPStatus.UNAUTHORIZED, "Unauthorized")
            first = request.path.strip("/").split("/")[0]
            if first in _FOR_NODES and shown is not None and _NODES in shown.groups:
                return
            verb = _VERBS.get(request.method, "")
            subresources = _SUBRESOURCES.get(first, ("proxy",))
            for subresource in subresources:
                if caller.is_master or await self._allowed(caller, verb, subresource):
                    return
        except (StatusError, Disconnected) as error:
            raise Failure(
                HTTPStatus.INTERNAL_SERVER_ERROR, f"cannot authenticate the request with the API server: {error}"
            ) from None
        asked = f"user={caller.name}, verb={verb}, resource=nodes, subresource(s)=[{' '.join(subresources)}]"
        raise Failure(HTTPStatus.FORBIDDEN, f"Forbidden ({asked})")

    async def _allowed(self, caller: Caller, verb: str, subresource: str) -> bool:
        attributes = {
            "verb": verb,
            "version": "v1",
            "resource": "nodes",
            "subresource": subresource,
            "name": self._node_name,
        }
        return await self._reviews.allows(caller, resourceAttributes=attributes)
