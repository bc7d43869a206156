"""Keeps the sets of addresses that rules refer to. A set holds the pods of several selections together, so that a
packet is looked up once, however many policies allow something."""

from collections.abc import Collection, Iterable
from collections.abc import Set as AbstractSet
from itertools import count

from kajitori.network.family import IPFamily
from kajitori.network.kernel.tables.ruleset import Names
from kajitori.network.policy.allowed import NamedPort
from kajitori.network.policy.chains import Group
from kajitori.network.policy.documents import Peers
from kajitori.network.policy.selections import Pod, Selections
from kajitori.network.policy.table import addresses, addresses_with_ports


class _AddressSet:
    def __init__(self, name: str, group: Group) -> None:
        self.name = name
        self.users = 0
        self.members: dict[str, int] = {}
        """The elements, each with the number of selections that contain it."""
        self._ports: dict[Peers, list[NamedPort]] = {}
        for part in group:
            if isinstance(part, NamedPort):
                self._ports.setdefault(part.peers, []).append(part)
        self.peers = frozenset(part.peers if isinstance(part, NamedPort) else part for part in group)

    def elements(self, peers: Peers, pod: Pod) -> Collection[str]:
        """The elements of the set for a pod of this selection."""
        if not self._ports:
            return (pod.ip,)
        return {f"{pod.ip} . {number}" for port in self._ports[peers] if (number := port.number_at(pod))}

    def add(self, elements: Iterable[str]) -> None:
        for element in elements:
            self.members[element] = self.members.get(element, 0) + 1

    def remove(self, elements: Iterable[str]) -> None:
        for element in elements:
            self.members[element] -= 1
            if not self.members[element]:
                del self.members[element]


class AddressSets:
    """Writes the sets into the parts of a ruleset that are given, and notes in `touched` what has changed there."""

    def __init__(
        self, sets: dict[str, str], elements: dict[str, AbstractSet[str]], touched: Names, family: IPFamily
    ) -> None:
        self.selections = Selections(self._moved)
        self._sets = sets
        self._elements = elements
        self._touched = touched
        self._family = family
        self._by_group: dict[Group, _AddressSet] = {}
        self._with: dict[Peers, dict[_AddressSet, None]] = {}
        self._numbers = count(1)

    def use(self, group: Group) -> str:
        """The name of the set; it is kept until `release` has been called as many times."""
        found = self._by_group.get(group)
        if found is None:
            found = self._by_group[group] = self._make(group)
        found.users += 1
        return found.name

    def name_of(self, group: Group) -> str:
        return self._by_group[group].name

    def release(self, group: Group) -> None:
        found = self._by_group[group]
        found.users -= 1
        if found.users:
            return
        del self._by_group[group], self._sets[found.name], self._elements[found.name]
        self._touched.sets.add(found.name)
        self._touched.elements.pop(found.name, None)
        for peers in found.peers:
            self.selections.forget(peers)
            del self._with[peers][found]
            if not self._with[peers]:
                del self._with[peers]

    def _make(self, group: Group) -> _AddressSet:
        declare = addresses_with_ports if isinstance(next(iter(group)), NamedPort) else addresses
        made = _AddressSet(f"pods-{next(self._numbers)}", group)
        for peers in made.peers:
            self._with.setdefault(peers, {})[made] = None
            for pod in self.selections.watch(peers):
                made.add(made.elements(peers, pod))
        self._sets[made.name] = declare(self._family)
        self._elements[made.name] = made.members.keys()
        self._touched.sets.add(made.name)
        self._touched.elements[made.name] = set(made.members)
        return made

    def _moved(self, peers: Peers, old: Pod | None, new: Pod | None) -> None:
        for each in self._with.get(peers, ()):
            before = each.elements(peers, old) if old else ()
            now = each.elements(peers, new) if new else ()
            if before != now:
                each.add(now)
                each.remove(before)
                self._touched.elements.setdefault(each.name, set()).update(before, now)
