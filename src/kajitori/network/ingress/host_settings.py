"""Annotations that ingress-nginx applies to a whole host, whichever Ingress a path belongs to.

Here they reach the Ingresses of the same namespace, and those of others only as far as they cannot harm them: access
controls do if the host's oldest Ingress is in that namespace, and regular expressions only make paths ignore case.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace

from kajitori.network.envoy.resources.notices import Notice, closed_notice
from kajitori.network.envoy.resources.patterns import reason_against
from kajitori.network.envoy.resources.rules import ACME, Rule
from kajitori.network.envoy.resources.settings import ClientAuth, Settings

_STRICTNESS = ("optional_no_ca", "optional", "on")


def with_aliases(rules: Sequence[Rule]) -> Iterator[Rule]:
    """An alias has all rules of its host that are in the namespace which asks for it. The protected paths of other
    namespaces are closed there, so that they do not fall to a shorter path."""
    aliases: dict[str, dict[str, set[str]]] = {}
    for rule in rules:
        for alias in rule.settings.aliases if rule.host and not rule.settings.canary else ():
            aliases.setdefault(rule.host, {}).setdefault(alias, set()).add(rule.owner.namespace)
    for rule in rules:
        yield rule
        for alias, namespaces in aliases[rule.host].items() if rule.host in aliases and not rule.for_alias else ():
            if rule.owner.namespace in namespaces:
                yield replace(rule, host=alias, for_alias=True)
            elif rule.settings.guards:
                settings = rule.settings.close(f"{alias} is an alias of another namespace")
                yield replace(rule, host=alias, for_alias=True, settings=settings)


def with_host_settings(rules: Sequence[Rule], notices: list[Notice]) -> Sequence[Rule]:
    """`rules` must begin with those of the oldest Ingress."""
    special = {rule.host for rule in rules if _asks_for_patterns(rule) or _guards_host(rule)}
    if not special:
        return rules
    by_host: dict[str, list[Rule]] = defaultdict(list)
    for rule in rules:
        by_host[rule.host].append(rule)
    return [
        rule
        for host, own in by_host.items()
        for rule in (_with_patterns(_with_guards(own, notices)) if host in special else own)
    ]


def _asks_for_patterns(rule: Rule) -> bool:
    return rule.pattern and (rule.settings.use_regex or bool(rule.settings.rewrite_target))


def _guards_host(rule: Rule) -> bool:
    return rule.settings.client_auth is not None or rule.settings.closes_host


def _with_guards(rules: Sequence[Rule], notices: list[Notice]) -> list[Rule]:
    guards = [rule for rule in rules if _guards_host(rule)]
    if not guards:
        return list(rules)
    first_of = {rule.owner.namespace: rule for rule in reversed(guards)}
    first_of |= {rule.owner.namespace: rule for rule in guards if rule.settings.closes_host}
    of_owner = first_of.get(rules[0].owner.namespace)
    trust = next(
        (auth.fingerprint for rule in (of_owner, *guards) if rule and (auth := rule.settings.client_auth) and auth.ca),
        "",
    )
    found = []
    for rule in rules:
        settings = rule.settings
        if rule.written.startswith(ACME):  # a CA has no certificate for its challenges
            settings = replace(settings, client_auth=None)
        else:
            for guard in filter(None, (of_owner, first_of.get(rule.owner.namespace))):
                settings = settings if settings.closed else _guarded(settings, guard)
        if settings.client_auth and settings.client_auth.fingerprint != trust:
            reason = f"an older Ingress verifies the client certificates of {rule.host} with other settings"
            settings = replace(settings if settings.closed else settings.close(reason), client_auth=None)
        if settings.closed != rule.settings.closed:
            notices.append(closed_notice(rule.owner, settings.closed))
        found.append(replace(rule, settings=settings))
    return found


def _guarded(settings: Settings, guard: Rule) -> Settings:
    """The settings of a rule under the Ingress that guards its host."""
    required = guard.settings.client_auth
    if guard.settings.closes_host or required is None or not required.ca:
        return settings.close(f"the access control of another Ingress for the host {guard.host} cannot be enforced")
    if settings.client_auth and _is_laxer(settings.client_auth, required):
        return settings.close(f"an older Ingress has stricter settings for the client certificates of {guard.host}")
    return replace(settings, client_auth=settings.client_auth or required)


def _is_laxer(own: ClientAuth, required: ClientAuth) -> bool:
    other_subject = required.subject_pattern not in ("", own.subject_pattern)
    return other_subject or _STRICTNESS.index(own.mode) < _STRICTNESS.index(required.mode)


def _with_patterns(rules: Sequence[Rule]) -> Iterator[Rule]:
    namespaces = {rule.owner.namespace for rule in rules if _asks_for_patterns(rule)}
    for rule in rules:
        if not namespaces or rule.pattern or rule.fallback or (rule.written == "/" and not rule.exact):
            yield rule
        elif rule.owner.namespace not in namespaces or reason_against(rule.written, pattern=True):
            yield replace(rule, ignores_case=True)
        else:
            if not (rule.exact or rule.within or rule.written.endswith("/")):
                yield replace(rule, path=f"{rule.written}/", pattern=True)
            yield replace(rule, path=rule.written, pattern=True)
