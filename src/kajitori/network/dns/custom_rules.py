"""A cluster's custom DNS rules, as `custom_rules_sources` reads them and `chain` applies them."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from kajitori.network.dns.acl import Policy
from kajitori.network.dns.answers import Answer, Name, RdataType
from kajitori.network.dns.arguments import ROOT, Zones, within
from kajitori.network.dns.forwards import Forward
from kajitori.network.dns.hosts import Hosts
from kajitori.network.dns.query_log import LogRule
from kajitori.network.dns.rewrites import Rewrite
from kajitori.network.dns.templates import Template
from kajitori.network.dns.zone_files import ZoneFile


@dataclass(frozen=True, slots=True)
class CacheLimit:
    """The longest TTL of one class of responses. Those for names in `disabled` are not cached."""

    ttl_s: int = 30
    disabled: Zones = ()


@dataclass(frozen=True, slots=True)
class Caching:
    zones: Zones | None = None
    """The zones of the `cache` directive; None without one, and then only forwarded responses are limited."""
    success: CacheLimit = CacheLimit()
    denial: CacheLimit = CacheLimit()

    def limit_s(self, name: Name, *, is_success: bool) -> int | None:
        """The longest TTL of a response; None if it is not cached."""
        limit = self.success if is_success else self.denial
        return limit.ttl_s if within(name, self.zones or (ROOT,)) and not within(name, limit.disabled) else None


@dataclass(frozen=True, slots=True)
class ZoneRules:
    """The rules of a server block."""

    zone: Name = ROOT
    is_empty: bool = True
    is_closed: bool = False
    """The block has a restriction that is not implemented, so it serves only the cluster's names."""
    acl: tuple[Policy, ...] = ()
    minimal_any: bool = False
    caching: Caching = Caching()
    rewrites: tuple[Rewrite, ...] = ()
    templates: tuple[Template, ...] = ()
    hosts: tuple[Hosts, ...] = ()
    has_kubernetes: bool = False
    cluster_ttl_s: int | None = None
    cluster_fallthrough: Zones = ()
    files: tuple[ZoneFile, ...] = ()
    forwards: tuple[Forward, ...] = ()
    logs: tuple[LogRule, ...] = ()
    """Rules for the query log; the first one that covers a name decides."""

    def known(self, name: Name, kind: RdataType) -> Answer | None:
        """The response from `template` and `hosts`, which come before the cluster's names; None if they have none."""
        sources: tuple[Template | Hosts, ...] = (*self.templates, *self.hosts)
        for source in sources:
            if (found := source.answer(name, kind)) is not None:
                return found
        return None

    def filed(self, name: Name, kind: RdataType) -> Answer | None:
        """The response from zone files, which come after the cluster's names; None for names of other zones."""
        files = [file for file in self.files if name.is_subdomain(file.zone)]
        longest = max(files, key=lambda file: len(file.zone), default=None)
        return longest.answer(name, kind) if longest else None

    def forwards_of(self, name: Name) -> list[Forward]:
        """The rules that cover a name: the longest zone first, and within a zone in the order of the file."""
        return sorted((rule for rule in self.forwards if rule.covers(name)), key=lambda rule: -len(rule.zone))


@dataclass(frozen=True, slots=True)
class Problem:
    """A part of a ConfigMap that is ignored or, with `closes`, that makes queries fail."""

    source: str
    text: str
    closes: bool = False


@dataclass(frozen=True, slots=True)
class CustomRules:
    """Rules by zone; the root zone is always there."""

    zones: Mapping[Name, ZoneRules] = field(default_factory=lambda: {ROOT: ZoneRules()})
    problems: tuple[Problem, ...] = ()
    uses_host_resolvers: bool = True
    """Whether names of the root zone that no rule covers go to the host's resolvers; a whole Corefile has to say so."""

    @property
    def cluster_ttl_s(self) -> int | None:
        """How long clients may cache the cluster's names, if a rule sets it."""
        return next((rules.cluster_ttl_s for rules in self.zones.values() if rules.cluster_ttl_s is not None), None)

    @property
    def has_logs(self) -> bool:
        return any(rules.logs for rules in self.zones.values())

    @property
    def has_acl(self) -> bool:
        return any(rules.acl for rules in self.zones.values())

    def rules_of(self, name: Name) -> ZoneRules:
        """The rules of the longest zone that contains the name."""
        while name not in self.zones:
            name = name.parent()
        return self.zones[name]
