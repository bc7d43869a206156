"""Trusted proxies in front of Envoy, for the listeners of Ingresses and Gateways alike.

A connection from a proxy whose headers count gets a filter chain of its own. All other connections keep the chain that
they would have without any trusted proxy, so their headers cannot matter.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

from kajitori.network.envoy.resources.filters import (
    cidr_ranges,
    connection_gate,
    from_any,
    request_gate,
    with_mapped_ranges,
)
from kajitori.network.envoy.resources.forwarded import PROXY_HOST, PROXY_PORT
from kajitori.network.envoy.resources.listeners import (
    extension,
    http_settings,
    proxy_protocol_reader,
    with_http_settings,
)
from kajitori.network.envoy.resources.location import set_header
from kajitori.network.envoy.resources.model import EnvoyResources

Resource = dict[str, Any]

_HTTPS_PORT = 443
_EVERYBODY = ("0.0.0.0/0", "::/0")
_FORWARDED_HEADERS = ("x-forwarded-for", "x-forwarded-proto", "x-forwarded-host", "x-forwarded-port")
_EDGE_HEADERS = (
    "x-envoy-original-path",
    "x-envoy-external-address",
    "x-envoy-decorator-operation",
    "x-envoy-downstream-service-cluster",
    "x-envoy-downstream-service-node",
)
"""Envoy removes these only where it takes the peer for the client, and a proxy passes on those of its own clients."""
_IS_HTTPS = "request.headers['x-forwarded-proto'].matches('^(?i)(https|wss)')"
_FROM_HEADERS = [
    # Each has no value, and is skipped, if the request lacks the header that it reads.
    {"append": set_header("x-forwarded-proto", f"%CEL({_IS_HTTPS} ? 'https' : 'http')%")},
    {"append": set_header(PROXY_PORT, f"%CEL({_IS_HTTPS} ? '443' : '80')%")},
    {"append": set_header(PROXY_PORT, "%REQ(X-FORWARDED-PORT)%")},
    {"append": set_header(PROXY_HOST, "%REQ(X-FORWARDED-HOST)%")},
]
_ADDRESS = r"\s*(\d+(\.\d+){3}|[[:xdigit:]]*:[[:xdigit:]]*:[[:xdigit:]:.]*)\s*"
_NOT_ONLY_ADDRESSES = {
    "name": "x-forwarded-for",
    "string_match": {"safe_regex": {"regex": f"{_ADDRESS}(,{_ADDRESS})*"}},
    "invert_match": True,
}
"""A request without the header does not meet this condition."""
_PEER, _CLIENT, _IS_DIRECT = "kajitori.peer", "kajitori.client", "kajitori.is_direct"
_FILTER_STATE = "filters.network.set_filter_state.v3."


@dataclass(frozen=True, slots=True)
class TrustedProxies:
    """Address ranges in CIDR notation."""

    forwarded_headers: tuple[str, ...] = ()
    proxy_protocol: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class _Adapted:
    """A listener behind trusted proxies, with what it was made from."""

    original: Resource
    proxies: TrustedProxies
    result: Resource


class ProxiedListeners:
    """Adapts listeners to the trusted proxies.

    A listener has a filter chain for each certificate, and most changes touch only routes or endpoints. So the result
    for each listener is kept until that listener or the proxies change.
    """

    def __init__(self) -> None:
        self._by_name: dict[str, _Adapted] = {}

    def apply(self, resources: EnvoyResources, proxies: TrustedProxies) -> EnvoyResources:
        """Return the resources with adapted listeners. Listeners that are no longer among them are forgotten."""
        if proxies == TrustedProxies():
            self._by_name = {}
            return resources
        self._by_name = {listener["name"]: self._adapt(listener, proxies) for listener in resources.listeners}
        return replace(resources, listeners=[adapted.result for adapted in self._by_name.values()])

    def _adapt(self, listener: Resource, proxies: TrustedProxies) -> _Adapted:
        known = self._by_name.get(listener["name"])
        if known is not None and known.original == listener and known.proxies == proxies:
            return known
        return _Adapted(listener, proxies, _behind_proxies(listener, proxies))


def _behind_proxies(listener: Resource, proxies: TrustedProxies) -> Resource:
    """Only ports for HTTP and TLS change. On others the server may speak first, so Envoy cannot wait for a header."""
    default = listener.get("default_filter_chain")
    is_plain_http = default is not None and "filter_chains" not in listener and http_settings(default) is not None
    if not is_plain_http and "filter_chains" not in listener:
        return listener
    chains = [*listener.get("filter_chains", ())]
    for chain in (*listener.get("filter_chains", ()), *filter(None, [default])):
        chains += _variants(chain, proxies)
    if default and is_plain_http and proxies.proxy_protocol and _port_of(listener) != _HTTPS_PORT:
        chains += _after_tls_termination(default, proxies)
    found = {**listener, "filter_chains": chains}
    return _with_proxy_protocol(found, proxies) if proxies.proxy_protocol else found


def _port_of(listener: Resource) -> int:
    return int(listener["address"]["socket_address"]["port_value"])


def _variants(chain: Resource, proxies: TrustedProxies, *first: Resource) -> Iterator[Resource]:
    """The chain for proxies whose headers count. `first` are changes to the headers before those are read."""
    if proxies.forwarded_headers and http_settings(chain) is not None:
        trusting = _trusting(chain, proxies.forwarded_headers, [*first, *_FROM_HEADERS])
        yield _matching(trusting, "proxied", source_prefix_ranges=cidr_ranges(proxies.forwarded_headers))


def _after_tls_termination(chain: Resource, proxies: TrustedProxies) -> Iterator[Resource]:
    """A PROXY header with port 443 on a plain connection means that the client used HTTPS, as in ingress-nginx."""
    chain = _matching(chain, "terminated", destination_port=_HTTPS_PORT)
    https = {"append": set_header("x-forwarded-proto", "https") | {"append_action": "ADD_IF_ABSENT"}}
    forged = [{"remove": name} for name in (*_FORWARDED_HEADERS, "x-request-id")]
    yield _trusting(chain, _EVERYBODY, [*forged, https])
    yield from _variants(chain, proxies, https)


def _matching(chain: Resource, suffix: str, **conditions: Any) -> Resource:
    match = {**chain.get("filter_chain_match", {}), **conditions}
    return {**chain, "name": f"{chain.get('name', 'default')} ({suffix})", "filter_chain_match": match}


def _trusting(chain: Resource, cidrs: tuple[str, ...], header_changes: list[Resource]) -> Resource:
    """The client is the last address in X-Forwarded-For that is not in these ranges, and X-Forwarded-Proto counts."""
    kind = "http.original_ip_detection.xff.v3.XffConfig"
    detection = extension(
        "xff", kind, xff_trusted_cidrs={"cidrs": cidr_ranges(with_mapped_ranges(cidrs))}, skip_xff_append=True
    )
    changes = [*({"remove": name} for name in _EDGE_HEADERS), *header_changes]
    # If Envoy cannot parse an entry, it takes the proxy for the client, which could pass an allowlist.
    unparsed = request_gate("invalid-x-forwarded-for", [{"header": _NOT_ONLY_ADDRESSES}, from_any(cidrs)])
    filters = [unparsed, *(http_settings(chain) or {})["http_filters"]]
    return with_http_settings(
        chain, changes, use_remote_address=False, original_ip_detection_extensions=[detection], http_filters=filters
    )


def _with_proxy_protocol(listener: Resource, proxies: TrustedProxies) -> Resource:
    """Envoy reads a PROXY header from any peer. So each chain first closes a connection whose addresses were changed
    by a peer that is not trusted."""
    values = {
        _PEER: "%DOWNSTREAM_DIRECT_REMOTE_ADDRESS% %DOWNSTREAM_DIRECT_LOCAL_ADDRESS%",
        _CLIENT: "%DOWNSTREAM_REMOTE_ADDRESS% %DOWNSTREAM_LOCAL_ADDRESS%",
        _IS_DIRECT: f"%CEL(filter_state['{_PEER}'] == filter_state['{_CLIENT}'])%",
    }
    states = [
        {
            "object_key": key,
            "factory_key": "envoy.string",
            "format_string": {"text_format_source": {"inline_string": text}},
        }
        for key, text in values.items()
    ]
    is_direct = {"filter_state": {"key": _IS_DIRECT, "string_match": {"exact": "true"}}}
    is_trusted = from_any(proxies.proxy_protocol, "direct_remote_ip")
    guards = [
        extension("peer", f"{_FILTER_STATE}Config", on_new_connection=states),
        connection_gate("proxy_protocol", [{"or_ids": {"ids": [is_direct, is_trusted]}}]),
    ]

    def guarded(chain: Resource) -> Resource:
        return {**chain, "filters": [*guards, *chain["filters"]]}

    reader = proxy_protocol_reader(allow_requests_without_proxy_protocol=True)
    found = {
        **listener,
        "listener_filters": [reader, *listener.get("listener_filters", ())],
        "filter_chains": [guarded(chain) for chain in listener["filter_chains"]],
    }
    if default := listener.get("default_filter_chain"):
        found["default_filter_chain"] = guarded(default)
    return found
