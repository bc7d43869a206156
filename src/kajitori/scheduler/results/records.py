"""Decision records: what the scheduler saw and chose in one attempt. Their size does not depend on the cluster's."""

from array import array
from collections.abc import Callable, Mapping
from typing import Literal, NamedTuple

from kajitori.api.meta import Object
from kajitori.api.times import micro_timestamp
from kajitori.kit.cache import BoundedCache

RECORDS_MAX = 20_000
"""Pods whose latest record is kept (about 700 bytes each). Beyond that, the oldest record is dropped."""
RANKED_MAX = 4
"""Nodes whose scores a record keeps: the winner and the runners-up."""
REASONS_MAX = 10
"""Distinct reasons kept per plugin, and victims named per record."""
MESSAGE_MAX = 2048
EXTENDERS = "Extenders"
"""Stands for all extenders in rankings and rejections."""

Result = Literal["scheduled", "unschedulable", "error"]


class Rejection(NamedTuple):
    """The number of nodes that a plugin was the first to reject. `reasons` is filled only if no node was left."""

    plugin: str
    nodes: int
    reasons: Mapping[str, int] = {}

    def document(self) -> Object:
        return {"plugin": self.plugin, "nodes": self.nodes, "reasons": dict(self.reasons)}


class Ranking(NamedTuple):
    """The best nodes, the winner first. `scores` has the weighted scores of these nodes, plugin by plugin."""

    nodes: tuple[str, ...]
    plugins: tuple[str, ...]
    scores: array[float]
    ties: int
    """The number of nodes that share the best total, the winner included."""

    def document(self) -> list[Object]:
        found = []
        for place, node in enumerate(self.nodes):
            scores = dict(zip(self.plugins, map(_number, self.scores[place :: len(self.nodes)]), strict=True))
            found.append({"node": node, "total": _number(sum(scores.values())), "scores": scores})
        return found


class DecisionRecord(NamedTuple):
    """One attempt. `node` is the chosen node, or for an unschedulable pod the node where it preempts `victims`."""

    time_s: float
    namespace: str
    name: str
    uid: str
    profile: str
    attempt: int
    result: Result
    node: str
    message: str
    nodes: int
    feasible: int
    rejections: tuple[Rejection, ...]
    ranking: Ranking | None
    victims: tuple[str, ...]

    def document(self) -> Object:
        """The record as JSON; docs/guides/scheduler.md describes the fields."""
        return {
            "time": micro_timestamp(self.time_s),
            "namespace": self.namespace,
            "name": self.name,
            "uid": self.uid,
            "profile": self.profile,
            "attempt": self.attempt,
            "result": self.result,
            "node": self.node,
            "message": self.message,
            "nodes": self.nodes,
            "feasible": self.feasible,
            "rejections": [rejection.document() for rejection in self.rejections],
            "ranking": self.ranking.document() if self.ranking else [],
            "ties": self.ranking.ties if self.ranking else 0,
            "victims": list(self.victims),
        }


class DecisionRecords:
    """The latest record of each existing pod. `listeners` are called with every record."""

    def __init__(self, limit: int = RECORDS_MAX) -> None:
        self.listeners: list[Callable[[DecisionRecord], None]] = []
        self._latest: BoundedCache[str, DecisionRecord] = BoundedCache(limit)

    def add(self, record: DecisionRecord) -> None:
        self._latest[record.uid] = record
        for listener in self.listeners:
            listener(record)

    def get(self, uid: str) -> DecisionRecord | None:
        return self._latest.get(uid)

    def discard(self, uid: str) -> None:
        self._latest.pop(uid, None)


def _number(value: float) -> float:
    return int(value) if value == int(value) else round(value, 3)
