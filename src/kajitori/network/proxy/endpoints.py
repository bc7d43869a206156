"""Finds the addresses behind a port of a Service, as seen from one node.

The rules are the Service API's: ready endpoints; if none is ready, those that still serve while terminating; hints of
the EndpointSlices if every endpoint has one; only this node's endpoints under a traffic policy of Local.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from kajitori.api.meta import Object, labels_of
from kajitori.api.well_known import LABEL_HEADLESS
from kajitori.network.addresses import is_port
from kajitori.network.family import IPV4, IPFamily


class Endpoint(NamedTuple):
    """An address and port that a connection may be sent to. `node` is "" when the slice does not say."""

    ip: str
    port: int
    node: str = ""


@dataclass(frozen=True, slots=True)
class NodeView:
    """The node for which rules are compiled; a zone is optional."""

    name: str
    zone: str = ""
    behind: frozenset[str] = frozenset()
    """Further nodes of the same machine, which load balancers reach through this one."""


@dataclass(frozen=True, slots=True)
class Backends:
    """The endpoints of a port: `everywhere` for a traffic policy of Cluster, `local` for Local. Those in `serving` keep
    their existing flows. `machine` is `local` for load balancers, which know only machines."""

    everywhere: tuple[Endpoint, ...]
    local: tuple[Endpoint, ...]
    serving: tuple[Endpoint, ...] = ()
    machine: tuple[Endpoint, ...] = ()


@dataclass(frozen=True, slots=True)
class _Candidate:
    endpoint: Endpoint
    ready: bool
    serving: bool
    terminating: bool
    hinted_nodes: frozenset[str]
    hinted_zones: frozenset[str]

    @property
    def last_resort(self) -> bool:
        return self.serving and self.terminating


def backends(
    slices: Iterable[Object], port_name: str, protocol: str, node: NodeView, family: IPFamily = IPV4
) -> Backends:
    """The endpoints of a named port ("" for the only one), in a stable order."""
    candidates = sorted(_one_each(_candidates(slices, port_name, protocol, family)), key=lambda c: c.endpoint)
    local = [c for c in candidates if c.endpoint.node == node.name]
    ready = [c for c in candidates if c.ready]
    everywhere = _hinted(ready, node) if ready else _usable(candidates)
    serving = [c for c in candidates if c.serving]
    machine = _usable([c for c in candidates if c.endpoint.node in {node.name, *node.behind}])
    return Backends(*(tuple(c.endpoint for c in some) for some in (everywhere, _usable(local), serving, machine)))


def count_ready(slices: Iterable[Object], node: str, family: IPFamily = IPV4) -> int:
    """The number of a Service's pods that are ready on a node, whatever their ports."""
    found: set[str] = set()
    for piece in slices:
        if piece.get("addressType", "IPv4") != family.name:
            continue
        for entry in piece.get("endpoints") or ():
            if entry.get("nodeName") == node and (entry.get("conditions") or {}).get("ready") is not False:
                found.update((entry.get("addresses") or ())[:1])
    return len(found)


def _usable(candidates: Sequence[_Candidate]) -> list[_Candidate]:
    return [c for c in candidates if c.ready] or [c for c in candidates if c.last_resort]


def _hinted(candidates: list[_Candidate], node: NodeView) -> list[_Candidate]:
    """Keep the endpoints hinted for this node, else those for its zone; a single endpoint without hints voids all
    hints."""
    if candidates and all(c.hinted_nodes for c in candidates):
        mine = [c for c in candidates if node.name in c.hinted_nodes]
        if mine:
            return mine
    if candidates and node.zone and all(c.hinted_zones for c in candidates):
        mine = [c for c in candidates if node.zone in c.hinted_zones]
        if mine:
            return mine
    return candidates


def _one_each(candidates: Iterable[_Candidate]) -> Iterable[_Candidate]:
    """One candidate per address. When an address has passed from a terminating pod to a new one, the new one counts,
    ready or not."""
    found: dict[tuple[str, int], _Candidate] = {}
    for candidate in candidates:
        key = candidate.endpoint.ip, candidate.endpoint.port
        if key not in found or not candidate.terminating:
            found[key] = candidate
    return found.values()


def _candidates(slices: Iterable[Object], port_name: str, protocol: str, family: IPFamily) -> Iterator[_Candidate]:
    for piece in slices:
        if piece.get("addressType", "IPv4") != family.name or LABEL_HEADLESS in labels_of(piece):
            continue
        for port in piece.get("ports") or ():
            if (port.get("name") or "") != port_name or (port.get("protocol") or "TCP") != protocol:
                continue
            if not is_port(port.get("port")):
                continue
            for entry in piece.get("endpoints") or ():
                if candidate := _of_entry(entry, port["port"], family):
                    yield candidate


def _of_entry(entry: dict[str, Any], port: int, family: IPFamily) -> _Candidate | None:
    """Only the endpoint's first address counts, as in kube-proxy."""
    address = next(iter(entry.get("addresses") or ()), "")
    if not family.is_address(address):
        return None
    conditions = entry.get("conditions") or {}
    hints = entry.get("hints") or {}
    return _Candidate(
        endpoint=Endpoint(family.written(address), port, entry.get("nodeName") or ""),
        ready=conditions.get("ready") is not False,
        serving=conditions.get("serving") is not False,
        terminating=bool(conditions.get("terminating")),
        hinted_nodes=frozenset(hint["name"] for hint in hints.get("forNodes") or ()),
        hinted_zones=frozenset(hint["name"] for hint in hints.get("forZones") or ()),
    )
