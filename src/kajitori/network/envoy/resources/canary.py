"""Canary Ingresses, which get a share of another Ingress's requests, as in ingress-nginx.

The other Ingress has a rule for the same host and path. A valid session decides first, then a header, then a cookie,
then the weight.
"""

import re
from typing import Any

from kajitori.network.envoy.resources.clusters import Upstream
from kajitori.network.envoy.resources.rules import Rule
from kajitori.network.envoy.resources.sessions import can_share_pods, with_session_peers
from kajitori.network.envoy.resources.settings import Canary

Resource = dict[str, Any]


def canary_clusters(rule: Rule) -> tuple[Upstream, Upstream] | None:
    """The clusters for the rule's own share and for its canary's; None unless both have a backend."""
    canary = rule.canary.settings.canary if rule.canary else None
    if rule.canary is None or canary is None or isinstance(rule.target, str) or isinstance(rule.canary.target, str):
        return None
    main, other = backends = rule.target, rule.canary.target
    if rule.settings.stickiness and canary.keeps_sessions:
        main, other = (with_session_peers(one, backends) for one in backends)
    # As in ingress-nginx, a canary without endpoints leaves its share to the main Ingress.
    return main, other.variant(fallback=rule.target) if can_share_pods(main, other) else other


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
