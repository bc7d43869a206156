"""The objects that one Ingress refers to: Services, Secrets and ConfigMaps.

If one that an annotation names cannot be used, the Ingress is closed, as in ingress-nginx.
"""

import base64
from collections.abc import Callable
from dataclasses import replace

from kajitori.api.meta import Object, ObjectKey, spec_of
from kajitori.network.envoy.resources.certificates import ca_subjects, read_ca_bundle, read_crl, read_pair
from kajitori.network.envoy.resources.clusters import (
    Backend,
    Upstream,
    address_in,
    find_upstream,
    is_own_machine,
    outside,
    service_named,
)
from kajitori.network.envoy.resources.listeners import ListenConfig
from kajitori.network.envoy.resources.model import MISSING, Lookup
from kajitori.network.envoy.resources.settings import ExternalAuth, Header, Settings
from kajitori.network.envoy.resources.variables import literal
from kajitori.network.ingress.annotations import values as values

_HEADERS_MAX = 100


class References:
    """Remembers what it has looked up, so that the Ingress is read again when one of those objects changes."""

    def __init__(self, namespace: str, lookup: Lookup, listen: ListenConfig) -> None:
        self._namespace = namespace
        self._lookup = lookup
        self._listen = listen
        self.cluster_domain = lookup.cluster_domain
        self.services: set[ObjectKey] = set()
        self.secrets: set[ObjectKey] = set()
        self.config_maps: set[ObjectKey] = set()
        self.auth_service: Upstream | None = None

    def service(self, key: ObjectKey) -> Object | None:
        self.services.add(key)
        return self._lookup.service(key)

    def complete(self, settings: Settings) -> Settings:
        """The settings with the data of the objects that they name."""
        steps: tuple[tuple[object, str, Callable[[Settings], Settings]], ...] = (
            (settings.client_auth, "auth-tls-secret", self._client_auth),
            (settings.backend_tls and settings.backend_tls.secret, "proxy-ssl-secret", self._backend_tls),
            (settings.response_headers_from, "custom-headers", self._response_headers),
            (settings.external_auth, "external authentication", self._external_auth),
        )
        for wanted, subject, step in steps:
            try:
                settings = step(settings) if wanted else settings
            except ValueError as wrong:
                settings = settings.close(f"{subject} cannot be used: {wrong}")
        return settings

    def _secret(self, name: str) -> Object:
        key = ObjectKey(self._namespace, name)
        self.secrets.add(key)
        found = self._lookup.secret(key)
        if found is None:
            raise ValueError(f"Secret {name}: {self._lookup.why_missing(key)}")
        return found

    def _headers(self, name: str, read: Callable[[str], str]) -> tuple[Header, ...]:
        key = ObjectKey(self._namespace, name)
        self.config_maps.add(key)
        found = self._lookup.config_map(key)
        if found is None:
            raise ValueError(f"ConfigMap {name}: {MISSING}")
        data = found.get("data") or {}
        try:
            if len(data) > _HEADERS_MAX:
                raise ValueError(f"has more than {_HEADERS_MAX} headers")
            return tuple((values.header_name(header), read(text.strip())) for header, text in sorted(data.items()))
        except ValueError as wrong:
            raise ValueError(f"an entry of ConfigMap {name} {wrong}") from None

    def _client_auth(self, settings: Settings) -> Settings:
        assert settings.client_auth is not None
        secret = self._secret(settings.client_auth.secret)
        ca, crl = read_ca_bundle(_data(secret, "ca.crt")), _data(secret, "ca.crl")
        auth = replace(settings.client_auth, ca=ca, crl=read_crl(crl) if crl else "", issuers=ca_subjects(ca))
        return replace(settings, client_auth=auth)

    def _backend_tls(self, settings: Settings) -> Settings:
        assert settings.backend_tls is not None
        tls, secret = settings.backend_tls, self._secret(settings.backend_tls.secret)
        if tls.verifies:
            tls = replace(tls, ca=read_ca_bundle(_data(secret, "ca.crt")))
        if _data(secret, "tls.key"):
            chain, key, _ = read_pair(secret)
            tls = replace(tls, certificate=chain.decode(errors="replace"), key=key.decode(errors="replace"))
        return replace(settings, backend_tls=tls)

    def _response_headers(self, settings: Settings) -> Settings:
        headers = self._headers(settings.response_headers_from, lambda text: literal(values.header(text)))
        return replace(settings, response_headers=(*settings.response_headers, *(("set", *one) for one in headers)))

    def _external_auth(self, settings: Settings) -> Settings:
        auth = settings.external_auth
        assert auth is not None
        headers = self._headers(auth.headers_from, values.text) if auth.headers_from else ()
        self.auth_service = self._auth_service(auth)
        auth = replace(auth, headers=(*headers, *auth.headers), cluster=self.auth_service.name)
        return replace(settings, external_auth=auth)

    def _auth_service(self, auth: ExternalAuth) -> Upstream:
        """On the node itself, only the Ingress's own ports can be asked."""
        protocol, host, port = auth.scheme.upper(), auth.host.rstrip("."), auth.port
        if key := service_named(host, self.cluster_domain):
            return replace(found := self._in_cluster(key, port, protocol), name=f"auth/{found.name}", names_host=True)
        own_port = self._listen.https_port if protocol == "HTTPS" else self._listen.http_port
        if not host or is_own_machine(host):
            address = address_in(host)
            if port not in (0, own_port, 443 if protocol == "HTTPS" else 80) or (address and not address.is_loopback):
                raise ValueError(f"{host}:{port} is the node itself")
            first = self._listen.addresses[0]
            host, port = {"0.0.0.0": "127.0.0.1", "::": "::1"}.get(first, first), own_port  # noqa: S104
        name, is_own = f"auth/{auth.scheme}/{host}/{port}", port == own_port
        return Upstream(
            name, "", port, protocol, host, outside(host), fixed_port=port, names_host=True, may_be_local=is_own
        )

    def _in_cluster(self, key: ObjectKey, port: int, protocol: str) -> Upstream:
        spec = spec_of(self.service(key) or {})
        if spec.get("clusterIP") == "None":
            return Upstream(f"{key}/pods/{port}/{protocol}", "", port, protocol, "", key, fixed_port=port)
        found = find_upstream(Backend(*key, str(port)), self.service, Settings(protocol=protocol), self.cluster_domain)
        if isinstance(found, str):
            raise ValueError(found)
        return found


def _data(secret: Object, key: str) -> bytes:
    return base64.b64decode((secret.get("data") or {}).get(key) or "")
