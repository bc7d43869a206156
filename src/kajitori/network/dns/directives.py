"""Reads the directives of a server block into rules, as the table in `plugins` classifies them.

Each directive is read by itself. An invalid one is ignored, unless that would lift a restriction or send queries to
other resolvers than the user chose: then it fails closed.
"""

import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from functools import partial

from kajitori.configuration.support import Support
from kajitori.network.dns.acl import Action, Policy, read_acl
from kajitori.network.dns.arguments import ROOT, Line, Zones, read_name, read_number, read_zones, within
from kajitori.network.dns.corefile import Directive
from kajitori.network.dns.custom_rules import CacheLimit, Caching, ZoneRules
from kajitori.network.dns.forwards import Forward, read_forward
from kajitori.network.dns.hosts import read_hosts
from kajitori.network.dns.plugins import PLUGINS
from kajitori.network.dns.query_log import CLASSES, SHORTCUTS, LogRule
from kajitori.network.dns.reverse import is_reverse
from kajitori.network.dns.rewrites import read_rewrite, rewrite_words
from kajitori.network.dns.templates import read_template
from kajitori.network.dns.zone_files import read_file

Report = Callable[[str, bool], None]
"""Takes a message, and whether it is about failing closed."""

_ENCRYPTED = re.compile(r"\b(tls|https|grpc|quic)://", re.IGNORECASE)
_GUARDS = "|".join(("acl", *(name for name, entry in PLUGINS.items() if entry.support is Support.REJECTED)))
_GUARD_LINE = re.compile(rf"^[ \t]*({_GUARDS})\b", re.MULTILINE)
_CLUSTER_TTL_MAX_S = 3600


def restricts(text: str) -> bool:
    """Whether a text that cannot be parsed seems to ask for encryption or access control."""
    code = re.sub(r"#.*", "", text)
    return bool(_ENCRYPTED.search(code) or _GUARD_LINE.search(code))


def with_directives(
    rules: ZoneRules,
    directives: Iterable[Directive],
    files: Mapping[str, str],
    report: Report,
    block_zones: Zones,
    domain: str,
) -> ZoneRules:
    """The rules with these directives added."""
    for directive in directives:
        name, *words = directive.words
        place = f"line {directive.line}: {name}"
        line = Line(
            words=words,
            children=directive.children,
            zone=rules.zone,
            files=files,
            warn=partial(_warn, report, place),
            block_zones=block_zones,
            cluster_domain=domain,
        )
        plugin = "forward" if name == "proxy" else name
        rules = _with_directive(replace(rules, is_empty=False), plugin, line, report, place)
    return rules


def _warn(report: Report, place: str, text: str) -> None:
    report(f"{place}: {text}", False)


def _with_directive(rules: ZoneRules, plugin: str, line: Line, report: Report, place: str) -> ZoneRules:
    """The rules with one directive added. An invalid one is reported, and is either ignored or fails closed."""
    try:
        _require(plugin, "unknown plugin")
        line = _without_ignored_options(plugin, line)
        return _READERS[plugin](rules, line) if plugin in _READERS else rules
    except ValueError as error:
        reason = str(error)
    except IndexError:
        reason = "an argument is missing"
    closed = _closed(plugin, rules, line)
    if closed is None:
        report(f"{place} is ignored: {reason}", False)
        return rules
    closed_rules, effect = closed
    report(f"{place} is rejected: {reason}; {effect}", True)
    return closed_rules


def _require(name: str, if_unknown: str) -> None:
    entry = PLUGINS.get(name)
    if entry is None or entry.support is not Support.IMPLEMENTED:
        raise ValueError(entry.note if entry else if_unknown)


def _without_ignored_options(plugin: str, line: Line) -> Line:
    if plugin == "rewrite":
        field = rewrite_words(line)[1][0]
        _require(f"rewrite {field}", f"unknown field {field}")
    if plugin in ("rewrite", "hosts"):  # their blocks hold data
        return line
    kept = []
    for child in line.children:
        entry = PLUGINS.get(f"{plugin} {child.words[0].lower() if plugin == 'acl' else child.words[0]}")
        if entry is None:
            raise ValueError(f"unknown option {child.words[0]}")
        if entry.support is Support.IMPLEMENTED:
            kept.append(child)
        else:
            line.warn(f"{child.words[0]} is ignored: {entry.note}")
    return replace(line, children=kept)


def _closed(plugin: str, rules: ZoneRules, line: Line) -> tuple[ZoneRules, str] | None:
    """The rules after a directive has failed closed, and the effect; None if it is safe to ignore the directive."""
    entry = PLUGINS.get(plugin)
    if plugin == "acl":
        zones = _zones_or_block(line, line.words)
        return replace(rules, acl=(*rules.acl, Policy(zones, Action.BLOCK))), f"queries for {_list(zones)} get REFUSED"
    if plugin in ("forward", "grpc") or (entry is None and any(map(_ENCRYPTED.match, line.words))):
        zones = _zones_or_block(line, line.words[:1] if entry and len(line.words) > 1 else [])
        closed = tuple(Forward(zone, is_closed=True) for zone in zones)
        return replace(rules, forwards=(*closed, *rules.forwards)), f"forwarded queries for {_list(zones)} get SERVFAIL"
    if entry is not None and entry.support is Support.REJECTED:
        return replace(rules, is_closed=True), f"names in {rules.zone} get SERVFAIL, except those of the cluster"
    return None


def _zones_or_block(line: Line, words: list[str]) -> Zones:
    try:
        # An address in the place of a zone means that the zone was left out.
        return (line.zone,) if any(re.search(r"://|^[\d.:]*\d$", word) for word in words) else line.zones(words)
    except ValueError:
        return (line.zone,)


def _list(zones: Zones) -> str:
    return ", ".join("all names" if zone == ROOT else str(zone) for zone in zones)


def _forward(rules: ZoneRules, line: Line) -> ZoneRules:
    if _ENCRYPTED.match(line.words[0]):
        raise ValueError("the zone is missing: write `forward . SERVERS...`")
    added = read_forward(line)
    if any(rule.zone == added[0].zone and not (rule.exceptions or rule.next_rcodes) for rule in rules.forwards):
        if added[0].options.tls_names:
            raise ValueError("an earlier `forward` for the same zone would take its queries; remove one of them")
        line.warn("it is never used, because an earlier `forward` has the same zone")
    return replace(rules, forwards=(*rules.forwards, *added))


def _cache(rules: ZoneRules, line: Line) -> ZoneRules:
    """cache [SECONDS] [ZONES...] { success|denial CAPACITY [SECONDS] | disable success|denial [ZONES...] }"""
    words = list(line.words)
    ttl_s = read_number(words.pop(0)) if words and words[0].isdecimal() else None
    limits = {"success": CacheLimit(3600), "denial": CacheLimit(1800)}
    if ttl_s is not None:
        limits = dict.fromkeys(limits, CacheLimit(ttl_s))
    for option, *rest in (child.words for child in line.children):
        if option == "disable":
            if rest[0] not in limits:
                raise ValueError("`disable` takes success or denial")
            limits[rest[0]] = replace(limits[rest[0]], disabled=read_zones(rest[1:]) or (ROOT,))
        elif len(rest) > 1:
            limits[option] = replace(limits[option], ttl_s=read_number(rest[1]))
            if len(rest) > 2:
                line.warn(f"the minimum TTL of {option} is ignored")
    return replace(rules, caching=Caching(line.zones(words), limits["success"], limits["denial"]))


def _kubernetes(rules: ZoneRules, line: Line) -> ZoneRules:
    """kubernetes [ZONES...] { ttl SECONDS | pods MODE | fallthrough [ZONES...] }"""
    domain = line.cluster_domain
    for zone in line.zones(line.words):
        if not is_reverse(zone) and not within(read_name(domain), [zone]):
            line.warn(f"the zone {zone} is ignored: the cluster domain is {domain}; use `rewrite name suffix`")
    for option, *rest in (child.words for child in line.children):
        if option == "ttl":
            if (ttl_s := read_number(rest[0])) > _CLUSTER_TTL_MAX_S:
                raise ValueError(f"ttl must be at most {_CLUSTER_TTL_MAX_S}")
            rules = replace(rules, cluster_ttl_s=ttl_s)
        elif option == "pods" and rest[0] != "insecure":
            line.warn(f"pods {rest[0]} is ignored: pod names resolve as with `pods insecure`")
    return replace(rules, has_kubernetes=True, cluster_fallthrough=line.fallthrough())


def _log(rules: ZoneRules, line: Line) -> ZoneRules:
    """log [NAMES...] [FORMAT] { class CLASSES... }"""
    words = list(line.words)
    form = words.pop() if words and "{" in words[-1] else "{common}"
    classes = frozenset(word for child in line.children for word in child.words[1:]) or frozenset({"all"})
    if not classes <= set(CLASSES):
        raise ValueError(f"`class` takes some of {', '.join(CLASSES)}")
    for shortcut, whole in SHORTCUTS.items():
        form = form.replace(shortcut, whole)
    found = tuple(LogRule(read_name(word), form, classes) for word in words or ["."])
    return replace(rules, logs=(*rules.logs, *found))


def _prometheus(rules: ZoneRules, line: Line) -> ZoneRules:
    if line.words and not line.words[0].endswith(":9153"):
        raise ValueError("metrics are always served at port 9153")
    return rules


def _loadbalance(rules: ZoneRules, line: Line) -> ZoneRules:
    if line.words not in ([], ["round_robin"]):
        raise ValueError("only round_robin is supported")
    return rules


_READERS: Mapping[str, Callable[[ZoneRules, Line], ZoneRules]] = {
    "acl": lambda rules, line: replace(rules, acl=(*rules.acl, *read_acl(line))),
    "any": lambda rules, _: replace(rules, minimal_any=True),
    "cache": _cache,
    "file": lambda rules, line: replace(rules, files=(*rules.files, *read_file(line))),
    "forward": _forward,
    "hosts": lambda rules, line: replace(rules, hosts=(*rules.hosts, read_hosts(line))),
    "kubernetes": _kubernetes,
    "loadbalance": _loadbalance,
    "log": _log,
    "prometheus": _prometheus,
    "rewrite": lambda rules, line: replace(rules, rewrites=(*rules.rewrites, read_rewrite(line))),
    "template": lambda rules, line: replace(rules, templates=(*rules.templates, read_template(line))),
}
"""Implemented plugins without a reader are always on."""
