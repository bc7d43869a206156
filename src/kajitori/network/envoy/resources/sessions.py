"""Session affinity, for Ingresses and Gateways alike.

A session's cookie or header names a pod. Envoy chooses the cluster before it reads the session, so each cluster of a
rule with several backends also has the pods of the others. A valid session therefore decides before any weight.
"""

from collections.abc import Iterable
from typing import Any

from kajitori.network.envoy.resources.clusters import Upstream
from kajitori.network.envoy.resources.settings import SessionAffinity

Resource = dict[str, Any]

_EXTENSIONS = "type.googleapis.com/envoy.extensions."


def session_filter(affinity: SessionAffinity) -> Resource:
    """The configuration of Envoy's filter for one route."""
    kind = f"{_EXTENSIONS}filters.http.stateful_session.v3.StatefulSessionPerRoute"
    return {"@type": kind, "stateful_session": {"session_state": _session_state(affinity)}}


def _session_state(affinity: SessionAffinity) -> Resource:
    if affinity.header:
        kind = f"{_EXTENSIONS}http.stateful_session.header.v3.HeaderBasedSessionState"
        return {"name": "envoy.http.stateful_session.header", "typed_config": {"@type": kind, "name": affinity.header}}
    cookie: Resource = {"name": affinity.cookie, "path": affinity.path or "/", "ttl": f"{affinity.lifetime_s}s"}
    if affinity.attributes:
        cookie["attributes"] = [{"name": name, "value": value} for name, value in affinity.attributes]
    kind = f"{_EXTENSIONS}http.stateful_session.cookie.v3.CookieBasedSessionState"
    return {"name": "envoy.http.stateful_session.cookie", "typed_config": {"@type": kind, "cookie": cookie}}


def can_share_pods(one: Upstream, other: Upstream) -> bool:
    """Whether the connections of one cluster fit the pods of the other."""
    return (one.protocol, one.tls, one.tls_policy) == (other.protocol, other.tls, other.tls_policy)


def with_session_peers(upstream: Upstream, backends: Iterable[Upstream]) -> Upstream:
    """The cluster for one of a rule's `backends`, which also serves the sessions of the others."""
    peers = tuple(one for one in backends if one != upstream and can_share_pods(upstream, one))
    return upstream.variant(session_peers=peers) if peers else upstream
