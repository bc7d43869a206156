"""Canary Ingresses, which get a share of another Ingress's requests, as in ingress-nginx.

The other Ingress has a rule for the same host and path. A valid session decides first, then a header, then a cookie,
then the weight.
"""

import re
from typing import Any, NamedTuple

from kajitori.network.envoy.resources.clusters import Upstream
from kajitori.network.envoy.resources.rules import Rule
from kajitori.network.envoy.resources.sessions import can_share_pods, with_session_peers
from kajitori.network.envoy.resources.settings import Canary

Resource = dict[str, Any]


class Split(NamedTuple):
    """How the requests of a rule are divided between two clusters."""

    main: Upstream
    other: Upstream
    """That of the canary."""
    canary: Canary


def canary_clusters(rule: Rule) -> Split | None:
    """Return the clusters for the rule's own share and for its canary's; None if all requests stay with the rule."""
    canary_rule = rule.canary
    if canary_rule is None or canary_rule.settings.canary is None:
        return None
    canary = canary_rule.settings.canary

    # In the place of a backend, a rule may have the reason why it has none.
    if not isinstance(rule.target, Upstream) or not isinstance(canary_rule.target, Upstream):
        return None
    main, other = backends = rule.target, canary_rule.target

    # A session stays with its pod, so each cluster must also know the pods of the other.
    if rule.settings.stickiness and canary.keeps_sessions:
        main = with_session_peers(main, backends)
        other = with_session_peers(other, backends)

    # As in ingress-nginx, a canary without endpoints leaves its share to the main Ingress.
    if can_share_pods(main, other):
        other = other.variant(fallback=rule.target)
    return Split(main, other, canary)


def conditions(canary: Canary) -> list[tuple[Resource, bool]]:
    """Conditions on a request's headers, in the order in which they count, and whether each one asks for the canary."""
    found = []
    if canary.header and canary.value:
        found.append(({"name": canary.header, "string_match": {"exact": canary.value}}, True))
    elif canary.header and canary.pattern:
        pattern = {"safe_regex": {"regex": f".*({canary.pattern}).*"}}
        found.append(({"name": canary.header, "string_match": pattern}, True))
    elif canary.header:
        for word, wanted in (("always", True), ("never", False)):
            found.append(({"name": canary.header, "string_match": {"exact": word}}, wanted))
    if canary.cookie:
        for word, wanted in (("always", True), ("never", False)):
            pattern = {"safe_regex": {"regex": rf"(.*;\s*)?{re.escape(canary.cookie)}={word}(\s*;.*)?"}}
            found.append(({"name": "cookie", "string_match": pattern}, wanted))
    return found


def shares(canary: Canary, main: Upstream, other: Upstream) -> Resource | None:
    """The clusters of an action by weight; None when all requests go to the main one."""
    weight = min(canary.weight, canary.total)
    if not weight:
        return None
    parts = ((main, canary.total - weight), (other, weight))
    return {"clusters": [{"name": target.name, "weight": part} for target, part in parts if part]}
