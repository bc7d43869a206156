"""Decides which ResourceClaim a pod's requests already pay for.

A pod that requests an extended resource is charged for it, and the scheduler then creates a claim for the same devices.
Users can write such claims too, so the pod's requests cover at most one of them.
"""

from kajitori.api.meta import Object, name_of, uid_of
from kajitori.api.objects.resource_claims import extended_claim_owner


class ExtendedClaims:
    """The stored claims of one namespace that name a pod as their owner, by the pod's UID."""

    def __init__(self) -> None:
        self._by_owner: dict[str, dict[str, Object]] = {}
        self._owners: dict[str, str] = {}

    def put(self, claim: Object) -> None:
        if owner := extended_claim_owner(claim):
            self._owners[name_of(claim)] = owner
            self._by_owner.setdefault(owner, {})[name_of(claim)] = claim

    def drop(self, name: str) -> str:
        """Returns the former owner's UID, or ""."""
        if owner := self._owners.pop(name, ""):
            del self._by_owner[owner][name]
            if not self._by_owner[owner]:
                del self._by_owner[owner]
        return owner

    def first_of(self, owner: str) -> Object | None:
        """The claim that the pod's requests cover: the one that has been stored for the longest time."""
        return next(iter(self._by_owner.get(owner, {}).values()), None)

    def is_first(self, claim: Object) -> bool:
        """Whether the claim is covered, or would be if it were stored."""
        first = self.first_of(extended_claim_owner(claim))
        return first is None or uid_of(first) == uid_of(claim)

    def owner_of(self, name: str) -> str:
        return self._owners.get(name, "")
