"""Records the events of all simulated kubelets, at a bounded rate."""

from kajitori.api.meta import Object
from kajitori.client.events import NORMAL, WARNING, EventRecorder
from kajitori.client.interface import Client
from kajitori.kit.clock import Clock
from kajitori.kit.token_bucket import TokenBucket
from kajitori.sim.containers import Event

BURST, PER_S = 600, 10.0
"""For each type of event; further events are dropped. A test sees all of its events, and 100,000 pods do not cause four
times as many writes."""


class Events:
    def __init__(self, client: Client, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._budgets = {type_: TokenBucket(PER_S, BURST, clock.monotonic()) for type_ in (NORMAL, WARNING)}
        self._recorders: dict[str, EventRecorder] = {}
        """One for each node, because an event names its host."""

    def record(self, node: str, obj: Object, event: Event) -> None:
        if not self._budgets[event.type].take(self._clock.monotonic()):
            return
        if node not in self._recorders:
            self._recorders[node] = EventRecorder(self._client, self._clock, "kubelet", node)
        self._recorders[node].event(obj, event.type, event.reason, event.message, field_path=event.field_path)

    async def close(self) -> None:
        for recorder in self._recorders.values():
            await recorder.close()
