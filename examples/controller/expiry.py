"""Deletes every Namespace that is older than the number of seconds in its annotation `example.com/lives-for`.

python expiry.py KUBECONFIG
"""

import asyncio
import sys
from pathlib import Path

from kajitori.api import NAMESPACE, ObjectKey, annotations_of, is_deleting, parse_timestamp, uid_of
from kajitori.client import HttpClient, SystemClock, read_kubeconfig
from kajitori.controllers import Context, Controller, ControllerManager, Source, own

LIVES_FOR = "example.com/lives-for"


class NamespaceExpiry(Controller):
    name = "namespace-expiry"

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.namespaces = context.informer(NAMESPACE)
        self.events = context.recorder(self.name)

    def sources(self) -> tuple[Source, ...]:
        return (own(NAMESPACE),)

    async def reconcile(self, key: ObjectKey) -> float | None:
        namespace = self.namespaces.get(key)
        if namespace is None or is_deleting(namespace) or LIVES_FOR not in annotations_of(namespace):
            return None
        end_s = parse_timestamp(namespace["metadata"]["creationTimestamp"]) + float(
            annotations_of(namespace)[LIVES_FOR]
        )
        if end_s > self.clock.now():
            return end_s - self.clock.now()
        self.events.event(namespace, "Normal", "Expired", "The namespace has reached the end of its lifetime")
        await self.client.delete(NAMESPACE, key.name, uid=uid_of(namespace))
        return None


async def main(kubeconfig: str) -> None:
    clock = SystemClock()
    client = HttpClient(read_kubeconfig(Path(kubeconfig)), clock)
    await ControllerManager(client, clock, [NamespaceExpiry]).run()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
