"""The contexts of the kubeconfig. Each tab names its own, so a change in one tab does not redirect another."""

import asyncio
from collections.abc import Callable, Mapping

from kajitori.api.errors import NotFound
from kajitori.client.interface import Disconnected
from kajitori.client.kubeconfig import KubeconfigError
from kajitori.dashboard.backend import Backend
from kajitori.dashboard.course import Course
from kajitori.dashboard.remote import RemoteCluster
from kajitori.kit.translations import Message


class Context(Backend):
    def __init__(self, name: str, cluster: RemoteCluster, course: Course | None = None) -> None:
        super().__init__(cluster, course)
        self.name, self.cluster, self.course = name, cluster, course


class Contexts:
    """`others` connect to the further contexts. Each runs in a thread, when a tab first asks for it, because it may
    run a credential plugin."""

    def __init__(self, first: Context, others: Mapping[str, Callable[[], RemoteCluster]]) -> None:
        self.first, self._others = first, others
        self._opened = {first.name: first}
        self._opening = asyncio.Lock()

    @property
    def names(self) -> list[str]:
        return sorted({self.first.name, *self._others})

    async def named(self, name: str) -> Context:
        """Without a name, the first. Raises NotFound and Disconnected."""
        if name and name not in self._opened:
            if name not in self._others:
                raise NotFound(Message(t"the dashboard has no context {name!r}: choose from {', '.join(self.names)}"))
            async with self._opening:
                try:
                    if name not in self._opened:
                        cluster = await asyncio.to_thread(self._others[name])
                        self._opened[name] = Context(name, cluster, self.first.course)
                except (KubeconfigError, ValueError) as error:
                    raise Disconnected(str(error)) from error
        return self._opened[name or self.first.name]

    async def close(self) -> None:
        for each in self._opened.values():
            await each.cluster.close()
