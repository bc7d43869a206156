"""The API version in which a built-in kind is served, which can depend on the Kubernetes version."""

from dataclasses import replace

from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.upstream.api_versions import AVAILABILITY
from kajitori.upstream.features import active, enabled, per_features


def is_served(resource: Resource) -> bool:
    availability = AVAILABILITY.get(resource.qualified_name)
    return availability is None or enabled(availability.gate)


def served(resource: Resource) -> Resource:
    """The declaration for requests to this process's cluster."""
    return _served(resource) if resource.stored_as is None and resource.qualified_name in AVAILABILITY else resource


@per_features
def _served(resource: Resource) -> Resource:
    version = AVAILABILITY[resource.qualified_name].version_in(active().minor)
    if version in ("", resource.version):
        return resource
    other = in_version(resource, version)
    return resource.adapt_version(other) if resource.adapt_version else other


def in_version(stored: Resource, version: str) -> Resource:
    """The same kind in another API version that has the same fields."""
    api_version = f"{stored.group}/{version}"

    def to_stored(obj: Object) -> Object:
        return obj | {"apiVersion": stored.api_version}

    def from_stored(obj: Object) -> Object:
        return obj | {"apiVersion": api_version}

    definition = stored.definition.replace(f".{stored.version}.", f".{version}.")
    return replace(
        stored, version=version, definition=definition, stored_as=stored, to_stored=to_stored, from_stored=from_stored
    )
