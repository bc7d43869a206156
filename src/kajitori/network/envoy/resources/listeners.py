"""The two ports as Envoy listeners (envoy.config.listener.v3.Listener): plain HTTP, and TLS chosen by server name."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from kajitori.network.envoy.resources.access_log import access_log
from kajitori.network.envoy.resources.clusters import BUFFER_BYTES, FROM_AGENT, HEADERS_MAX
from kajitori.network.envoy.resources.filters import SCOPE, connection_filters, filter_chain, part_filters
from kajitori.network.envoy.resources.forwarded import PROXY_HOST, PROXY_PORT
from kajitori.network.envoy.resources.location import set_header
from kajitori.network.envoy.resources.misdirected import SHARED_TLS
from kajitori.network.envoy.resources.request_metrics import request_counter
from kajitori.network.envoy.resources.routes import ROUTES, UPGRADE
from kajitori.network.envoy.resources.rules import PassthroughHost
from kajitori.network.envoy.resources.settings import ClientAuth

Resource = dict[str, Any]

HTTP, HTTPS = "http", "https"
"""The names of the two listeners."""
FALLBACK_CERTIFICATE = "fallback"
STAT_PREFIX, TLS_STAT_PREFIX = "ingress_http", "ingress_https"
MORE_PREFIX = "gateway"
"""The prefix of Envoy's metrics for listeners with route configurations of their own."""
_EXTENSIONS = "type.googleapis.com/envoy.extensions."
_HTTP_MANAGER = "envoy.filters.network.http_connection_manager"
_STREAM_IDLE_TIMEOUT = "3600s"
_CONNECTION_IDLE_TIMEOUT = "600s"
_HEADERS_TIMEOUT = "15s"
_DATAGRAM_BYTES_MAX = 65_507
_HTTP2_LIMITS = {
    "max_concurrent_streams": 100,
    "initial_stream_window_size": 1 << 16,
    "initial_connection_window_size": 1 << 20,
}
_TRUST = "x-kajitori-trust"
"""Reports to `lua/location.lua` against which CA the connection's client certificate was verified."""
_OFFERS_OF_TLS = {"prefix": "TLS/", "ignore_case": True}
"""Some clients offer this upgrade with ordinary requests (RFC 2817)."""
_SCOPED_ROUTES = {
    "name": ROUTES,
    "scope_key_builder": {"fragments": [{"header_value_extractor": {"name": SCOPE, "index": 0}}]},
    "rds_config_source": FROM_AGENT,
    "scoped_rds": {"scoped_rds_config_source": FROM_AGENT},
}
_UNAVAILABLE = "503: no pod of the backend Service responds (%RESPONSE_CODE_DETAILS%)\n"


@dataclass(frozen=True, slots=True)
class ListenConfig:
    addresses: tuple[str, ...] = ("0.0.0.0",)  # noqa: S104
    """One for each address family."""
    http_port: int = 80
    https_port: int = 443


@dataclass(frozen=True, slots=True)
class ServerCertificate:
    """The name of a certificate and its hosts, with wildcards as in an Ingress."""

    name: str
    hosts: tuple[str, ...]
    client: ClientAuth | None = None


def listeners(
    config: ListenConfig,
    certificates: Sequence[ServerCertificate],
    passed: Sequence[PassthroughHost] = (),
    default: str = FALLBACK_CERTIFICATE,
) -> list[Resource]:
    """`default` names the certificate for all other hosts."""
    plain = {"filters": [http_manager(STAT_PREFIX, ROUTES)]}
    secure = [_tls_chain(certificate) for certificate in certificates]
    secure += [_passing_chain(host) for host in sorted(passed, key=lambda host: host.host)]
    return [
        listener(HTTP, config.addresses, config.http_port, {"default_filter_chain": plain}),
        listener(
            HTTPS,
            config.addresses,
            config.https_port,
            {
                "listener_filters": [extension("tls_inspector", "filters.listener.tls_inspector.v3.TlsInspector")],
                "filter_chains": secure,
                "default_filter_chain": _tls_chain(ServerCertificate(default, ())),
            },
        ),
    ]


def listener(name: str, addresses: Iterable[str], port: int, rest: Resource, protocol: str = "TCP") -> Resource:
    first, *others = (
        {"address": {"socket_address": {"protocol": protocol, "address": address, "port_value": port}}}
        for address in addresses
    )
    return {
        "@type": "type.googleapis.com/envoy.config.listener.v3.Listener",
        "name": name,
        **first,
        **({"additional_addresses": others} if others else {}),
        "per_connection_buffer_limit_bytes": BUFFER_BYTES,
        **rest,
    }


def _tls_chain(certificate: ServerCertificate) -> Resource:
    client = certificate.client
    socket = tls_socket([certificate.name], ["h2", "http/1.1"], **(_validation(client) if client else {}))
    if client:
        # Envoy does not verify the certificate of a resumed session again, and then reports it as not verified.
        socket["typed_config"] |= {
            "disable_stateless_session_resumption": True,
            "disable_stateful_session_resumption": True,
        }
    chain: Resource = {
        "name": f"{certificate.name} {certificate.hosts[0]}" if client else certificate.name,
        "transport_socket": socket,
        "filters": [http_manager(TLS_STAT_PREFIX, ROUTES, client.fingerprint if client else "")],
    }
    if certificate.hosts:
        chain["filter_chain_match"] = {"server_names": list(certificate.hosts)}
    return on_shared_tls_port(chain)


def on_shared_tls_port(chain: Resource) -> Resource:
    """The filter chain as the HTTPS port of the Ingresses needs it (see `misdirected.py`)."""
    return with_http_settings(chain, [{"append": set_header(SHARED_TLS, "1")}])


def http_settings(chain: Resource) -> Resource | None:
    """The settings that `http_manager` gave a filter chain; None for a chain that passes connections on."""
    last = chain["filters"][-1]
    return last["typed_config"] if last["name"] == _HTTP_MANAGER else None


def with_http_settings(chain: Resource, header_changes: Sequence[Resource], **more: Any) -> Resource:
    """The filter chain with `more` settings, and with further changes to a request's headers before it is routed."""
    settings = http_settings(chain)
    if settings is None:
        return chain
    (early,) = settings["early_header_mutation_extensions"]
    early = _early_mutation([*early["typed_config"]["mutations"], *header_changes])
    manager = {"name": _HTTP_MANAGER, "typed_config": {**settings, "early_header_mutation_extensions": [early], **more}}
    return {**chain, "filters": [*chain["filters"][:-1], manager]}


def _validation(client: ClientAuth) -> Resource:
    """The handshake succeeds with any certificate or none, so that a route can respond with the reason."""
    context = {
        "trusted_ca": {"inline_string": client.ca},
        "trust_chain_verification": "ACCEPT_UNTRUSTED",
        "max_verify_depth": client.depth + 1,
    }
    return {"validation_context": context | ({"crl": {"inline_string": client.crl}} if client.crl else {})}


def tls_socket(certificates: Iterable[str], protocols: Sequence[str] = (), **more: Any) -> Resource:
    """A transport socket that decrypts."""
    secrets = [{"name": name, "sds_config": FROM_AGENT} for name in certificates]
    common: Resource = {
        "tls_params": {"tls_minimum_protocol_version": "TLSv1_2"},
        "tls_certificate_sds_secret_configs": secrets,
        **more,
    }
    if protocols:
        common["alpn_protocols"] = list(protocols)
    context = {"@type": f"{_EXTENSIONS}transport_sockets.tls.v3.DownstreamTlsContext", "common_tls_context": common}
    return {"name": "tls", "typed_config": context}


def _passing_chain(passed: PassthroughHost) -> Resource:
    proxy = tcp_proxy("ingress_passed", _STREAM_IDLE_TIMEOUT, cluster=passed.upstream.name)
    return {
        "name": f"passed {passed.host}",
        "filter_chain_match": {"server_names": [passed.host]},
        "filters": [*connection_filters(passed.settings), proxy],
    }


def http_manager(stat_prefix: str, routes_name: str, trust: str = "") -> Resource:
    """The filter that speaks HTTP; its routes are a resource of their own. Those of the Ingresses may come in parts."""
    has_parts = routes_name == ROUTES
    rds = {"route_config_name": routes_name, "config_source": FROM_AGENT}
    return extension(
        _HTTP_MANAGER,
        "filters.network.http_connection_manager.v3.HttpConnectionManager",
        stat_prefix=stat_prefix,
        **({"scoped_routes": _SCOPED_ROUTES} if has_parts else {"rds": rds}),
        use_remote_address=True,
        normalize_path=True,
        strip_trailing_host_dot=True,
        common_http_protocol_options={"idle_timeout": _CONNECTION_IDLE_TIMEOUT, "max_headers_count": HEADERS_MAX},
        http2_protocol_options=_HTTP2_LIMITS,
        server_header_transformation="PASS_THROUGH",
        # Health checks and older tools still use HTTP/1.0.
        http_protocol_options={
            "accept_http_10": True,
            "default_host_for_http_10": "localhost",
            "ignore_http_11_upgrade": [_OFFERS_OF_TLS],
        },
        early_header_mutation_extensions=[_early_changes(trust, has_parts=has_parts)],
        upgrade_configs=[{"upgrade_type": "any"}],
        stream_idle_timeout=_STREAM_IDLE_TIMEOUT,
        request_headers_timeout=_HEADERS_TIMEOUT,
        http_filters=[*(part_filters() if has_parts else ()), *filter_chain()],
        access_log=[access_log(), request_counter()],
        local_reply_config={"mappers": [_unavailable()]},
    )


def _early_changes(trust: str, *, has_parts: bool) -> Resource:
    """Envoy rejects an upgrade to a protocol that it has no name for. So every one is called `any` until the route
    restores the header."""
    changes: list[Resource] = [
        *({"remove": name} for name in (UPGRADE, SHARED_TLS, PROXY_HOST, PROXY_PORT)),
        {"append": set_header(UPGRADE, "%REQ(UPGRADE)%")},
        {"append": set_header("upgrade", "any") | {"append_action": "OVERWRITE_IF_EXISTS"}},
        {"append": set_header(_TRUST, trust)} if trust else {"remove": _TRUST},
        *([{"append": set_header(SCOPE, ROUTES)}] if has_parts else ()),
    ]
    return _early_mutation(changes)


def _early_mutation(changes: Sequence[Resource]) -> Resource:
    return extension("early", "http.early_header_mutation.header_mutation.v3.HeaderMutation", mutations=changes)


def _unavailable() -> Resource:
    comparison = {"op": "EQ", "value": {"default_value": 503, "runtime_key": "ingress.unavailable"}}
    # Only for failures that Envoy itself reports: a response made from a rule has none of these flags (DI is not among
    # them), and keeps its own text.
    flags = ["UH", "UF", "UC", "UO", "NC", "LR", "UR", "URX"]
    conditions = [
        {"status_code_filter": {"comparison": comparison}},
        {"response_flag_filter": {"flags": flags}},
    ]
    return {
        "filter": {"and_filter": {"filters": conditions}},
        "body_format_override": {"text_format_source": {"inline_string": _UNAVAILABLE}},
    }


def proxy_protocol_reader(**settings: Any) -> Resource:
    """The listener filter that takes a connection's addresses from its PROXY protocol header."""
    kind = "filters.listener.proxy_protocol.v3.ProxyProtocol"
    return extension("envoy.filters.listener.proxy_protocol", kind, **settings)


def tcp_proxy(stat_prefix: str, idle_timeout: str, **more: Any) -> Resource:
    """The filter that passes on connections as they come; `more` names the cluster."""
    return extension(
        "envoy.filters.network.tcp_proxy",
        "filters.network.tcp_proxy.v3.TcpProxy",
        stat_prefix=stat_prefix,
        idle_timeout=idle_timeout,
        **more,
    )


def udp_proxy(stat_prefix: str, cluster: str, **more: Any) -> Resource:
    """The parts of a listener that passes on datagrams."""
    size = {"max_rx_datagram_size": _DATAGRAM_BYTES_MAX}
    route = extension("route", "filters.udp.udp_proxy.v3.Route", cluster=cluster)
    proxy = extension(
        "envoy.filters.udp_listener.udp_proxy",
        "filters.udp.udp_proxy.v3.UdpProxyConfig",
        stat_prefix=stat_prefix,
        matcher={"on_no_match": {"action": route}},
        upstream_socket_config=size,
        **more,
    )
    return {"udp_listener_config": {"downstream_socket_config": size}, "listener_filters": [proxy]}


def extension(name: str, kind: str, **settings: Any) -> Resource:
    return {"name": name, "typed_config": {"@type": f"{_EXTENSIONS}{kind}", **settings}}
