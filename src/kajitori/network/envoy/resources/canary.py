"""Canary Ingresses, which get a share of another Ingress's requests, as in ingress-nginx.

The other Ingress has a rule for the same host and path. A header decides first, then a cookie, then the weight.
"""

import re
from typing import Any

from kajitori.network.envoy.resources.clusters import Upstream
from kajitori.network.envoy.resources.settings import Canary

Resource = dict[str, Any]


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
