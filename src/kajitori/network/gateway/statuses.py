"""The status of each object of the Gateway API, as the specification has it. Entries of other controllers stay."""

import copy
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass

from kajitori.api.columns.networks import describe_gateway_on_host
from kajitori.api.gateway import kinds
from kajitori.api.gateway.ownership import parent_of
from kajitori.api.meta import Object, ObjectKey, key_of, set_condition, status_of
from kajitori.api.objects.forwarded_ports import FORWARDED, HostAddresses
from kajitori.api.resource import Resource
from kajitori.network.gateway.addresses import Allocation
from kajitori.network.gateway.compiler import Compiled
from kajitori.network.gateway.listeners import may_join
from kajitori.network.gateway.model import Conditions, Entrance, GatewayObjects, Listener

FEATURES = (
    "BackendTLSPolicy",
    "BackendTLSPolicySANValidation",
    "GRPCRoute",
    "GRPCRouteNamedRouteRule",
    "Gateway",
    "GatewayAddressEmpty",
    "GatewayBackendClientCertificate",
    "GatewayFrontendClientCertificateValidation",
    "GatewayFrontendClientCertificateValidationInsecureFallback",
    "GatewayHTTPListenerIsolation",
    "GatewayHTTPSListenerDetectMisdirectedRequests",
    "GatewayPort8080",
    "GatewayStaticAddresses",
    "HTTPRoute",
    "HTTPRoute303RedirectStatusCode",
    "HTTPRoute307RedirectStatusCode",
    "HTTPRoute308RedirectStatusCode",
    "HTTPRouteBackendProtocolH2C",
    "HTTPRouteBackendProtocolWebSocket",
    "HTTPRouteBackendRequestHeaderModification",
    "HTTPRouteBackendTimeout",
    "HTTPRouteCORS",
    "HTTPRouteDestinationPortMatching",
    "HTTPRouteHostRewrite",
    "HTTPRouteMethodMatching",
    "HTTPRouteNamedRouteRule",
    "HTTPRouteParentRefPort",
    "HTTPRoutePathRedirect",
    "HTTPRoutePathRewrite",
    "HTTPRoutePortRedirect",
    "HTTPRouteQueryParamMatching",
    "HTTPRouteRequestMirror",
    "HTTPRouteRequestMultipleMirrors",
    "HTTPRouteRequestPercentageMirror",
    "HTTPRouteRequestTimeout",
    "HTTPRouteResponseHeaderModification",
    "HTTPRouteSchemeRedirect",
    "ListenerSet",
    "ReferenceGrant",
    "TCPRoute",
    "TLSRoute",
    "TLSRouteModeMixed",
    "TLSRouteModeTerminate",
    "UDPRoute",
)
"""The parts of the specification that are served, by the names that its conformance tests give them."""
RETRY_FEATURES = ("HTTPRouteRetry", "HTTPRouteRetryBackendTimeout", "HTTPRouteRetryConnectionError")
"""These are served too while the installed CRDs have their field."""
ADDRESSES_MAX, ANCESTORS_MAX = 16, 16
"""The most addresses in the status of a Gateway, and Gateways in that of a policy; the API rejects a status with
more."""


_NOT_FORWARDED = HostAddresses(())
_PASSING = ("ResolvedRefs", "InsecureFrontendValidationMode", FORWARDED)
"""Conditions that a Gateway has only while they mean something."""


@dataclass(frozen=True, slots=True)
class StatusUpdate:
    """An object whose status is to be another."""

    resource: Resource
    document: Object
    status: Object


@dataclass(frozen=True, slots=True)
class GatewayAddresses:
    """Where Gateways are reached: each at its own address, and those in `whole` at the machines', too."""

    given: Mapping[ObjectKey, Allocation]
    machines: tuple[str, ...] = ()
    whole: Collection[ObjectKey] = ()
    on_host: HostAddresses = _NOT_FORWARDED


def statuses(world: GatewayObjects, compiled: Compiled, places: GatewayAddresses, now: str) -> Iterator[StatusUpdate]:
    """Only those that differ from what is stored."""
    every = (
        *_of_classes(world, now),
        *(_of_gateway(entrance, places, now) for entrance in compiled.entrances.values()),
        *_of_listener_sets(world, compiled, now),
        *_of_routes(world, compiled, now),
        *_of_policies(world, compiled, now),
    )
    return (wanted for wanted in every if wanted.status != status_of(wanted.document))


def _set(status: Object, conditions: Conditions, document: Object, now: str) -> Object:
    """`status` with these conditions; those of other types stay."""
    found = [dict(condition) for condition in status.get("conditions") or ()]
    for name, (state, reason, message) in conditions.items():
        new = {"type": name, "status": state, "reason": reason, "message": message}
        set_condition(found, {**new, "observedGeneration": document["metadata"].get("generation", 1)}, now)
    return {**status, "conditions": found}


def _of_classes(world: GatewayObjects, now: str) -> Iterator[StatusUpdate]:
    for found in world.classes:
        if found["spec"]["controllerName"] == kinds.CONTROLLER:
            parameters = found["spec"].get("parametersRef")
            accepted = "True", "Accepted", "its Gateways are served"
            if parameters:
                accepted = "False", "InvalidParameters", f"parameters of kind {parameters['kind']} are not supported"
            status = _set(status_of(found), {"Accepted": accepted}, found, now)
            features = sorted((*FEATURES, *(RETRY_FEATURES if world.has_retries else ())))
            status["supportedFeatures"] = [{"name": name} for name in features]
            yield StatusUpdate(kinds.GATEWAY_CLASS, found, status)


def _of_gateway(entrance: Entrance, places: GatewayAddresses, now: str) -> StatusUpdate:
    gateway, own, given = entrance.gateway, entrance.listeners, places.given[entrance.key]
    conditions = {**_summary(own, "ListenersNotValid"), **entrance.conditions}
    if any(one.conditions["Accepted"][0] == "True" for one in own):
        # A listener that only lacks its certificate counts as accepted.
        conditions["Accepted"] = "True", *conditions["Accepted"][1:]
    if any(one.takes_strangers for one in own):
        said = "clients without a valid certificate are allowed (AllowInsecureFallback)"
        conditions["InsecureFrontendValidationMode"] = "True", "ConfigurationChanged", said
    if given.why:
        name, condition = given.why
        conditions[name] = condition
        if name == "Accepted":
            conditions["Programmed"] = "False", "Invalid", condition[2]
    if parameters := (gateway["spec"].get("infrastructure") or {}).get("parametersRef"):
        said = f"parameters of kind {parameters['kind']} are not supported"
        conditions["Accepted"] = "False", "InvalidParameters", said
    if forwarded := describe_gateway_on_host(gateway, given.addresses, places.on_host):
        conditions[FORWARDED] = "True", "PortForwarded", forwarded
    before = status_of(gateway)
    present = [c for c in before.get("conditions") or () if c["type"] in conditions or c["type"] not in _PASSING]
    status = _set({**before, "conditions": present}, conditions, gateway, now)
    addresses = [*given.addresses]
    if entrance.key in places.whole and not gateway["spec"].get("addresses"):
        addresses += places.machines
    status["addresses"] = [{"type": "IPAddress", "value": address} for address in addresses[:ADDRESSES_MAX]]
    status["listeners"] = _listeners(own, gateway, now)
    joined = sum(any(one.is_served for one in found) for _, found in entrance.sets.values())
    status["attachedListenerSets"] = joined
    return StatusUpdate(kinds.GATEWAY, gateway, status)


def _summary(listeners: Iterable[Listener], reason: str) -> Conditions:
    """Accepted and Programmed of an object with listeners."""
    bad = [one for one in listeners if not one.is_served]
    if not bad:
        return {
            "Accepted": ("True", "Accepted", "all listeners are served"),
            "Programmed": ("True", "Programmed", "Envoy listens"),
        }
    said = "; ".join(f"listener {one.name}: {one.conditions['Programmed'][2]}" for one in bad)[:1024]
    if any(one.is_served for one in listeners):
        return {
            "Accepted": ("True", reason, said),
            "Programmed": ("True", "Programmed", "the other listeners are served"),
        }
    return {"Accepted": ("False", reason, said), "Programmed": ("False", reason, said)}


def _listeners(listeners: Iterable[Listener], document: Object, now: str) -> list[Object]:
    before = {found["name"]: found for found in status_of(document).get("listeners") or ()}
    return [
        {
            **_set({"conditions": before.get(one.name, {}).get("conditions")}, one.conditions, document, now),
            "name": one.name,
            "attachedRoutes": one.attached,
            "supportedKinds": [{"group": kinds.GROUP, "kind": kind} for kind in one.kinds],
        }
        for one in listeners
    ]


def _of_listener_sets(world: GatewayObjects, compiled: Compiled, now: str) -> Iterator[StatusUpdate]:
    for found in world.listener_sets:
        entrance = compiled.entrances.get(parent_of(found))
        if entrance is None:
            continue
        status = status_of(found)
        if may_join(entrance.gateway, found, world):
            listeners = entrance.sets[key_of(found)][1]
            status = _set(status, _summary(listeners, "ListenersNotValid"), found, now)
            status["listeners"] = _listeners(listeners, found, now)
        else:
            said = f"Gateway {entrance.key} does not allow ListenerSets from this namespace (allowedListeners)"
            rejected = "False", "NotAllowed", said
            status = _set(status, {"Accepted": rejected, "Programmed": rejected}, found, now)
            status["listeners"] = []
        yield StatusUpdate(kinds.LISTENER_SET, found, status)


def _of_routes(world: GatewayObjects, compiled: Compiled, now: str) -> Iterator[StatusUpdate]:
    for resource in kinds.ROUTES:
        for route in world.routes.get(resource.kind, ()):
            outcome = compiled.routes.get((resource.kind, key_of(route)))
            parents = outcome.parents if outcome else ()
            references = [(("parentRef", reference), conditions) for reference, conditions in parents]
            yield StatusUpdate(resource, route, _shared(route, "parents", references, now))


def _of_policies(world: GatewayObjects, compiled: Compiled, now: str) -> Iterator[StatusUpdate]:
    newest = {key_of(policy): policy for policy in world.policies}
    for found, by_gateway in compiled.policies:
        policy = newest[key_of(found)]
        references = []
        for gateway, conditions in by_gateway.items():
            reference = {"group": kinds.GROUP, "kind": kinds.GATEWAY.kind, **gateway._asdict()}
            references.append((("ancestorRef", reference), conditions))
        yield StatusUpdate(
            kinds.BACKEND_TLS_POLICY, policy, _shared(policy, "ancestors", references, now, ANCESTORS_MAX)
        )


def _shared(
    document: Object,
    field: str,
    wanted: Iterable[tuple[tuple[str, Object], Conditions]],
    now: str,
    most: int | None = None,
) -> Object:
    """A status with a list to which several controllers add entries, as long as it has fewer than `most`."""
    before = status_of(document).get(field) or []
    kept = [entry for entry in before if entry.get("controllerName") != kinds.CONTROLLER]
    own = [entry for entry in before if entry.get("controllerName") == kinds.CONTROLLER]
    for (name, reference), conditions in wanted:
        old: Object = next((entry for entry in own if entry[name] == reference), {})
        present = [c for c in old.get("conditions") or () if c["type"] in conditions]
        new = _set({"conditions": copy.deepcopy(present)}, conditions, document, now)
        kept.append({name: reference, "controllerName": kinds.CONTROLLER, "conditions": new["conditions"]})
    kept = kept[:most]
    if len(kept) == len(before) and all(entry in before for entry in kept):
        return status_of(document)
    return {field: kept}
