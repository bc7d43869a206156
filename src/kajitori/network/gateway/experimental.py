"""Follows the CRDs of the Gateway API's experimental channel, which an administrator may install at any time."""

from collections.abc import Callable, Iterator

from kajitori.api.gateway import kinds
from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION
from kajitori.api.meta import Object, ObjectKey, key_of
from kajitori.api.resource import Resource
from kajitori.client.cache import Cache, Informer
from kajitori.network.envoy.resources.notices import Notice
from kajitori.network.gateway.compiler import Compiled
from kajitori.network.sync.single_objects import SingleObjects

UNSUPPORTED = "Unsupported"


class ExperimentalChannel:
    def __init__(self, cache: Cache, changed: Callable[..., None]) -> None:
        self._cache = cache
        self._changed = changed
        self._definitions = SingleObjects(cache, CUSTOM_RESOURCE_DEFINITION, self._note_definition)
        self._informers: dict[Resource, Informer] = {}
        """Only for kinds that exist: a watch of another would be retried for ever."""

    def follow(self) -> None:
        self._definitions.want(map(_definition_key, (kinds.HTTP_ROUTE, *kinds.UNSUPPORTED)))

    @property
    def has_retries(self) -> bool:
        """Whether an HTTPRoute can have the field `retry`."""
        definition = self._definitions.get(_definition_key(kinds.HTTP_ROUTE))
        versions = definition["spec"]["versions"] if definition else ()
        return any("retry" in _rule_fields(version) for version in versions)

    def find(self, resource: Resource, key: ObjectKey) -> Object | None:
        return self._informers[resource].get(key) if resource in self._informers else None

    def notices(self, compiled: Compiled) -> Iterator[Notice]:
        """For the objects of unsupported kinds that concern our Gateways. Other controllers may serve the rest."""
        for resource, informer in self._informers.items():
            for found in informer.list():
                if _concerns_us(found, compiled):
                    said = f"the Gateways of Kajitori ignore it: the kind {resource.kind} is not supported"
                    yield Notice(key_of(found), UNSUPPORTED, said, resource.kind)

    def _note_definition(self, *_: object) -> None:
        for resource in kinds.UNSUPPORTED:
            exists = self._definitions.get(_definition_key(resource)) is not None
            if exists and resource not in self._informers:
                self._informers[resource] = self._cache.informer(resource, owner=self)
                self._informers[resource].subscribe(self._changed)
            elif not exists and resource in self._informers:
                self._cache.drop([self._informers.pop(resource)])
        self._changed()


def _definition_key(resource: Resource) -> ObjectKey:
    return ObjectKey("", f"{resource.plural}.{resource.group}")


def _rule_fields(version: Object) -> Object:
    schema: Object = version
    for name in ("schema", "openAPIV3Schema", "properties", "spec", "properties", "rules", "items", "properties"):
        schema = schema.get(name) or {}
    return schema


def _concerns_us(found: Object, compiled: Compiled) -> bool:
    spec, namespace = found.get("spec") or {}, key_of(found).namespace
    targets = (ObjectKey(namespace, target.get("name", "")) for target in spec.get("targetRefs") or ())
    return spec.get("controllerName") == kinds.CONTROLLER or any(target in compiled.services for target in targets)
