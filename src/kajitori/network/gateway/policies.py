"""BackendTLSPolicies: the TLS settings and CAs for Envoy's connections to the pods of a Service."""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from kajitori.api.meta import Object, ObjectKey, key_of
from kajitori.network.envoy.resources.certificates import read_ca_bundle
from kajitori.network.envoy.resources.clusters import tls_context
from kajitori.network.gateway.model import RESOLVED, Condition, Conditions, GatewayObjects, age

Resource = dict[str, Any]

_SYSTEM_CAS = "/etc/ssl/certs/ca-certificates.crt"
_GOOD: Condition = ("True", "Accepted", "the policy applies to connections to the Service")


@dataclass
class Policy:
    document: Object
    world: GatewayObjects

    @cached_property
    def cas(self) -> tuple[str, Condition]:
        """The certificates of the trusted CAs in PEM, and the condition ResolvedRefs."""
        found, problem = [], RESOLVED
        for reference in self._validation.get("caCertificateRefs") or ():
            key = ObjectKey(key_of(self.document).namespace, reference["name"])
            if reference["group"] or reference["kind"] != "ConfigMap":
                said = f"CA certificates must be in a ConfigMap, not in a {reference['kind']}"
                problem = "False", "InvalidKind", said
            elif isinstance(text := read_cas(self.world.config_map(key)), ValueError):
                problem = "False", "InvalidCACertificateRef", f"ConfigMap {key}: {text}"
            else:
                found.append(text)
        return "\n".join(found), problem

    @property
    def _validation(self) -> Object:
        return self.document["spec"]["validation"]  # type: ignore[no-any-return]

    @property
    def is_usable(self) -> bool:
        return bool(self.cas[0]) or self._validation.get("wellKnownCACertificates") == "System"

    def conditions(self, *, is_first: bool) -> Conditions:
        accepted = _GOOD
        if not is_first:
            accepted = "False", "Conflicted", "an older BackendTLSPolicy targets the same Service port"
        elif not self.is_usable:
            accepted = "False", "NoValidCACertificate", "no valid CA certificate is configured"
        return {"Accepted": accepted, "ResolvedRefs": self.cas[1]}

    def context(self, *, http2: bool) -> Resource:
        """An UpstreamTlsContext."""
        host = self._validation["hostname"]
        names = self._validation.get("subjectAltNames") or [{"type": "Hostname", "hostname": host}]
        source = {"inline_string": self.cas[0]} if self.cas[0] else {"filename": _SYSTEM_CAS}
        validation = {"trusted_ca": source, "match_typed_subject_alt_names": [_matcher(name) for name in names]}
        return tls_context(host, http2=http2, validation_context=validation)


def _matcher(name: Object) -> Resource:
    if name["type"] == "URI":
        return {"san_type": "URI", "matcher": {"exact": name["uri"]}}
    return {"san_type": "DNS", "matcher": {"exact": name["hostname"]}}


def read_cas(config_map: Object | None) -> str | ValueError:
    """The certificates under `ca.crt`, or what is wrong."""
    if config_map is None:
        return ValueError("it does not exist")
    try:
        return read_ca_bundle(((config_map.get("data") or {}).get("ca.crt") or "").encode())
    except ValueError as wrong:
        return wrong


class Policies:
    """Finds the policy of a Service port: one that names the port comes before one for the whole Service, and the older
    one before the newer."""

    def __init__(self, world: GatewayObjects) -> None:
        self._chosen: dict[tuple[str, ObjectKey, str], Policy] = {}
        self._of_service: dict[ObjectKey, list[tuple[Policy, bool]]] = defaultdict(list)
        self._gateways: dict[ObjectKey, set[ObjectKey]] = defaultdict(set)
        for document in sorted(world.policies, key=age):
            policy, namespace = Policy(document, world), key_of(document).namespace
            for target in document["spec"]["targetRefs"]:
                if target["group"] or target["kind"] != "Service":
                    continue
                key = ObjectKey(namespace, target["name"])
                place = "Service", key, target.get("sectionName") or ""
                self._of_service[key].append((policy, self._chosen.setdefault(place, policy) is policy))

    def find(self, service: ObjectKey, port_name: str) -> Policy | None:
        return self._chosen.get(("Service", service, port_name)) or self._chosen.get(("Service", service, ""))

    def note(self, service: ObjectKey, gateway: ObjectKey) -> None:
        """A Gateway leads to this Service, and so counts as an ancestor of its policies."""
        if service in self._of_service:
            self._gateways[service].add(gateway)

    def statuses(self) -> Iterable[tuple[Object, dict[ObjectKey, Conditions]]]:
        """Each policy with its conditions by Gateway."""
        found: dict[ObjectKey, tuple[Object, dict[ObjectKey, Conditions]]] = {}
        for service, policies in self._of_service.items():
            for policy, is_first in policies:
                _, by_gateway = found.setdefault(key_of(policy.document), (policy.document, {}))
                for gateway in sorted(self._gateways.get(service, ())):
                    by_gateway[gateway] = policy.conditions(is_first=is_first)
        return found.values()
