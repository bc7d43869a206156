"""Plans a host that many Ingresses share path by path, so that a change costs the work on its own paths."""

from bisect import bisect_left
from dataclasses import dataclass

from kajitori.api.meta import ObjectKey
from kajitori.network.envoy.resources.model import Lookup
from kajitori.network.envoy.resources.rules import Rule
from kajitori.network.ingress.hosts import Host, plan_host
from kajitori.network.ingress.ingress_rules import precedence, without_slash
from kajitori.network.ingress.needs import AllNeeds, HostPath, Needs
from kajitori.network.ingress.readings import Known

INGRESSES_MIN = 128
"""A host with fewer Ingresses is planned as a whole, which takes a millisecond."""

_Order = tuple[object, ...]


@dataclass(frozen=True, slots=True)
class _Planned:
    needs: Needs
    orders: list[_Order]


class HostPaths:
    """Rules hide each other, or are each other's canaries, only if they have the same path. That does not hold while
    `is_separable` is false."""

    def __init__(self, host: str, needs: AllNeeds) -> None:
        self._host = host
        self._needs = needs
        self._offers: dict[str, dict[ObjectKey, tuple[Known, list[int]]]] = {}
        """For each path and Ingress, the places of the rules in `Known.by_host`."""
        self._whole: set[ObjectKey] = set()
        """Ingresses that affect other paths than their own."""
        self._planned: dict[str, _Planned] = {}
        self._due: set[str] = set()
        self._orders: list[_Order] = []
        self._rules: list[Rule] = []
        """In the order of `_orders`, which are sorted."""

    @property
    def is_separable(self) -> bool:
        return not self._whole

    def take(self, key: ObjectKey, before: Known, after: Known) -> None:
        for path in {_path_of(rule) for rule in before.by_host.get(self._host, ())}:
            del self._offers[path][key]
            if not self._offers[path]:
                del self._offers[path]
            self._due.add(path)
        self._whole.discard(key)
        for place, rule in enumerate(after.by_host.get(self._host, ())):
            self._offers.setdefault(_path_of(rule), {}).setdefault(key, (after, []))[1].append(place)
            self._due.add(_path_of(rule))
            if _affects_host(rule):
                self._whole.add(key)

    def note(self, path: str) -> None:
        """An object has changed that this path needs."""
        self._due.add(path)

    def plan(self, lookup: Lookup) -> Host:
        """The host without its needs, which are registered for each path."""
        due, self._due = sorted(self._due), set()
        before = {path: self._planned.pop(path) for path in due if path in self._planned}
        for order in (order for planned in before.values() for order in planned.orders):
            place = bisect_left(self._orders, order)
            del self._orders[place], self._rules[place]
        for path in due:
            needs = self._plan_path(path, lookup) if path in self._offers else Needs()
            old = before[path].needs if path in before else Needs()
            self._needs.replace(HostPath(self._host, path), old, needs, lookup)
        return Host(tuple(self._rules))

    def forget(self, lookup: Lookup) -> None:
        """Releases the needs of all paths, until the next `plan`."""
        for path, planned in self._planned.items():
            self._needs.replace(HostPath(self._host, path), planned.needs, Needs(), lookup)
        self._due = (self._due | self._planned.keys()) & self._offers.keys()
        self._planned, self._orders, self._rules = {}, [], []

    def _plan_path(self, path: str, lookup: Lookup) -> Needs:
        offers, ages = [], dict[tuple[object, ...], _Order]()
        for known, places in sorted(self._offers[path].values(), key=lambda offer: offer[0].rank):
            rules = [known.by_host[self._host][place] for place in places]
            offers.append((known, rules))
            for rule, place in zip(rules, places, strict=True):
                ages.setdefault(_identity(rule), (known.rank, place))
        host = plan_host(self._host, offers, lookup, may_pass=False)
        orders: list[_Order] = [(*precedence(rule), *ages[_identity(rule)]) for rule in host.rules]
        for order, rule in zip(orders, host.rules, strict=True):
            place = bisect_left(self._orders, order)
            self._orders.insert(place, order)
            self._rules.insert(place, rule)
        self._planned[path] = _Planned(host.needs, orders)
        return host.needs


def _path_of(rule: Rule) -> str:
    return without_slash(rule.written)


def _identity(rule: Rule) -> tuple[object, ...]:
    """Only the first of the rules with one identity can be served."""
    return rule.owner, rule.path, rule.exact, rule.within, rule.fallback


def _affects_host(rule: Rule) -> bool:
    settings = rule.settings
    is_guard = settings.client_auth is not None or settings.closes_host
    return rule.pattern or rule.for_alias or is_guard or settings.passthrough or bool(settings.aliases)
