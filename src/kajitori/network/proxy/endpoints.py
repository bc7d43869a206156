"""Finds the addresses behind a port of a Service, as seen from one node.

The rules are the Service API's: ready endpoints; if none is ready, those that still serve while terminating; hints of
the EndpointSlices if every endpoint has one; only this node's endpoints under a traffic policy of Local.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import chain
from operator import attrgetter
from typing import Any, NamedTuple

from kajitori.api.meta import Object, labels_of
from kajitori.api.objects.services import is_endpoint_ready
from kajitori.api.well_known import LABEL_HEADLESS
from kajitori.network.addresses import is_port
from kajitori.network.family import IPV4, IPFamily

_NO_HINTS: frozenset[str] = frozenset()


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
    """The endpoints of one port of a Service, as seen from this node."""

    everywhere: tuple[Endpoint, ...]
    """The endpoints for new connections under the traffic policy Cluster."""
    local: tuple[Endpoint, ...]
    """The endpoints for new connections under the traffic policy Local: those on this node."""
    serving: tuple[Endpoint, ...] = ()
    """The endpoints that may keep their existing UDP flows, including terminating ones."""
    machine: tuple[Endpoint, ...] = ()
    """Like `local`, but for all nodes on this machine, because a load balancer cannot address those separately."""


@dataclass(frozen=True, slots=True)
class _Candidate:
    """An entry of a slice, for one port."""

    endpoint: Endpoint
    ready: bool
    serving: bool
    terminating: bool
    hinted_nodes: frozenset[str]
    hinted_zones: frozenset[str]


class _ParsedSlice(NamedTuple):
    source: Object
    """Kept so that no other object can get its `id`."""
    candidates: list[_Candidate]


def backends(
    slices: Iterable[Object], port_name: str, protocol: str, node: NodeView, family: IPFamily = IPV4
) -> Backends:
    """Return the endpoints of one Service port, by traffic policy and sorted. An unnamed port has the name ""."""
    return _choose((found for each in slices for found in _candidates(each, port_name, protocol, family)), node)


class LargeBackends:
    """Finds the endpoints of a large Service like `backends`, but reuses the work of the previous call.

    Only changed slices are parsed. Each endpoint also keeps its position in the result, because that is its key in the
    kernel's map: in a sorted list, one new endpoint would shift half of the others.
    """

    def __init__(self) -> None:
        self._parsed: dict[tuple[str, str], dict[int, _ParsedSlice]] = {}
        """The parsed slices by port name and protocol, then by their `id`."""
        self._order: dict[tuple[str, str], tuple[Endpoint, ...]] = {}

    def find(
        self, slices: Iterable[Object], port_name: str, protocol: str, node: NodeView, family: IPFamily
    ) -> Backends:
        """Return the endpoints of a Service port, like `backends`, but parse only the slices that have changed.

        The endpoints in `everywhere` keep their positions from the last call, so that few rules change.
        """
        port = port_name, protocol
        before = self._parsed.get(port, {})
        # The informer replaces a slice when it changes, so the same `id` means the same content.
        parsed: dict[int, _ParsedSlice] = {}
        for each in slices:
            known = before.get(id(each))
            parsed[id(each)] = known or _ParsedSlice(each, list(_candidates(each, port_name, protocol, family)))
        self._parsed[port] = parsed
        chosen = _choose(chain.from_iterable(each.candidates for each in parsed.values()), node)
        self._order[port] = _keep_positions(self._order.get(port, ()), chosen.everywhere)
        return replace(chosen, everywhere=self._order[port])


def _keep_positions(before: Sequence[Endpoint], wanted: Sequence[Endpoint]) -> tuple[Endpoint, ...]:
    """Return the `wanted` endpoints, with as many as possible at the same index as in `before`.

    For example, before (a, b, c) and wanted (a, c, d) gives (a, d, c).
    """
    positions = before[: len(wanted)]  # an endpoint beyond the new length cannot keep its index
    staying = set(positions).intersection(wanted)
    others = iter([endpoint for endpoint in wanted if endpoint not in staying])
    # The other endpoints first fill the gaps between those that stay. The rest of them go to the end.
    filled = [endpoint if endpoint in staying else next(others) for endpoint in positions]
    return (*filled, *others)


def _choose(all_candidates: Iterable[_Candidate], node: NodeView) -> Backends:
    """Apply the Service API's rules to the candidates of one port."""
    candidates = sorted(_one_each(all_candidates), key=attrgetter("endpoint"))
    ready = [each for each in candidates if each.ready]
    # `behind` are the other nodes on this machine, which outside traffic reaches through this one.
    machine_nodes = {node.name, *node.behind}
    on_machine = [each for each in candidates if each.endpoint.node in machine_nodes]
    return Backends(
        everywhere=_endpoints(_hinted(ready, node) if ready else _usable(candidates)),
        local=_endpoints(_usable([each for each in on_machine if each.endpoint.node == node.name])),
        serving=_endpoints([each for each in candidates if each.serving]),
        machine=_endpoints(_usable(on_machine)),
    )


def _endpoints(candidates: Iterable[_Candidate]) -> tuple[Endpoint, ...]:
    return tuple([each.endpoint for each in candidates])


def count_ready(slices: Iterable[Object], node: str, family: IPFamily = IPV4) -> int:
    """The number of a Service's pods that are ready on a node, whatever their ports."""
    ready_ips: set[str] = set()
    for each in slices:
        if each.get("addressType", "IPv4") != family.name:
            continue
        for entry in each.get("endpoints") or ():
            # The API defines a missing `ready` condition as true.
            is_ready = is_endpoint_ready(entry)
            if is_ready and entry.get("nodeName") == node and entry.get("addresses"):
                ready_ips.add(entry["addresses"][0])
    return len(ready_ips)


def _usable(candidates: Sequence[_Candidate]) -> list[_Candidate]:
    """The ready candidates; if there is none, those that still serve while they terminate."""
    ready = [each for each in candidates if each.ready]
    return ready or [each for each in candidates if each.serving and each.terminating]


def _hinted(candidates: list[_Candidate], node: NodeView) -> list[_Candidate]:
    """Apply topology hints: return the endpoints hinted for this node, or else for its zone, or else all of them.

    Node or zone hints are used only if every endpoint has them.
    """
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
    by_address: dict[tuple[str, int], _Candidate] = {}
    for candidate in candidates:
        key = candidate.endpoint.ip, candidate.endpoint.port
        if key not in by_address or not candidate.terminating:
            by_address[key] = candidate
    return by_address.values()


def _candidates(endpoint_slice: Object, port_name: str, protocol: str, family: IPFamily) -> Iterator[_Candidate]:
    """The slice's entries for one port; none if it is of another family, or of a headless Service."""
    if endpoint_slice.get("addressType", "IPv4") != family.name or LABEL_HEADLESS in labels_of(endpoint_slice):
        return
    for port in endpoint_slice.get("ports") or ():
        is_wanted = (port.get("name") or "") == port_name and (port.get("protocol") or "TCP") == protocol
        if is_wanted and is_port(port.get("port")):
            for entry in endpoint_slice.get("endpoints") or ():
                if candidate := _of_entry(entry, port["port"], family):
                    yield candidate


def _of_entry(entry: dict[str, Any], port: int, family: IPFamily) -> _Candidate | None:
    """The candidate for an entry of a slice; None without a valid address. As in kube-proxy, only the first counts."""
    address = next(iter(entry.get("addresses") or ()), "")
    if not family.is_address(address):
        return None
    conditions = entry.get("conditions") or {}
    hints = entry.get("hints") or {}
    return _Candidate(
        endpoint=Endpoint(family.written(address), port, entry.get("nodeName") or ""),
        ready=is_endpoint_ready(entry),
        serving=conditions.get("serving") is not False,  # the API defines a missing condition as true
        terminating=bool(conditions.get("terminating")),
        hinted_nodes=_names(hints.get("forNodes")),
        hinted_zones=_names(hints.get("forZones")),
    )


def _names(hints: list[Object] | None) -> frozenset[str]:
    return frozenset(hint["name"] for hint in hints) if hints else _NO_HINTS
