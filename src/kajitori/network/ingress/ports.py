"""The two listeners of the Ingresses, with the certificate and the filter chain for each host."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from kajitori.api.kinds.core import SECRET
from kajitori.api.kinds.networking import DEFAULT_CERTIFICATE
from kajitori.api.meta import ObjectKey
from kajitori.network.envoy.resources.certificates import Certificate, read_certificate
from kajitori.network.envoy.resources.listeners import FALLBACK_CERTIFICATE, ListenConfig, listeners
from kajitori.network.envoy.resources.model import Lookup
from kajitori.network.envoy.resources.notices import BAD_CERTIFICATE, Notice
from kajitori.network.envoy.resources.rules import PassthroughHost, TlsEntry
from kajitori.network.envoy.resources.settings import ClientAuth
from kajitori.network.ingress.readings import FAULT, alone
from kajitori.network.ingress.tls import choose_certificates, with_client_auth

Resource = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Ports:
    listeners: list[Resource]
    certificates: dict[str, Resource]
    secure_hosts: frozenset[str]
    """Hosts with a certificate or with passthrough."""
    secrets: frozenset[ObjectKey]
    notices: tuple[Notice, ...]


def compile_ports(
    entries: Sequence[TlsEntry],
    passed: Mapping[str, PassthroughHost],
    clients: Mapping[str, ClientAuth],
    lookup: Lookup,
    config: ListenConfig,
) -> Ports:
    """`entries` must begin with those of the oldest Ingress."""
    chosen = choose_certificates(entries, lambda key: _read_certificate(key, lookup), passed)
    certificates, notices, default_name = dict(chosen.resources), list(chosen.notices), FALLBACK_CERTIFICATE
    default = _read_certificate(DEFAULT_CERTIFICATE, lookup) if lookup.secret(DEFAULT_CERTIFICATE) else None
    if isinstance(default, str):
        said = f"it cannot be used as the default certificate: {default}"
        notices.append(Notice(DEFAULT_CERTIFICATE, BAD_CERTIFICATE, said, SECRET.kind))
    elif default:
        default_name = default.resource["name"]
        certificates[default_name] = default.resource
    chains = with_client_auth(chosen.served, clients, default_name)
    return Ports(
        listeners(config, chains, list(passed.values()), default_name),
        certificates,
        frozenset(passed).union(*(certificate.hosts for certificate in chosen.served)),
        frozenset(entry.secret for entry in entries),
        tuple(notices),
    )


def _read_certificate(key: ObjectKey, lookup: Lookup) -> Certificate | str:
    secret = lookup.secret(key)
    if secret is None:
        return lookup.why_missing(key)
    version = secret["metadata"].get("resourceVersion", "")
    known = lookup.certificates.get(key)
    if known is None or not version or known[0] != version:
        read = alone(read_certificate, secret, lambda _: FAULT)
        known = lookup.certificates[key] = version, read
    return known[1]
