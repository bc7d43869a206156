"""Responses for the cluster's own names, by the Kubernetes DNS specification 1.1.0
(github.com/kubernetes/dns/blob/master/docs/specification.md). Pure: reads objects, returns records.

    <service>.<namespace>.svc.<domain>                        A, AAAA; CNAME for ExternalName; endpoints if headless
    <host>.<service>.<namespace>.svc.<domain>                 one endpoint; <host> is a hostname, 10-244-0-2 or fd00--2
    _<port>._<protocol>.<service>.<namespace>.svc.<domain>    SRV
    10-244-0-2.<namespace>.pod.<domain>                       A; fd00--2 has AAAA
    dns-version.<domain>                                      TXT
    2.0.244.10.in-addr.arpa, 32 digits below ip6.arpa         PTR
"""

from collections.abc import Iterable, Iterator
from typing import Any, Protocol

import dns.name
import dns.rcode
import dns.rdatatype
import dns.rrset

from kajitori.api.meta import Object, ObjectKey, key_of
from kajitori.api.objects.services import cluster_ips
from kajitori.api.well_known import LABEL_SERVICE_NAME
from kajitori.network.dns.answers import ALIASES_MAX, TTL_S, Answer, Name, RdataType, addresses, if_asked, services
from kajitori.network.dns.reverse import ReverseZones, address_of, is_reverse
from kajitori.network.dns.targets import Target, ip_of_dashed, targets_of
from kajitori.network.dns.zone_config import ZoneConfig

SCHEMA_VERSION = "1.1.0"


class Directory(Protocol):
    """Finds the objects from which responses are made."""

    def service(self, key: ObjectKey) -> Object | None: ...

    def slices(self, key: ObjectKey) -> Iterable[Object]: ...

    def services_at(self, ip: str) -> Iterable[Object]: ...

    def slices_with(self, ip: str) -> Iterable[Object]: ...

    def has_namespace(self, name: str) -> bool:
        """Whether the namespace exists, with or without Services."""


class Zone:
    """Responds to queries about the cluster's domain; None for names that are not its own."""

    def __init__(self, config: ZoneConfig, directory: Directory) -> None:
        self._config = config
        self._directory = directory
        self.origin = dns.name.from_text(config.domain)
        self.ttl_s = TTL_S
        """How long clients may keep a response."""
        self._reverse_zones = ReverseZones(config.cluster_ranges)

    def answer(self, name: Name, kind: RdataType) -> Answer | None:
        lowered = name.canonicalize()
        if lowered.is_subdomain(self.origin):
            labels = [label.decode("ascii", "replace") for label in lowered.relativize(self.origin).labels]
            return self._finish(self._forward(name, labels, kind), self.origin)
        return self._reverse(name, lowered, kind) if is_reverse(lowered) else None

    def find_only_source(self, name: Name) -> ObjectKey | None:
        """The Service on whose objects alone the response about this name depends. The response for an ExternalName
        Service also depends on its target, even while it is empty."""
        key = self._service_of(name)
        service = self._directory.service(key) if key else None
        return None if service and service["spec"].get("type") == "ExternalName" else key

    def _service_of(self, name: Name) -> ObjectKey | None:
        lowered = name.canonicalize()
        if not lowered.is_subdomain(self.origin):
            return None
        match [label.decode("ascii", "replace") for label in lowered.relativize(self.origin).labels]:
            case [*_, service, namespace, "svc"]:
                return ObjectKey(namespace, service)
        return None

    def _finish(self, found: Answer | None, zone: Name) -> Answer:
        """Add the SOA record to a response that has no records (RFC 2308)."""
        if found is None:
            return Answer(rcode=dns.rcode.NXDOMAIN, authority=[self._soa(zone)])
        if not found.answers:
            found.authority = [self._soa(zone)]
        if self.ttl_s != TTL_S:
            for rrset in (*found.answers, *found.additional):
                rrset.ttl = self.ttl_s
        return found

    def _soa(self, zone: Name) -> dns.rrset.RRset:
        """A denial may be kept as long as a positive response."""
        servers = f"ns.dns.{self.origin} hostmaster.{self.origin}"
        return dns.rrset.from_text(zone, self.ttl_s, "IN", "SOA", f"{servers} 1 7200 1800 86400 {self.ttl_s}")

    def _forward(self, name: Name, labels: list[str], kind: RdataType) -> Answer | None:
        match labels:
            case []:
                return self._apex(name, kind)
            case ["dns-version"]:
                return if_asked(kind, "TXT", name, [f'"{SCHEMA_VERSION}"'])
            case ["ns", "dns"]:
                return addresses(kind, name, self._config.dns_ips)
            case ["svc"] | ["pod"] | ["dns"]:
                return Answer()
            case [namespace, "svc" | "pod"]:
                return Answer() if self._directory.has_namespace(namespace) else None
            case [dashed, namespace, "pod"]:
                ip = ip_of_dashed(dashed)
                return addresses(kind, name, [ip]) if ip and self._directory.has_namespace(namespace) else None
            case [*rest, service, namespace, "svc"]:
                return self._service(name, rest, ObjectKey(namespace, service), kind)
        return None

    def _apex(self, name: Name, kind: RdataType) -> Answer:
        if kind == dns.rdatatype.SOA:
            return Answer(answers=[self._soa(self.origin)])
        return if_asked(kind, "NS", name, [f"ns.dns.{self.origin}"])

    def _service(self, name: Name, rest: list[str], key: ObjectKey, kind: RdataType) -> Answer | None:
        service = self._directory.service(key)
        if service is None:
            return None
        spec = service["spec"]
        if spec.get("type") == "ExternalName":
            return self._external(name, rest, spec, kind)
        headless = spec.get("clusterIP") in (None, "", "None")
        match rest:
            case [] if headless:
                targets = list(self._targets(key))
                if not targets:
                    return None
                return self._addresses_or_srv(name, key, targets, kind, None)
            case []:
                if kind == dns.rdatatype.SRV:
                    return self._cluster_srv(name, key, spec, None, kind)
                return addresses(kind, name, cluster_ips(spec))
            case [port, protocol] if port.startswith("_") and protocol.startswith("_"):
                wanted = (port[1:], protocol[1:])
                if not headless:
                    return self._cluster_srv(name, key, spec, wanted, kind)
                return self._addresses_or_srv(name, key, list(self._targets(key)), kind, wanted)
            case [host]:
                targets = [target for target in self._targets(key) if target.host == host]
                return addresses(kind, name, sorted({t.ip for t in targets})) if targets else None
        return None

    def _external(self, name: Name, rest: list[str], spec: dict[str, Any], kind: RdataType) -> Answer | None:
        if rest:
            return None
        found = Answer()
        for _ in range(ALIASES_MAX):
            target = dns.name.from_text(spec["externalName"].rstrip(".") + ".")
            found.answers.append(dns.rrset.from_text(name, TTL_S, "IN", "CNAME", target.to_text()))
            if kind == dns.rdatatype.CNAME:
                return found
            key = self._service_of(target)
            service = self._directory.service(key) if key else None
            if service is None or service["spec"].get("type") != "ExternalName":
                return self._with_target(found, target, kind)
            name, spec = target, service["spec"]
        return Answer()

    def _with_target(self, aliases: Answer, target: Name, kind: RdataType) -> Answer:
        """An alias of a cluster name without such records gives an empty response, as in CoreDNS."""
        inside = self.answer(target, kind)
        if inside is None:
            return Answer(answers=aliases.answers, follow=target)
        return Answer(answers=[*aliases.answers, *inside.answers] if inside.answers else [])

    def _addresses_or_srv(
        self, name: Name, key: ObjectKey, targets: list[Target], kind: RdataType, wanted: tuple[str, str] | None
    ) -> Answer | None:
        """The response for a headless Service: its endpoints' addresses, or a SRV record for each endpoint and port."""
        if wanted is None and kind != dns.rdatatype.SRV:
            return addresses(kind, name, sorted({t.ip for t in targets}))
        records = [
            (port, f"{target.host}.{self._name_of(key)}", target.ip)
            for target in targets
            for port_name, protocol, port in target.ports
            if wanted in (None, (port_name, protocol))
        ]
        return services(kind, name, records) if records else None

    def _cluster_srv(
        self, name: Name, key: ObjectKey, spec: dict[str, Any], wanted: tuple[str, str] | None, kind: RdataType
    ) -> Answer | None:
        records = [
            (port["port"], self._name_of(key), address)
            for port in spec.get("ports") or ()
            if wanted in (None, (port.get("name") or "", (port.get("protocol") or "TCP").lower()))
            for address in cluster_ips(spec)
        ]
        return services(kind, name, records) if records else None

    def _targets(self, key: ObjectKey) -> Iterator[Target]:
        for piece in self._directory.slices(key):
            yield from targets_of(piece)

    def _name_of(self, key: ObjectKey) -> str:
        return f"{key.name}.{key.namespace}.svc.{self.origin}"

    def _reverse(self, name: Name, lowered: Name, kind: RdataType) -> Answer | None:
        address = address_of(lowered)
        names = sorted(set(self._names_at(address))) if address else []
        zone = self._reverse_zones.zone_of(address)
        if names:
            return self._finish(if_asked(kind, "PTR", name, names), zone or name.parent())
        return self._finish(None, zone) if zone else None

    def _names_at(self, ip: str) -> Iterator[str]:
        for service in self._directory.services_at(ip):
            yield self._name_of(key_of(service))
        for piece in self._directory.slices_with(ip):
            key = ObjectKey(piece["metadata"]["namespace"], piece["metadata"]["labels"][LABEL_SERVICE_NAME])
            service_found = self._directory.service(key)
            if service_found and service_found["spec"].get("clusterIP") == "None":
                yield from (f"{t.host}.{self._name_of(key)}" for t in targets_of(piece) if t.ip == ip)
