"""The interface through which the Gateway API adds resources to the Envoy that serves Ingresses."""

from collections.abc import Callable, Collection, Mapping, Set
from typing import Protocol

from kajitori.api.meta import ObjectKey
from kajitori.network.envoy.control.acceptance import Acceptance
from kajitori.network.envoy.resources.model import EnvoyResources, Resource


class Source(Protocol):
    async def settled(self, listeners: Collection[str], changed: Callable[[], None]) -> None:
        """Wait until nothing of these listeners would be lost; call `changed` after that when there is something
        new."""

    def note(self) -> None:
        """A Service or certificate that it uses has changed."""

    def move(self, services: Set[ObjectKey]) -> Mapping[str, Resource]:
        """These Services have new endpoints. Returns those of the clusters that lead to them, by name."""

    def added_to(self, resources: EnvoyResources) -> EnvoyResources: ...

    async def find_rejected(self, acceptance: Acceptance) -> bool:
        """Leave out what Envoy rejects. Returns whether there is anything."""

    async def run(self) -> None: ...
