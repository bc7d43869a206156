"""The claims of one pod during one scheduling attempt, and how each node could satisfy them."""

from dataclasses import dataclass
from itertools import count
from uuid import NAMESPACE_OID, uuid5

import orjson

from kajitori.api.meta import Object, ObjectKey, is_deleting, key_of, name_of, uid_of
from kajitori.api.objects.node_fit import matches_terms
from kajitori.api.objects.resource_claims import (
    CONSUMERS_MAX,
    ClaimProblem,
    allocated_devices,
    allocation_of,
    claim_references,
    consumers_of,
    is_reserved_for,
    owned_claim,
)
from kajitori.scheduler.devices import binding_conditions
from kajitori.scheduler.devices.allocator import AllocationError, Budget, BudgetSpent, Search, SearchPaused, Solution
from kajitori.scheduler.devices.extended import ExtendedClaim, extended_claim
from kajitori.scheduler.devices.inventory import DeviceInventory
from kajitori.scheduler.devices.reachability import Site, node_in
from kajitori.scheduler.devices.requests import Claim, device_spec, read_claim
from kajitori.scheduler.devices.results import allocation_result
from kajitori.scheduler.model.pod_view import PodView

UNAVAILABLE = "resourceclaim not available on the node"
LEFTOVER = "cannot schedule extended resource claim"
NOT_SEARCHED = "not searched for devices, because other nodes fit"
_OPTIONS_MAX = 8
"""The API's limit for `firstAvailable`."""


def claim_keys(pod: PodView) -> list[ObjectKey]:
    return [ObjectKey(pod.namespace, each.name) for each in claim_references(pod.document) if each.name]


def find_claims(pod: PodView, inventory: DeviceInventory) -> list[Object]:
    """The claims in `spec.resourceClaims`. Raises ClaimProblem."""
    claims = {}
    for reference in claim_references(pod.document):
        if reference.entry:
            found = inventory.claim(ObjectKey(pod.namespace, reference.name or ""))
            claim = claims[reference.name] = owned_claim(pod.document, reference, found)
            if is_deleting(claim):
                raise ClaimProblem(f'resourceclaim "{name_of(claim)}" is being deleted')
    return list(claims.values())


@dataclass(frozen=True, slots=True)
class _Demand:
    """The claims to allocate on a node. Equal keys have equal solutions."""

    claims: tuple[Claim, ...]
    extended: ExtendedClaim | None
    key: bytes


class PodClaims:
    """Raises ClaimProblem if no node can satisfy the claims."""

    def __init__(self, pod: PodView, inventory: DeviceInventory, binding_timeout_s: float, now_s: float) -> None:
        self._pod, self._inventory, self._nodes = pod, inventory, inventory.cluster.nodes
        self.claims = find_claims(pod, inventory)
        self._allocated = [claim for claim in self.claims if allocation_of(claim) is not None]
        for claim in self.claims:
            if inventory.is_assumed(uid_of(claim)):
                raise ClaimProblem(f"resource claim {key_of(claim)} is in the process of being allocated")
            if len(consumers_of(claim)) >= CONSUMERS_MAX and not is_reserved_for(claim, pod.uid):
                raise ClaimProblem("resourceclaim in use")
        self._pending = [read_claim(c, inventory.device_class) for c in self.claims if allocation_of(c) is None]
        self._failed = {uid_of(c) for c in self._allocated if binding_conditions.failure(c, binding_timeout_s, now_s)}
        self._extended = [name for name, _ in pod.requests_key if name in inventory.extended_classes]
        self._demands: dict[tuple[str, ...], _Demand] = {}
        self._solutions: dict[int, tuple[_Demand, Solution]] = {}
        self._budget = inventory.sliced_budget or Budget()
        leftover = inventory.extended_claims.get(pod.uid)
        self.leftover = inventory.claim(leftover) if leftover else None
        """The claim for extended resources that an earlier attempt created. It fits only the node of that attempt."""
        self.unavailable: dict[str, Object] = {}
        """Allocated claims that made a node infeasible, by UID."""
        self.allocations: dict[str, Object] = {}
        """The new allocations by claim UID, once a node is chosen."""
        self.extended: ExtendedClaim | None = None

    def try_node(self, row: int) -> str:
        """Why the node does not fit; "" if it does. Raises AllocationError."""
        if self.leftover is not None:
            return LEFTOVER
        demand, site = self._demand(row), self._inventory.reachability.site(row)
        result = site.results.get(demand.key)
        if result is None:
            result = self._search(demand, site)
        if isinstance(result, str):
            return result
        if self._allocated and (unavailable := {uid_of(c): c for c in self._allocated if not self._is_usable(c, row)}):
            self.unavailable |= unavailable
            return UNAVAILABLE
        self._solutions[row] = demand, result
        return ""

    def _is_usable(self, claim: Object, row: int) -> bool:
        selector = claim["status"]["allocation"].get("nodeSelector")
        is_reachable = selector is None or matches_terms(selector["nodeSelectorTerms"], node_in(self._nodes, row))
        return is_reachable and uid_of(claim) not in self._failed

    def _demand(self, row: int) -> _Demand:
        """A node that has an extended resource from a device plugin needs no claim for it."""
        resources: tuple[str, ...] = ()
        if self._extended:
            resources = tuple([name for name in self._extended if not self._nodes.allocatable_of(name)[row]])
        if resources not in self._demands:
            classes = {name: self._inventory.extended_classes[name] for name in resources}
            extended = extended_claim(self._pod.document, classes) if classes else None
            more = [read_claim(extended.document, self._inventory.device_class)] if extended else []
            claims = (*self._pending, *more)
            key = orjson.dumps([device_spec(claim.document) for claim in claims])
            self._demands[resources] = _Demand(claims, extended, key)
        return self._demands[resources]

    def _search(self, demand: _Demand, site: Site) -> Solution | str:
        key = self._budget, demand.key
        search = site.paused.pop(key, None) or Search(demand.claims, site.reach, self._inventory.usage, self._budget)
        try:
            result = search.run()
        except SearchPaused:
            site.paused[key] = search
            raise
        except BudgetSpent:
            if self._solutions:
                return NOT_SEARCHED
            raise AllocationError("timed out trying to allocate devices; the next attempt continues") from None
        site.results[demand.key] = result
        return result

    @property
    def has_alternatives(self) -> bool:
        return any(len(options) > 1 for claim in self._pending for options in claim.requests)

    @property
    def has_binding_conditions(self) -> bool:
        """Valid once a node is chosen."""
        allocations = (*self.allocations.values(), *map(allocation_of, self._allocated))
        return any(result.get("bindingConditions") for each in allocations for result in allocated_devices(each))

    def preference(self, row: int) -> int:
        """Higher for a node that satisfies earlier entries of `firstAvailable`."""
        demand, solution = self._solutions[row]
        chosen = [{pick.option.name for pick in picks} for picks in solution]
        stored = [{each["request"] for each in allocated_devices(allocation_of(claim))} for claim in self._allocated]
        documents = [*(claim.document for claim in demand.claims), *self._allocated]
        return sum(
            _OPTIONS_MAX - index
            for document, names in zip(documents, chosen + stored, strict=True)
            for request in device_spec(document).get("requests") or ()
            for index, option in enumerate(request.get("firstAvailable") or ())
            if f"{request['name']}/{option['name']}" in names
        )

    def assume(self, row: int) -> None:
        """Hold the node's devices for this pod. Raises ClaimProblem if the node does not fit."""
        self._budget.stop_pausing()  # the pod already counts on its node
        if reason := self.try_node(row):
            raise ClaimProblem(reason)
        demand, solution = self._solutions[row]
        self.extended, shares = demand.extended, count()
        for claim, picks in zip(demand.claims, solution, strict=True):
            uid = uid_of(claim.document)
            self.allocations[uid] = allocation_result(
                claim.document,
                picks,
                self._nodes.names[row],
                lambda: str(uuid5(NAMESPACE_OID, f"{self._pod.uid}/{next(shares)}")),
            )
            self._inventory.assume(self._pod.uid, uid, self.allocations[uid])
        self._solutions.clear()
