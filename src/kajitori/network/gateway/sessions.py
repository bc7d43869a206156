"""The `sessionPersistence` of a rule, with the session affinity that Ingresses use.

Source: the reference of SessionPersistence (GEP-1619).
"""

import hashlib
import math
import re
from typing import Any

from kajitori.api.meta import Object
from kajitori.api.values.go_durations import duration_ns
from kajitori.network.envoy.resources.filters import SESSIONS
from kajitori.network.envoy.resources.scripts import instruct
from kajitori.network.envoy.resources.sessions import session_filter
from kajitori.network.envoy.resources.settings import SessionAffinity, cookie_attributes

Resource = dict[str, Any]

_FIELD = "spec.rules.sessionPersistence"
_TOKEN = re.compile(r"[A-Za-z0-9!#$&'*+.^_`|~-]+")
_RESERVED_HEADERS = re.compile(r"host|content-length|transfer-encoding|connection|upgrade|x-(envoy|kajitori)-.*", re.I)


def persist_sessions(route: Resource, rule: Object, rule_id: str, *, is_https: bool) -> list[str]:
    """Make an Envoy route keep each session with its pod. Returns a message for each setting that is ignored.

    `rule_id` identifies the rule, so that rules without a `sessionName` do not overwrite each other's sessions.
    """
    wanted, ignored = rule["sessionPersistence"], []
    is_header = wanted.get("type") == "Header"
    name = wanted.get("sessionName") or ""
    if name and (not _TOKEN.fullmatch(name) or (is_header and _RESERVED_HEADERS.fullmatch(name))):
        ignored.append(f"{_FIELD}.sessionName is ignored: {name!r} cannot be used as the name of a cookie or header")
        name = ""
    name = name or f"session-{hashlib.sha256(rule_id.encode()).hexdigest()[:12]}"
    lifetime_s = math.ceil(duration_ns(wanted.get("absoluteTimeout") or "0s") / 1e9)
    if is_header:
        affinity = SessionAffinity(header=name.lower())
        if lifetime_s:
            ignored.append(f"{_FIELD}.absoluteTimeout is ignored: only a session in a cookie can expire")
    else:
        affinity = SessionAffinity(name, _cookie_path(rule), lifetime_s, cookie_attributes("", secure=is_https))
        if lifetime_s and (wanted.get("cookieConfig") or {}).get("lifetimeType") != "Permanent":
            instruct(route, "response", session_cookie=name)
    route.setdefault("typed_per_filter_config", {})[SESSIONS] = session_filter(affinity)
    return ignored


def _cookie_path(rule: Object) -> str:
    """The path of the rule's matches if they all have the same literal one, and otherwise `/`."""
    paths = [match.get("path") or {} for match in rule.get("matches") or [{}]]
    values = {"/" if path.get("type") == "RegularExpression" else path.get("value", "/") for path in paths}
    path = values.pop() if len(values) == 1 else "/"
    return "/" if ";" in path else path.rstrip("/") or "/"
