"""Chains and sets that pods with equal rules share, written when the first of them comes and removed with the last."""

from collections import Counter
from collections.abc import Callable, Hashable
from dataclasses import dataclass

from kajitori.network.family import IPFamily
from kajitori.network.kernel.tables.ruleset import Names
from kajitori.network.policy.address_sets import AddressSets
from kajitori.network.policy.allowed import Allowed
from kajitori.network.policy.chains import Group, chains_of, groups_of
from kajitori.network.policy.documents import Direction


@dataclass(slots=True)
class _Share:
    entry: str
    chains: tuple[str, ...]
    groups: tuple[Group, ...]
    users: int = 0


class SharedChains:
    """Writes into `chains`, and notes in `touched` what has changed there."""

    def __init__(self, chains: dict[str, tuple[str, ...]], sets: AddressSets, touched: Names, family: IPFamily) -> None:
        self._chains = chains
        self._sets = sets
        self._touched = touched
        self._family = family
        self._shares: dict[Hashable, _Share] = {}
        self._users = Counter[str]()
        """How many shares contain each chain: different policies may lead to the same rules."""

    def use(self, content: Hashable, direction: Direction, allowed: Callable[[], Allowed]) -> str:
        """The chain that packets enter. `content` stands for what `allowed` returns."""
        share = self._shares.get(content)
        if share is None:
            share = self._shares[content] = self._make(direction, allowed())
        share.users += 1
        return share.entry

    def release(self, content: Hashable) -> None:
        """End one `use`."""
        share = self._shares[content]
        share.users -= 1
        if share.users:
            return
        del self._shares[content]
        for name in share.chains:
            self._users[name] -= 1
            if not self._users[name]:
                del self._users[name], self._chains[name]
                self._touched.chains.add(name)
        for group in share.groups:
            self._sets.release(group)

    def _make(self, direction: Direction, allowed: Allowed) -> _Share:
        groups = tuple(groups_of(allowed))
        names = {group: self._sets.use(group) for group in groups}
        entry, chains = chains_of(allowed, direction, names.__getitem__, self._family)
        for name in chains:
            self._users[name] += 1
        self._chains.update(chains)
        self._touched.chains.update(chains)
        return _Share(entry, tuple(chains), groups)
