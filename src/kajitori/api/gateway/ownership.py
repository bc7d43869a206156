"""Which objects of the Gateway API belong to the built-in controller."""

from collections.abc import Iterable

from kajitori.api.gateway import kinds
from kajitori.api.meta import Object, ObjectKey, name_of


def class_names(classes: Iterable[Object]) -> frozenset[str]:
    """The names of the GatewayClasses that belong to the built-in controller."""
    return frozenset(name_of(each) for each in classes if each["spec"]["controllerName"] == kinds.CONTROLLER)


def parent_of(listener_set: Object) -> ObjectKey:
    """The Gateway that a ListenerSet asks to join."""
    parent = listener_set["spec"]["parentRef"]
    return ObjectKey(parent.get("namespace") or listener_set["metadata"]["namespace"], parent["name"])
