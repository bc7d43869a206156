"""Decides which listeners a route is attached to, for each of its parents."""

from collections.abc import Mapping
from dataclasses import dataclass

from kajitori.api.gateway import kinds
from kajitori.api.meta import Object, ObjectKey, namespace_of
from kajitori.network.gateway.hosts import common_hosts
from kajitori.network.gateway.listeners import NamespaceAt, admits
from kajitori.network.gateway.model import Attached, Condition, Entrance, Listener

NOT_ALLOWED = "NotAllowedByListeners"
_ACCEPTED: Condition = ("True", "Accepted", "the route is attached")


@dataclass(frozen=True, slots=True)
class Parent:
    """A parent of a route that belongs to us."""

    reference: Object
    entrance: Entrance
    accepted: Condition
    attached: tuple[Attached, ...] = ()


def parents_of(
    route: Object,
    kind: str,
    namespace_at: NamespaceAt,
    gateways: Mapping[ObjectKey, Entrance],
    by_set: Mapping[ObjectKey, Entrance],
) -> list[Parent]:
    """`by_set` has the Gateway of each ListenerSet. Parents of other controllers are left out."""
    found = []
    for reference in route["spec"].get("parentRefs") or ():
        if reference.get("group", kinds.GROUP) != kinds.GROUP:
            continue
        key = ObjectKey(reference.get("namespace") or namespace_of(route), reference["name"])
        parent_kind = reference.get("kind", kinds.GATEWAY.kind)
        if parent_kind == kinds.GATEWAY.kind and (entrance := gateways.get(key)):
            listeners = entrance.listeners
        elif parent_kind == kinds.LISTENER_SET.kind and (entrance := by_set.get(key)):
            listeners = entrance.sets[key][1]
        else:
            continue
        if exposure := entrance.exposure_of(route):
            found.append(Parent(reference, entrance, ("False", NOT_ALLOWED, exposure)))
            continue
        accepted, attached = _attach(route, kind, reference, key.namespace, listeners, namespace_at)
        found.append(Parent(reference, entrance, accepted, attached))
    return found


def _attach(
    route: Object, kind: str, reference: Object, home: str, listeners: list[Listener], namespace_at: NamespaceAt
) -> tuple[Condition, tuple[Attached, ...]]:
    section, port = reference.get("sectionName"), reference.get("port")
    named = [each for each in listeners if section in (None, "", each.name) and port in (None, each.port)]
    if not named:
        wanted = " and ".join([f"name {section}"] * bool(section) + [f"port {port}"] * bool(port))
        return ("False", "NoMatchingParent", f"the parent has no listener with {wanted or 'any name'}"), ()
    namespace = namespace_of(route)
    open_to_us = [each for each in named if kind in each.kinds and _admits(each, home, namespace, namespace_at)]
    if not open_to_us:
        said = f"no listener of the parent allows a {kind} from namespace {namespace} (allowedRoutes)"
        return ("False", NOT_ALLOWED, said), ()
    hosts = route["spec"].get("hostnames") or ()
    attached = tuple(Attached(each, found) for each in open_to_us if (found := common_hosts(each.host, hosts)))
    if not attached:
        said = f"no listener of the parent matches {', '.join(hosts)}"
        return ("False", "NoMatchingListenerHostname", said), ()
    return _ACCEPTED, attached


def _admits(listener: Listener, home: str, namespace: str, namespace_at: NamespaceAt) -> bool:
    allowed = (listener.document.get("allowedRoutes") or {}).get("namespaces") or {}
    return admits(allowed, home, namespace, namespace_at)
