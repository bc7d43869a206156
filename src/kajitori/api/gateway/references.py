"""Shapes that several kinds of the Gateway API share: names, references, conditions, and the parents of a route."""

from kajitori.api.gateway.kinds import GROUP
from kajitori.api.meta import Object
from kajitori.api.shapes import NAME_PART, SUBDOMAIN, Rule, choice, listing, number, struct, table, text

HOST = text(253, f"^{SUBDOMAIN}$")
HOST_OR_WILDCARD = text(253, rf"^(\*\.)?{SUBDOMAIN}$")
OBJECT_NAME = text(253)
NAMESPACE = text(63, f"^{NAME_PART}$")
SECTION = text(253, f"^{SUBDOMAIN}$")
PORT = number(1, 65535)
HEADER_NAME = text(256, r"^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$")
OPTIONS = table(text(4096, least=0), 16)
CONTROLLER_NAME = text(253, rf"^{SUBDOMAIN}\/[A-Za-z0-9\/\-._~%!$&'()*+,;=:]+$")

LABEL_SELECTOR: Object = {
    **struct(
        matchLabels=table(text()),
        matchExpressions=listing(struct("key operator", key=text(), operator=text(), values=listing(text()))),
    ),
    "x-kubernetes-map-type": "atomic",
}

_TYPE = rf"^({SUBDOMAIN}/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$"
_CONDITION = struct(
    "lastTransitionTime message reason status type",
    type=text(316, _TYPE, least=0),
    status=choice("True", "False", "Unknown"),
    reason=text(1024, "^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$"),
    message=text(32768, least=0),
    lastTransitionTime=text(format="date-time"),
    observedGeneration=number(0, size=64),
)


def group(default: str | None = None) -> Object:
    return text(253, f"^$|^{SUBDOMAIN}$", least=0, default=default)


def kind(default: str | None = None) -> Object:
    return text(63, "^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$", default=default)


def conditions(*waiting: str, least: int = 0) -> Object:
    """A list of conditions; those in `waiting` are there from the beginning, until a controller knows more."""
    first = [
        {
            "type": name,
            "status": "Unknown",
            "reason": "Pending",
            "message": "Waiting for controller",
            "lastTransitionTime": "1970-01-01T00:00:00Z",
        }
        for name in waiting
    ]
    return listing(_CONDITION, 8, least=least, keys=("type",), default=first or None)


def status_with(waiting: Object, **fields: Object) -> Object:
    """A status whose conditions are there from the beginning."""
    return struct(default={"conditions": waiting["default"]}, conditions=waiting, **fields)


LOCAL_REFERENCE = {"group": group(), "kind": kind(), "name": OBJECT_NAME}
SECRET_REFERENCE = struct("name", group=group(""), kind=kind("Secret"), name=OBJECT_NAME, namespace=NAMESPACE)
ROUTE_KIND = struct("kind", group=group(GROUP), kind=kind())

_NEEDS_PORT: Rule = (
    "self.group != '' || self.kind != 'Service' || has(self.port)",
    "a Service reference requires a port",
)
_BACKEND = {"group": group(""), "kind": kind("Service"), "name": OBJECT_NAME, "namespace": NAMESPACE, "port": PORT}
BACKEND = struct("name", _NEEDS_PORT, **_BACKEND)


def weighted_backend(**more: Object) -> Object:
    return struct("name", _NEEDS_PORT, **_BACKEND, weight=number(0, 1_000_000, 1), **more)


PARENT = {
    "group": group(GROUP),
    "kind": kind("Gateway"),
    "namespace": NAMESPACE,
    "name": OBJECT_NAME,
}
_PARENT_PART = struct("name", **PARENT, sectionName=SECTION, port=PORT)


def _same(*fields: str) -> str:
    """CEL: a and b agree in these fields, and a missing one is the same as an empty one."""
    said = (f"(has(a.{f}) ? a.{f} : '') == (has(b.{f}) ? b.{f} : '')" for f in fields)
    return " && ".join(said)


def distinct_parts(what: str, *fields: str) -> tuple[Rule, Rule]:
    """Rules for a list of references: the same object may be named again only by another section of it."""
    same = _same(*fields)
    several = f"self.all(a, self.all(b, !({same}) || has(a.sectionName) == has(b.sectionName)))"
    return (
        (several, f"references to the same {what} must all have a sectionName"),
        (f"self.all(a, self.exists_one(b, {same} && {_same('sectionName')}))", f"duplicate reference to a {what}"),
    )


PARENTS = listing(_PARENT_PART, 32, *distinct_parts("parent", "group", "kind", "__namespace__", "name"))


def _status(field: str, reference: str, most: int) -> Object:
    """A status to which each controller adds its conditions, by the Gateway that they are about."""
    entry = struct(
        f"{reference} controllerName conditions",
        controllerName=CONTROLLER_NAME,
        conditions=conditions(least=1),
        **{reference: _PARENT_PART},
    )
    return struct(field, **{field: listing(entry, most)})


ROUTE_STATUS = _status("parents", "parentRef", 32)
POLICY_STATUS = _status("ancestors", "ancestorRef", 16)
