"""Finds a ready endpoint of the Service that a webhook or an APIService names, to be called directly over TLS."""

import ssl
from base64 import b64decode
from collections.abc import Callable, Sequence
from pathlib import Path

from kajitori.api.errors import ServiceUnavailable
from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.apiserver.requests.interfaces import Objects
from kajitori.apiserver.streams.service_endpoints import ServiceEndpoints
from kajitori.client.connection import Address
from kajitori.client.trusted_cas import trusting, trusting_any_server
from kajitori.kit.cache import BoundedCache
from kajitori.kit.reread import Reread

CONTEXTS_MAX = 64
_Contexts = BoundedCache[tuple[str, bool], ssl.SSLContext]


class ServiceAddresses:
    """Keeps the TLS contexts of the `CONTEXTS_MAX` CAs that were used last."""

    def __init__(
        self,
        objects: Objects,
        endpoints: ServiceEndpoints,
        show: Callable[[ssl.SSLContext], None] | None = None,
        files: Sequence[Path] = (),
    ) -> None:
        """`show` loads the client certificate of this server into a context, if the server is to show one. When one of
        `files` has changed, it is loaded again."""
        self._objects = objects
        self._endpoints = endpoints
        self._show = show
        self._contexts = Reread(files, lambda: _Contexts(CONTEXTS_MAX))

    def of_service(self, reference: Object, bundle: str, *, insecure: bool = False) -> Address:
        """`bundle` is the caBundle. Raises ServiceUnavailable, and ValueError for a bad bundle."""
        namespace, name, port = reference["namespace"], reference["name"], reference.get("port") or 443
        service = self._objects.cached(core.SERVICE, name, namespace)
        if service is None:
            raise ServiceUnavailable(f'service "{name}" not found')
        context = self.context(bundle, insecure=insecure)
        server_name = f"{name}.{namespace}.svc"
        if (service["spec"].get("type") or "ClusterIP") == "ExternalName":
            return Address(service["spec"]["externalName"], port, context, server_name=server_name)
        ip, target = self._endpoints.choose(service, port)
        return Address(ip, int(target), context, server_name=server_name)

    def context(self, bundle: str, *, insecure: bool = False) -> ssl.SSLContext:
        """The TLS context for a caBundle. If it is empty, the host's CAs are trusted. Raises ValueError."""
        key, contexts = (bundle, insecure), self._contexts.current()
        found = contexts.use(key)
        if found is None:
            found = trusting_any_server() if insecure else trusting(b64decode(bundle))
            if self._show is not None:
                self._show(found)
            contexts[key] = found
        return found
