"""Events for the fields of the Gateway API that have no effect here.

The fields are a few of the standard channel, and all that only other CRDs have, except the experimental channel's
`retry`, `sessionPersistence` and `externalAuth`.
"""

from collections.abc import Iterator
from typing import Any

from kajitori.api.gateway import kinds
from kajitori.api.gateway.definitions import SHAPES
from kajitori.api.gateway.references import BACKEND
from kajitori.api.meta import Object, ObjectKey, key_of
from kajitori.api.objects.exposure import INTERNAL_MARKS
from kajitori.api.shapes import listing, number, struct, text
from kajitori.network.envoy.resources.notices import Notice
from kajitori.network.gateway.compiler import Compiled
from kajitori.network.gateway.model import GatewayObjects

FIELD_IGNORED = "FieldIgnored"
WITHOUT_EFFECT = {
    "spec.infrastructure.labels": "no objects are created for a Gateway",
    "spec.infrastructure.annotations": "no objects are created for a Gateway; only a mark as internal counts",
    "spec.listeners.tls.options": "no TLS options are defined",
    "spec.options": "no TLS options are defined",
}
_UNKNOWN = "it is not in the standard channel of the Gateway API, and is not supported"
_NAMES = listing(text())
_EXPERIMENTAL = {
    "spec.rules.retry": struct(attempts=number(1), backoff=text(), codes=listing(number(400))),
    "spec.rules.sessionPersistence": struct(
        sessionName=text(), absoluteTimeout=text(), type=text(), cookieConfig=struct(lifetimeType=text())
    ),
    "spec.rules.filters.externalAuth": struct(
        protocol=text(),
        backendRef=BACKEND,
        grpc=struct(allowedHeaders=_NAMES),
        http=struct(path=text(), allowedHeaders=_NAMES, allowedResponseHeaders=_NAMES),
        forwardBody=struct(maxSize=number(0)),
    ),
}
"""The fields of the experimental channel that are implemented."""
_SPECS = {resource.kind: shape["properties"]["spec"] for resource, shape in SHAPES.items()}


class IgnoredFields:
    """Finds what is ignored in the served objects. The fields of each generation are examined once."""

    def __init__(self) -> None:
        self._known: dict[tuple[str, ObjectKey], tuple[object, list[Notice]]] = {}

    def notices(self, world: GatewayObjects, compiled: Compiled) -> list[Notice]:
        before, self._known = self._known, {}
        for kind, document in _served(world, compiled):
            key, meta = key_of(document), document["metadata"]
            version, known = (meta.get("uid"), meta.get("generation")), before.get((kind, key))
            if known is None or known[0] != version:
                found = dict(ignored_in(document["spec"], _SPECS[kind]))
                known = (
                    version,
                    [Notice(key, FIELD_IGNORED, f"{at} is ignored: {why}", kind) for at, why in found.items()],
                )
            self._known[kind, key] = known
        return [
            *(notice for _, notices in self._known.values() for notice in notices),
            *(
                Notice(key, FIELD_IGNORED, message, kind)
                for (kind, key), outcome in compiled.routes.items()
                for message in outcome.ignored
            ),
        ]


def _served(world: GatewayObjects, compiled: Compiled) -> Iterator[tuple[str, Object]]:
    for entrance in compiled.entrances.values():
        yield kinds.GATEWAY.kind, entrance.gateway
        yield from ((kinds.LISTENER_SET.kind, found) for found, _ in entrance.sets.values())
    has_default = any(each.gateway["spec"].get("defaultScope") == "All" for each in compiled.entrances.values())
    for kind, routes in world.routes.items():
        for route in routes:
            wants_default = has_default and route["spec"].get("useDefaultGateways") == "All"
            if wants_default or (kind, key_of(route)) in compiled.routes:
                yield kind, route
    yield from ((kinds.BACKEND_TLS_POLICY.kind, policy) for policy, gateways in compiled.policies if gateways)


def ignored_in(value: Any, shape: Object, path: str = "spec") -> Iterator[tuple[str, str]]:
    """The path and the reason for each ignored field."""
    if path in WITHOUT_EFFECT:
        is_only_marks = path == "spec.infrastructure.annotations" and set(value or ()) <= set(INTERNAL_MARKS)
        if value and not is_only_marks:
            yield path, WITHOUT_EFFECT[path]
    elif isinstance(value, list) and "items" in shape:
        for item in value:
            yield from ignored_in(item, shape["items"], path)
    elif isinstance(value, dict) and "properties" in shape:
        for name, inner in value.items():
            if known := shape["properties"].get(name) or _EXPERIMENTAL.get(f"{path}.{name}"):
                yield from ignored_in(inner, known, f"{path}.{name}")
            else:
                yield f"{path}.{name}", _UNKNOWN
