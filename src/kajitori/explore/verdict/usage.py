"""Which permissions an operator has, uses and lacks."""

from collections import defaultdict
from dataclasses import dataclass, field

from kajitori.apiserver.authz.rules import Rule
from kajitori.apiserver.requests.info import RequestInfo, attributes_of
from kajitori.apiserver.requests.interfaces import ANONYMOUS
from kajitori.apiserver.requests.query import Query


@dataclass(frozen=True, slots=True)
class Permission:
    role: str
    namespace: str
    """Empty for the whole cluster."""
    rule: Rule
    """With one verb and one resource or path."""

    def allows(self, info: RequestInfo) -> bool:
        return self.namespace in ("", info.namespace) and self.rule.allows(attributes_of(ANONYMOUS, info, Query()))


@dataclass(slots=True)
class Usage:
    """The use of permissions in one run or in several."""

    granted: set[Permission] = field(default_factory=set)
    used: set[Permission] = field(default_factory=set)
    denied: set[str] = field(default_factory=set)

    def add(self, other: Usage) -> None:
        self.granted |= other.granted
        self.used |= other.used
        self.denied |= other.denied

    def describe_denied(self) -> list[str]:
        return [f"DENIED {request}" for request in sorted(self.denied)]

    def describe_unused(self) -> list[str]:
        verbs = defaultdict[str, set[str]](set)
        for permission in self.granted - self.used:
            rule = permission.rule
            target = min(rule.paths) if rule.paths else qualify_resource(min(rule.resources), min(rule.groups))
            verbs[" ".join((f"{permission.role}:", target, *rule.names))] |= rule.verbs
        return [f"UNUSED {target}: {', '.join(sorted(verbs[target]))}" for target in sorted(verbs)]


def qualify_resource(resource: str, group: str) -> str:
    plural, _, subresource = resource.partition("/")
    return plural + (f".{group}" if group else "") + (f"/{subresource}" if subresource else "")
