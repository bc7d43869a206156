"""Finds the Service ports that routes refer to, and makes Envoy's clusters for them."""

import hashlib
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from kajitori.api.meta import Object, ObjectKey, spec_of
from kajitori.network.envoy.resources.certificates import Certificate
from kajitori.network.envoy.resources.clusters import Backend, Upstream, cluster, find_upstream
from kajitori.network.envoy.resources.settings import Settings
from kajitori.network.gateway.grants import Grants
from kajitori.network.gateway.model import TCP, UDP, Condition, GatewayObjects
from kajitori.network.gateway.policies import Policies, Policy

Resource = dict[str, Any]

PROTOCOLS = {"GRPCRoute": "GRPC", "TLSRoute": TCP, "TCPRoute": TCP, "UDPRoute": UDP}
"""The protocol of the pods behind a kind of route; those behind an HTTPRoute say it by the port's appProtocol."""


class Backends:
    def __init__(self, world: GatewayObjects, grants: Grants) -> None:
        self.policies = Policies(world)
        self.clusters: dict[str, Resource] = {}
        self.upstreams: dict[str, Upstream] = {}
        self.services: set[ObjectKey] = set()
        """Services that were looked up, whether found or not."""
        self._world = world
        self._grants = grants
        self._tls: dict[str, tuple[Policy, Certificate | None]] = {}
        """The policy and our own certificate for each `Upstream.tls_policy`."""

    def find(
        self, reference: Object, kind: str, namespace: str, shown: Certificate | None = None
    ) -> Upstream | Condition:
        """The Service port behind a reference in a route, or the condition ResolvedRefs with the reason why there is
        none. `shown` is our own certificate for pods that speak TLS."""
        target_kind = reference.get("kind", "Service")
        if reference.get("group") or target_kind != "Service":
            return "False", "InvalidKind", f"a backend must be a Service, not a {target_kind}"
        key = ObjectKey(reference.get("namespace") or namespace, reference["name"])
        if rejected := self._grants.rejection(kind, namespace, "Service", key):
            return rejected
        self.services.add(key)
        if spec_of(self._world.service(key) or {}).get("type") == "ExternalName":
            said = (
                f"Service {key} is an ExternalName, which could bypass ReferenceGrants: reference the target Service "
                "instead"
            )
            return "False", "InvalidKind", said
        settings = Settings(protocol=PROTOCOLS.get(kind, ""))
        found = find_upstream(Backend(*key, str(reference.get("port", ""))), self._world.service, settings)
        if isinstance(found, str):
            return "False", "BackendNotFound", found
        return self._added(found, key, shown)

    def together(self, shares: Sequence[tuple[str, int]]) -> str:
        """One cluster for several that share datagrams by weight."""
        if len(shares) == 1:
            return shares[0][0]
        name = "shared/" + hashlib.sha256(repr(shares).encode()).hexdigest()[:16]
        if name not in self.clusters:
            every = tuple((self.upstreams[one], weight) for one, weight in shares)
            self.upstreams[name] = replace(every[0][0], name=name, shares=every)
            self.clusters[name] = cluster(self.upstreams[name])
        return name

    def add(self, upstream: Upstream) -> None:
        """Make the cluster for a result of `find`, or for a variant of one."""
        if upstream.name in self.clusters:
            return
        resource = cluster(upstream)
        if upstream.tls_policy:
            policy, shown = self._tls[upstream.tls_policy]
            context = policy.context(http2=upstream.protocol.startswith("GRPC"))
            if shown is not None:
                context["common_tls_context"]["tls_certificates"] = [shown.resource["tls_certificate"]]
            resource["transport_socket"] = {"name": "tls", "typed_config": context}
        self.clusters[upstream.name] = resource
        self.upstreams[upstream.name] = upstream

    def _added(self, upstream: Upstream, service: ObjectKey, shown: Certificate | None) -> Upstream | Condition:
        if upstream.protocol not in (TCP, UDP) and (policy := self.policies.find(service, upstream.port_name)):
            if not policy.is_usable:
                said = f"Service {service} has a BackendTLSPolicy without a valid CA certificate"
                return "False", "BackendNotFound", said
            suffix = f"{policy.document['metadata']['name']}.tls" + (f"/{shown.resource['name']}" if shown else "")
            upstream = replace(upstream, name=f"{upstream.name}/{suffix}", tls_policy=f"{service.namespace}/{suffix}")
            self._tls[upstream.tls_policy] = policy, shown
        self.add(upstream)
        return upstream
