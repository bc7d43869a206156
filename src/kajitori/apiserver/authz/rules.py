"""RBAC's policy rules: whether a rule allows a request, and whether a set of rules covers another rule.

Semantics: the RBAC reference of the Kubernetes documentation ("Referring to resources", "Privilege escalation").
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import lru_cache

from kajitori.api.meta import Object
from kajitori.apiserver.requests.interfaces import Attributes

ALL = "*"
_COMPARISONS_MAX = 3_000_000
"""About a second of work. A rule stands for the product of its lists, so a small role can mean billions."""
_COMPARISONS_PER_ATOM = 40
"""The cost of building and reporting one permission."""
_LISTS = ("verbs", "apiGroups", "resources", "resourceNames", "nonResourceURLs")


@lru_cache(maxsize=512)
def _set_of(words: tuple[str, ...]) -> frozenset[str]:
    """Rules repeat their lists, and even an empty set takes 216 bytes."""
    return frozenset(words)


@dataclass(frozen=True, slots=True)
class Rule:
    verbs: frozenset[str]
    groups: frozenset[str] = frozenset()
    resources: frozenset[str] = frozenset()
    names: frozenset[str] = frozenset()
    paths: frozenset[str] = frozenset()

    @staticmethod
    def of(document: Object) -> Rule:
        return Rule(*(_set_of(tuple(document.get(name) or ())) for name in _LISTS))

    def allows(self, asked: Attributes) -> bool:
        return self.allows_some_name(asked) and (not self.names or not asked.is_resource or asked.name in self.names)

    def allows_some_name(self, asked: Attributes) -> bool:
        """Whether the rule allows the request if its `names` are disregarded."""
        if ALL not in self.verbs and asked.verb not in self.verbs:
            return False
        if not asked.is_resource:
            return any(path_matches(pattern, asked.path) for pattern in self.paths)
        if ALL not in self.groups and asked.group not in self.groups:
            return False
        return _covers_resource(self.resources, asked.resource, asked.subresource)


def _covers_resource(resources: frozenset[str], resource: str, subresource: str) -> bool:
    if ALL in resources:
        return True
    if not subresource:
        return resource in resources
    return f"{resource}/{subresource}" in resources or f"*/{subresource}" in resources


def path_matches(pattern: str, path: str) -> bool:
    """Whether a path matches: `*` is every path, `/healthz/*` every path below."""
    if pattern in (path, ALL):
        return True
    return pattern.endswith(ALL) and path.startswith(pattern[:-1].rstrip(ALL))


def rules_of(role: Object) -> tuple[Rule, ...]:
    return tuple(Rule.of(rule) for rule in role.get("rules") or ())


class TooManyPermissions(Exception):
    """Comparing the rules would take too long."""


def uncovered(owned: Iterable[Rule], wanted: Iterable[Rule]) -> list[Rule]:
    """The parts of `wanted` that `owned` does not cover. Each has a single verb, group, resource and name.

    Raises TooManyPermissions.
    """
    have = set(owned)
    missing: list[Rule] = []
    comparisons = 0
    for rule in wanted:
        if rule in have:
            continue
        related = [each for each in have if rule.paths or ALL in each.groups or not each.groups.isdisjoint(rule.groups)]
        targets = len(rule.groups) * max(len(rule.resources), 1) * max(len(rule.names), 1) + len(rule.paths)
        per_atom = _COMPARISONS_PER_ATOM + sum(len(each.paths) or 1 for each in related)
        comparisons += len(have) + len(rule.verbs) * targets * per_atom
        if comparisons > _COMPARISONS_MAX:
            raise TooManyPermissions
        missing += [atom for atom in _atoms(rule) if not any(_covers(each, atom) for each in related)]
    return missing


def _atoms(rule: Rule) -> Iterator[Rule]:
    for verb in sorted(rule.verbs):
        verbs = frozenset((verb,))
        for path in sorted(rule.paths):
            yield Rule(verbs, paths=frozenset((path,)))
        for group in sorted(rule.groups):
            for resource in sorted(rule.resources):
                for name in sorted(rule.names) or [""]:
                    names = frozenset((name,)) if name else frozenset()
                    yield Rule(verbs, frozenset((group,)), frozenset((resource,)), names)


def _covers(owner: Rule, atom: Rule) -> bool:
    if ALL not in owner.verbs and not atom.verbs <= owner.verbs:
        return False
    if atom.paths:
        (path,) = atom.paths
        return any(path_matches(pattern, path) for pattern in owner.paths)
    if ALL not in owner.groups and not atom.groups <= owner.groups:
        return False
    if owner.names and not (atom.names and atom.names <= owner.names):
        return False
    (wanted,) = atom.resources
    resource, _, subresource = wanted.partition("/")
    return wanted in owner.resources or _covers_resource(owner.resources, resource, subresource)


def compact(rules: Iterable[Rule]) -> list[Rule]:
    """Joins rules that differ only in their verbs, for messages and reviews. The order is kept."""
    joined: dict[tuple[frozenset[str], ...], set[str]] = {}
    for rule in rules:
        joined.setdefault((rule.groups, rule.resources, rule.names, rule.paths), set()).update(rule.verbs)
    return [Rule(frozenset(verbs), *key) for key, verbs in joined.items()]


def describe(rule: Rule) -> str:
    """A rule in the form of the message about a rejected escalation."""
    shown = (
        ("APIGroups", rule.groups),
        ("Resources", rule.resources),
        ("NonResourceURLs", rule.paths),
        ("ResourceNames", rule.names),
        ("Verbs", rule.verbs),
    )
    parts = [f"{field}:{_go_list(values)}" for field, values in shown if values]
    return "{" + ", ".join(parts) + "}"


def _go_list(values: frozenset[str]) -> str:
    return "[" + " ".join(f'"{value}"' for value in sorted(values)) + "]"
