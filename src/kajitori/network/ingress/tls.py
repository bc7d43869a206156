"""Chooses the certificate for each host.

A host that an Ingress has rules for comes before one that it only lists, and before the names in a certificate itself;
between equals the older Ingress wins. So nobody takes a host from its owner by writing a certificate for it.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum
from typing import Any

from kajitori.api.meta import ObjectKey
from kajitori.network.envoy.resources.certificates import Certificate, covers
from kajitori.network.envoy.resources.listeners import ServerCertificate
from kajitori.network.envoy.resources.notices import BAD_CERTIFICATE, Notice
from kajitori.network.envoy.resources.rules import TlsEntry
from kajitori.network.envoy.resources.settings import ClientAuth

Resource = dict[str, Any]


class _Claim(IntEnum):
    """The reason to serve a host with a certificate; the lowest is the best."""

    HAS_RULES = 0
    LISTED = 1
    IN_CERTIFICATE = 2


@dataclass(frozen=True, slots=True)
class ChosenCertificates:
    served: tuple[ServerCertificate, ...]
    resources: dict[str, Resource]
    notices: tuple[Notice, ...]


def choose_certificates(
    entries: Sequence[TlsEntry],
    read: Callable[[ObjectKey], Certificate | str],
    others: Collection[str] = (),
) -> ChosenCertificates:
    """`read` returns the certificate in a Secret, or a sentence that says why there is none; the hosts in `others` need
    none."""
    claims: list[tuple[_Claim, int, str, Certificate, TlsEntry]] = []
    notices: list[Notice] = []
    for age, entry in enumerate(entries):
        certificate = read(entry.secret)
        if isinstance(certificate, str):
            said = f"Secret {entry.secret} cannot be served as a certificate: {certificate}"
            notices.append(Notice(entry.owner, BAD_CERTIFICATE, said))
            continue
        hosts = _hosts(entry, certificate)
        claims += [(claim, age, host, certificate, entry) for host, claim in hosts.items() if host not in others]
        if not hosts:
            names = ", ".join(sorted(certificate.names)) or "no host"
            said = f"the certificate in Secret {entry.secret} is for {names}, which matches no rule of this Ingress"
            notices.append(Notice(entry.owner, BAD_CERTIFICATE, said))
    served: dict[str, tuple[str, TlsEntry]] = {}
    resources: dict[str, Resource] = {}
    for claim, _, host, certificate, entry in sorted(claims, key=lambda c: c[:3]):
        name, winner = served.setdefault(host, (certificate.resource["name"], entry))
        resources[certificate.resource["name"]] = certificate.resource
        if name != certificate.resource["name"] and claim is not _Claim.IN_CERTIFICATE:
            whose = f"Ingress {winner.owner}" if winner.owner.namespace == entry.owner.namespace else "another Ingress"
            said = f"{host} is served with the certificate of {whose}, not with that in Secret {entry.secret}"
            notices.append(Notice(entry.owner, BAD_CERTIFICATE, said))
    by_name: dict[str, list[str]] = {}
    for host, (name, _) in served.items():
        by_name.setdefault(name, []).append(host)
    chosen = tuple(ServerCertificate(name, tuple(sorted(hosts))) for name, hosts in sorted(by_name.items()))
    return ChosenCertificates(chosen, {name: resources[name] for name in by_name}, tuple(notices))


def with_client_auth(
    served: Sequence[ServerCertificate], clients: Mapping[str, ClientAuth], default: str
) -> list[ServerCertificate]:
    """Each host that asks for client certificates gets a filter chain of its own, with the certificate that it had."""
    if not clients:
        return list(served)
    name_for = {host: certificate.name for certificate in served for host in certificate.hosts}
    rest = [replace(one, hosts=tuple(host for host in one.hosts if host not in clients)) for one in served]
    own = [
        ServerCertificate(name_for.get(host) or name_for.get(f"*.{host.partition('.')[2]}", default), (host,), client)
        for host, client in sorted(clients.items())
    ]
    return [*(one for one in rest if one.hosts), *own]


def _hosts(entry: TlsEntry, certificate: Certificate) -> dict[str, _Claim]:
    """The hosts of a TLS entry. If it lists none, the names in the certificate decide, as with ingress-nginx and
    Traefik."""
    found = {host: _Claim.IN_CERTIFICATE for host in entry.ruled | entry.aliases if covers(certificate.names, host)}
    if entry.hosts:
        return found | {host: _Claim.HAS_RULES if host in entry.ruled else _Claim.LISTED for host in entry.hosts}
    if entry.open:
        found |= dict.fromkeys(certificate.names, _Claim.IN_CERTIFICATE)
    return found | {host: _Claim.HAS_RULES for host in entry.ruled if covers(certificate.names, host)}
