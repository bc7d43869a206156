"""What Envoy needs to serve Ingresses and Gateways, and where their compilers find other objects."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from kajitori.api.meta import Object, ObjectKey
from kajitori.api.values.cluster_domain import CLUSTER_DOMAIN
from kajitori.network.envoy.resources.certificates import Certificate
from kajitori.network.envoy.resources.clusters import Upstream
from kajitori.network.envoy.resources.notices import Notice
from kajitori.network.envoy.resources.settings import BasicAuth

Resource = dict[str, Any]

MISSING = "it does not exist"


@dataclass(frozen=True, slots=True)
class EnvoyResources:
    """The resources for Envoy: clusters, endpoints and certificates by name. `notices` are for the owners of
    Ingresses."""

    listeners: list[Resource]
    routes: Resource
    clusters: Mapping[str, Resource]
    endpoints: Mapping[str, Resource]
    certificates: dict[str, Resource]
    notices: list[Notice] = field(default_factory=list)
    secrets: frozenset[ObjectKey] = frozenset()
    """Secrets that Ingresses name."""
    config_maps: frozenset[ObjectKey] = frozenset()
    services: frozenset[ObjectKey] = frozenset()
    """Services that were looked up, whether found or not."""
    passwords: Mapping[ObjectKey, BasicAuth] = field(default_factory=dict)
    """Ingresses that ask for a password."""
    upstreams: Mapping[str, Upstream] = field(default_factory=dict)
    """The Service port behind each cluster."""
    more_routes: dict[str, Resource] = field(default_factory=dict)
    """Route configurations of Gateways by name."""


@dataclass(frozen=True, slots=True)
class Lookup:
    """Functions that find the other objects."""

    service: Callable[[ObjectKey], Object | None]
    slices: Callable[[ObjectKey], Iterable[Object]]
    secret: Callable[[ObjectKey], Object | None]
    why_missing: Callable[[ObjectKey], str] = lambda _: MISSING
    """Explains why `secret` finds nothing."""
    certificates: dict[ObjectKey, tuple[str, Certificate | str]] = field(default_factory=dict)
    """Certificates read before, with the resource version of the Secret: reading one takes half a millisecond."""
    config_map: Callable[[ObjectKey], Object | None] = lambda _: None
    cluster_domain: str = CLUSTER_DOMAIN
    """Names below it are those of Services."""
    local_certificate: Callable[[str], Certificate | str] | None = None
    """Returns the local CA's certificate for a host, or the reason why there is none. None without such a CA."""
