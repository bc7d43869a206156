"""The settings that a canary Ingress inherits from its main Ingress.

In ingress-nginx, a canary is only another set of endpoints behind the main Ingress's location. It keeps nothing of its
own but the way in which its pods are chosen.
"""

from dataclasses import replace

from kajitori.network.envoy.resources.model import Lookup
from kajitori.network.envoy.resources.notices import ANNOTATION, Notice
from kajitori.network.envoy.resources.rules import Rule
from kajitori.network.ingress.readings import target_of

_INHERITED = {
    "protocol": "backend-protocol",
    "connect_timeout_s": "proxy-connect-timeout",
    "backend_tls": "proxy-ssl-*",
}
"""The settings of a cluster, with their annotations. Those of a route are the main Ingress's in any case."""


def with_inheriting_canary(rule: Rule, lookup: Lookup, notices: list[Notice]) -> Rule:
    """The rule, with a canary that connects to its pods as the rule does. Adds notices for what the canary loses."""
    canary = rule.canary
    if canary is None or canary.backend is None:
        return rule
    inherited = {name: getattr(rule.settings, name) for name in _INHERITED}
    lost = [
        _INHERITED[name]
        for name, value in inherited.items()
        if getattr(canary.settings, name) not in (value, "", 0, None)
    ]
    if not rule.settings.hash_by:
        # The route has one key for both backends, and the main one does not use it.
        rule = replace(rule, settings=replace(rule.settings, hash_by=canary.settings.hash_by))
    elif canary.settings.hash_by not in ("", rule.settings.hash_by):
        lost.append("the key in upstream-hash-by")
    for annotation in lost:
        said = f"{annotation} is ignored: a canary uses the setting of Ingress {rule.owner.name}"
        notices.append(Notice(canary.owner, ANNOTATION, said))
    canary = replace(canary, settings=replace(canary.settings, **inherited))
    return replace(rule, canary=replace(canary, target=target_of(canary, lookup.service, lookup.cluster_domain)))
