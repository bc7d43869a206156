"""Caches the parsed form of each Ingress until it or an object that it references changes, with an index by host."""

import logging
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from kajitori.api.meta import Object, ObjectKey, key_of
from kajitori.api.objects.ingresses import class_of
from kajitori.network.envoy.resources.clusters import ServiceAt, Upstream, find_upstream, why_unreachable
from kajitori.network.envoy.resources.listeners import ListenConfig
from kajitori.network.envoy.resources.model import Lookup
from kajitori.network.envoy.resources.notices import ANNOTATION, CLOSED, REJECTED, Notice, closed_notice
from kajitori.network.envoy.resources.rules import Reading, Rule
from kajitori.network.envoy.resources.table import changed_keys, merged
from kajitori.network.ingress.annotations import traefik
from kajitori.network.ingress.claims import Claims
from kajitori.network.ingress.ingress_rules import age_of, read_ingress, read_unserved
from kajitori.network.ingress.needs import Needs
from kajitori.network.ingress.references import References

logger = logging.getLogger(__name__)

FAULT = "internal error in Kajitori; see the node agent's log"


@dataclass(frozen=True, slots=True)
class Known:
    """One Ingress. The default values stand for one that does not exist."""

    ingress: Object = field(default_factory=dict)
    is_rejected: bool = False
    reading: Reading = field(default_factory=Reading)
    needs: Needs = field(default_factory=Needs)
    by_host: dict[str, list[Rule]] = field(default_factory=dict)
    aliases: Collection[tuple[str, str]] = ()
    """Pairs of a host and an alias of it."""

    @property
    def rank(self) -> tuple[bool, tuple[str, ObjectKey]]:
        """The lowest wins a conflict."""
        return self.is_rejected, age_of(self.ingress)


_ABSENT = Known()


class Readings:
    def __init__(self) -> None:
        self.known: dict[ObjectKey, Known] = {}
        self._ingresses: Mapping[ObjectKey, Object] = {}
        self._rejected: frozenset[ObjectKey] = frozenset()
        self._hosts = Claims[str, ObjectKey]()
        self._aliases = Claims[str, tuple[ObjectKey, str]]()
        self._aliased = Claims[str, tuple[ObjectKey, str]]()

    def update(
        self,
        ingresses: Mapping[ObjectKey, Object],
        rejected: Iterable[ObjectKey],
        stale: Iterable[ObjectKey],
        lookup: Lookup,
        listen: ListenConfig,
    ) -> dict[ObjectKey, tuple[Known, Known]]:
        """Read the Ingresses that are new, changed or `stale`. Returns what was known of each before, and is now."""
        rejected = frozenset(rejected)
        # Objects of the cache are replaced when they change, never altered.
        due = {*changed_keys(self._ingresses, ingresses), *(rejected ^ self._rejected), *stale}
        self._ingresses, self._rejected = merged(ingresses, {}), rejected
        changes = {}
        for key in sorted(due):
            before, after = self.known.pop(key, _ABSENT), _ABSENT
            if ingress := ingresses.get(key):
                after = self.known[key] = _unserved(ingress) if key in rejected else _read(ingress, lookup, listen)
            self._index(key, before, after)
            changes[key] = before, after
        return changes

    def _index(self, key: ObjectKey, before: Known, after: Known) -> None:
        self._hosts.replace(key, before.by_host, after.by_host)
        for host, alias in before.aliases:
            self._aliases.replace((key, alias), [host], ())
            self._aliased.replace((key, host), [alias], ())
        for host, alias in after.aliases:
            self._aliases.replace((key, alias), (), [host])
            self._aliased.replace((key, host), (), [alias])

    def hosts_of(self, known: Known) -> set[str]:
        """The hosts whose routes depend on an Ingress."""
        return {*known.by_host, *(alias for _, alias in (*known.aliases, *self._aliases.of(known.by_host)))}

    def with_rules_for(self, host: str) -> Collection[ObjectKey]:
        return self._hosts.owners.get(host, ())

    def for_host(self, host: str) -> Sequence[tuple[Known, Sequence[Rule]]]:
        """The Ingresses by rank, each with its rules for this host and for those of which it is an alias."""
        hosts = {host, *(source for _, source in self._aliased.of([host]))}
        found = sorted((self.known[key] for key in self._hosts.of(hosts)), key=lambda known: known.rank)
        if len(hosts) == 1:
            return [(known, known.by_host[host]) for known in found]
        return [(known, [rule for rule in known.reading.rules if rule.host in hosts]) for known in found]


def _read(ingress: Object, lookup: Lookup, listen: ListenConfig) -> Known:
    owner = key_of(ingress)
    references = References(owner.namespace, lookup, listen)
    reading = alone(lambda found: _with_targets(found, references), ingress, _unreadable)
    notices, asked = list(reading.notices), references.auth_service
    if asked and (why := why_unreachable(asked, lookup.slices(asked.key))):
        notices.append(Notice(owner, CLOSED, f"requests get 500: the auth-url's host {why}"))
    needs = Needs(
        services=tuple(references.services),
        secrets=tuple(references.secrets),
        config_maps=tuple(references.config_maps),
        upstreams=(asked,) if asked else (),
        notices=tuple(notices),
    )
    return _known(ingress, reading, needs, is_rejected=False)


def _unserved(ingress: Object) -> Known:
    return _known(ingress, read_unserved(ingress, "Envoy rejects it"), Needs(), is_rejected=True)


def _known(ingress: Object, reading: Reading, needs: Needs, *, is_rejected: bool) -> Known:
    by_host: dict[str, list[Rule]] = {}
    for rule in reading.rules:
        by_host.setdefault(rule.host, []).append(rule)
    aliases = tuple({(rule.host, alias) for rule in reading.rules for alias in rule.settings.aliases})
    return Known(ingress, is_rejected, reading, needs, by_host, aliases)


def _unreadable(ingress: Object) -> Reading:
    notice = Notice(key_of(ingress), REJECTED, f"it is not served: {FAULT}")
    closed = alone(lambda found: read_unserved(found, FAULT), ingress, lambda _: Reading())
    return replace(closed, notices=(notice,))


def _with_targets(ingress: Object, references: References) -> Reading:
    """Read the Ingress and find the Service behind each rule, which may have settings of its own."""
    reading, service_at = read_ingress(ingress, references.complete), references.service
    notices, domain = dict.fromkeys(reading.notices), references.cluster_domain
    for_traefik = traefik.is_for_traefik(ingress, class_of(ingress))

    def settled(rule: Rule) -> Rule:
        if rule.backend is None:
            return rule
        service = service_at(ObjectKey(rule.backend.namespace, rule.backend.service))
        settings, problems = traefik.with_service(rule.settings, service)
        notices.update(dict.fromkeys(Notice(rule.owner, ANNOTATION, problem) for problem in problems))
        if settings.closed != rule.settings.closed:
            notices[closed_notice(rule.owner, settings.closed)] = None
        if for_traefik and not settings.protocol:
            settings = replace(settings, protocol=traefik.implied_protocol(service, rule.backend.port))
        rule = replace(rule, settings=settings)
        target = alone(lambda found: target_of(found, service_at, domain), rule, lambda _: f"Service: {FAULT}")
        return replace(rule, target=target)

    rules, default = tuple(map(settled, reading.rules)), settled(reading.default) if reading.default else None
    return replace(reading, rules=rules, default=default, notices=tuple(notices))


def alone[T](compute: Callable[[Any], T], subject: Any, instead: Callable[[Any], T]) -> T:
    """An internal error affects only the object that causes it."""
    try:
        return compute(subject)
    except Exception:
        logger.exception("failed to compile an Ingress rule")
        return instead(subject)


def target_of(rule: Rule, service_at: ServiceAt, domain: str) -> Upstream | str:
    assert rule.backend is not None
    return find_upstream(rule.backend, service_at, rule.settings, domain)
