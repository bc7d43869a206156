"""Reads Gateways and ListenerSets: which listeners can be served, and what is wrong with the others.

Source: the reference of Gateway, "Distinct Listeners" and "Handling indistinct Listeners"; GEP-1713 for ListenerSets.
"""

from collections.abc import Callable, Iterable, Sequence

from kajitori.api.errors import BadRequest
from kajitori.api.gateway import kinds
from kajitori.api.gateway.ownership import class_names, parent_of
from kajitori.api.meta import Object, ObjectKey, key_of, labels_of, name_of
from kajitori.api.objects.exposure import is_internal
from kajitori.api.selectors import from_label_selector
from kajitori.network.envoy.resources.certificates import (
    Certificate,
    describe_local_limit,
    limit_local_hosts,
    read_certificate,
)
from kajitori.network.gateway.client_certificates import read_own, read_validation
from kajitori.network.gateway.grants import Grants
from kajitori.network.gateway.model import (
    KINDS_OF,
    RESOLVED,
    UDP,
    Condition,
    Entrance,
    GatewayObjects,
    Listener,
    Named,
    age,
)

NamespaceAt = Callable[[ObjectKey], Object | None]

_GATEWAY, _SET = kinds.GATEWAY.kind, kinds.LISTENER_SET.kind
_PORT_TAKEN = "ProtocolConflict"
_HOST_TAKEN = "HostnameConflict"


def our_gateways(world: GatewayObjects) -> list[Object]:
    """The Gateways of our classes. Other controllers serve the others."""
    classes = class_names(world.classes)
    return [gateway for gateway in world.gateways if gateway["spec"]["gatewayClassName"] in classes]


def read_entrances(world: GatewayObjects, grants: Grants) -> dict[ObjectKey, Entrance]:
    """Our Gateways, each with its ListenerSets."""
    found = {}
    for gateway in sorted(our_gateways(world), key=age):
        key = key_of(gateway)
        own = [_read(listener, (_GATEWAY, key), gateway, world, grants) for listener in gateway["spec"]["listeners"]]
        entrance = found[key] = Entrance(gateway, key, own)
        entrance.is_internal = is_internal_gateway(gateway, world.classes)
        entrance.client_certificate, resolved = read_own(gateway, world, grants)
        if resolved:
            entrance.conditions["ResolvedRefs"] = resolved
    for listener_set in sorted(world.listener_sets, key=age):
        parent = found.get(parent_of(listener_set))
        if parent is not None and may_join(parent.gateway, listener_set, world):
            key, gateway = key_of(listener_set), parent.gateway
            wanted = listener_set["spec"]["listeners"]
            listeners = [_read(listener, (_SET, key), gateway, world, grants) for listener in wanted]
            if exposure := parent.exposure_of(listener_set):
                for listener in listeners:
                    listener.conditions["Accepted"] = "False", "UnsupportedValue", exposure
            parent.sets[key] = listener_set, listeners
    if world.local_certificate:
        _add_local_certificates(found.values(), world.local_certificate)
    for entrance in found.values():
        _find_conflicts(entrance)
        for listener in entrance.all_listeners:
            _conclude(listener)
    return found


def local_listeners(entrances: Iterable[Entrance]) -> list[Listener]:
    return [one for entrance in entrances for one in entrance.all_listeners if one.wants_local_certificate]


def namespaces_of_hosts(listeners: Sequence[Listener]) -> dict[str, str]:
    """Return the namespace of the first listener for each host."""
    namespaces: dict[str, str] = {}
    for listener in listeners:
        namespaces.setdefault(listener.host, listener.owner[1].namespace)
    return namespaces


def _add_local_certificates(entrances: Iterable[Entrance], issue: Callable[[str], Certificate | str]) -> None:
    listeners = local_listeners(entrances)
    allowed = limit_local_hosts(namespaces_of_hosts(listeners))
    for listener in listeners:
        found = issue(listener.host) if listener.host in allowed else describe_local_limit(listener.host)
        if isinstance(found, str):
            listener.conditions.setdefault("ResolvedRefs", ("False", "InvalidCertificateRef", found))
        else:
            listener.certificates.append(found)


def is_internal_gateway(gateway: Object, classes: Iterable[Object]) -> bool:
    own_class = (each for each in classes if name_of(each) == gateway["spec"]["gatewayClassName"])
    return is_internal(gateway) or any(map(is_internal, own_class))


def may_join(gateway: Object, listener_set: Object, world: GatewayObjects) -> bool:
    allowed = (gateway["spec"].get("allowedListeners") or {}).get("namespaces") or {"from": "None"}
    return admits(allowed, key_of(gateway).namespace, key_of(listener_set).namespace, world.namespace)


def admits(allowed: Object, home: str, namespace: str, namespace_at: NamespaceAt) -> bool:
    """Whether a `namespaces` field, of an object in `home`, admits objects of another namespace."""
    choice = allowed.get("from") or "Same"
    if choice == "Selector":
        found = namespace_at(ObjectKey("", namespace))
        selector = allowed.get("selector")
        try:
            return (
                found is not None and selector is not None and from_label_selector(selector).matches(labels_of(found))
            )
        except BadRequest:  # the CRDs take any text for an operator
            return False
    return choice == "All" or (choice == "Same" and home == namespace)


def new_listener(owner: Named, document: Object) -> Listener:
    """Return a listener with the kinds of routes that it takes. Its certificates are not read."""
    listener = Listener(owner, document)
    listener.kinds = KINDS_OF.get(listener.protocol, ())
    if wanted := (document.get("allowedRoutes") or {}).get("kinds"):
        listener.kinds = tuple(dict.fromkeys(each["kind"] for each in wanted if _is_supported(each, listener.kinds)))
    return listener


def _is_supported(route_kind: Object, known: Sequence[str]) -> bool:
    return route_kind.get("group", kinds.GROUP) == kinds.GROUP and route_kind["kind"] in known


def _read(
    document: Object, owner: tuple[str, ObjectKey], gateway: Object, world: GatewayObjects, grants: Grants
) -> Listener:
    listener = new_listener(owner, document)
    known = KINDS_OF.get(listener.protocol)
    if known is None:
        served = ", ".join(KINDS_OF)
        said = f"protocol {listener.protocol} is not supported; choose one of {served}"
        listener.conditions["Accepted"] = "False", "UnsupportedProtocol", said
        return listener
    problems = []
    if not all(_is_supported(each, known) for each in (document.get("allowedRoutes") or {}).get("kinds") or ()):
        said = f"a listener for {listener.protocol} supports only {', '.join(known)}"
        problems.append(("False", "InvalidRouteKinds", said))
    if listener.terminates:
        problems += _read_certificates(listener, world, grants)
    if problems:
        listener.conditions["ResolvedRefs"] = problems[0]
    if listener.terminates:
        read_validation(listener, gateway, world, grants)
    return listener


def _read_certificates(listener: Listener, world: GatewayObjects, grants: Grants) -> Iterable[Condition]:
    kind, owner = listener.owner
    references = (listener.document.get("tls") or {}).get("certificateRefs") or ()
    if not references and not (world.local_certificate and listener.wants_local_certificate):
        yield "False", "InvalidCertificateRef", "the listener has no certificate: name a Secret in tls.certificateRefs"
    for reference in references:
        key = ObjectKey(reference.get("namespace") or owner.namespace, reference["name"])
        if reference.get("group") or reference.get("kind", "Secret") != "Secret":
            yield "False", "InvalidCertificateRef", f"a certificate must be in a Secret, not in a {reference['kind']}"
        elif rejected := grants.rejection(kind, owner.namespace, "Secret", key):
            yield rejected
        elif isinstance(found := read_certificate(world.secret(key)), str):
            yield "False", "InvalidCertificateRef", f"Secret {key} cannot be served as a certificate: {found}"
        else:
            listener.certificates.append(found)


def _find_conflicts(entrance: Entrance) -> None:
    """A Gateway's own listeners that exclude each other are all rejected. One of a ListenerSet gives way to those
    before it."""
    taken: dict[int, Listener] = {}
    hosts: set[tuple[str, int, str]] = set()
    own = [listener for listener in entrance.listeners if not listener.conditions.get("Accepted")]
    for listener in own:
        rivals = [other for other in own if other is not listener and other.port == listener.port]
        if why := _conflict(listener, rivals):
            _reject(listener, why)
    for listener in entrance.all_listeners:
        if listener.conditions.get("Accepted"):
            continue
        place = listener.transport, listener.port, listener.host
        other = taken.get(listener.port) if listener.transport != UDP else None
        if other is not None and other.transport != listener.transport:
            _reject(
                listener, (_PORT_TAKEN, f"port {listener.port} is used for {other.protocol} by listener {other.name}")
            )
        elif place in hosts:
            _reject(listener, (_HOST_TAKEN, f"another listener of port {listener.port} has the same hostname"))
        else:
            hosts.add(place)
            if listener.transport != UDP:
                taken[listener.port] = listener


def _conflict(listener: Listener, rivals: Sequence[Listener]) -> tuple[str, str] | None:
    for other in rivals:
        if UDP not in (other.transport, listener.transport) and other.transport != listener.transport:
            return _PORT_TAKEN, f"listener {other.name} uses port {other.port} for {other.protocol}"
        if (other.transport, other.host) == (listener.transport, listener.host):
            return _HOST_TAKEN, f"listener {other.name} has the same port and hostname"
    return None


def _reject(listener: Listener, why: tuple[str, str]) -> None:
    reason, message = why
    listener.conditions |= {
        "Accepted": ("False", reason, message),
        "Programmed": ("False", reason, message),
        "Conflicted": ("True", reason, message),
    }


def _conclude(listener: Listener) -> None:
    """Fill in the conditions that nothing speaks against."""
    conditions = listener.conditions
    conditions.setdefault("Conflicted", ("False", "NoConflicts", "the listener has no conflicts"))
    conditions.setdefault("Accepted", ("True", "Accepted", "the listener can be served"))
    conditions.setdefault("ResolvedRefs", RESOLVED)
    if "Programmed" in conditions:
        return
    usable = bool(listener.kinds) and (bool(listener.certificates) or not listener.terminates)
    if conditions["Accepted"][0] == "True" and usable:
        conditions["Programmed"] = "True", "Programmed", "Envoy listens"
    else:
        why = next(conditions[name][2] for name in ("Accepted", "ResolvedRefs") if conditions[name][0] != "True")
        conditions["Programmed"] = "False", "Invalid", why
