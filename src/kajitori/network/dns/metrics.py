"""Metrics of the DNS server, under CoreDNS's names, so that its dashboards work."""

from collections.abc import Callable

from kajitori.kit.exposition import Metrics
from kajitori.kit.series import Counter, Histogram

_SERVER = "dns://.:53"
_ZONE = "."
_FAMILY = "1"
_COMMON_TYPES = frozenset(
    {"A", "AAAA", "CNAME", "MX", "NS", "PTR", "SOA", "SRV", "TXT", "HTTPS", "SVCB", "NAPTR", "ANY"}
)
_BOUNDS_S = tuple(0.00025 * 2**step for step in range(16))
_BOUNDS_BYTES = (0, 100, 200, 300, 400, 511, 1023, 2047, 4095, 8291, 16_000, 32_000, 48_000, 64_000)


class DnsMetrics:
    def __init__(self) -> None:
        self.requests = Counter("coredns_dns_requests_total", "Questions asked.", "server zone view proto family type")
        self.responses = Counter("coredns_dns_responses_total", "Responses sent.", "server zone view rcode plugin")
        self.durations = Histogram(
            "coredns_dns_request_duration_seconds", "Query latency.", "server zone view", _BOUNDS_S
        )
        by_protocol = "server zone view proto"
        self.request_sizes = Histogram("coredns_dns_request_size_bytes", "Size of queries.", by_protocol, _BOUNDS_BYTES)
        self.response_sizes = Histogram(
            "coredns_dns_response_size_bytes", "Size of responses.", by_protocol, _BOUNDS_BYTES
        )
        self.hits = Counter("coredns_cache_hits_total", "Cache hits.", "server type zones view")
        self.misses = Counter("coredns_cache_misses_total", "Cache misses.", "server zones view")
        self.forwarded = Histogram(
            "coredns_proxy_request_duration_seconds",
            "Latency of upstream resolvers.",
            "proxy_name to rcode",
            _BOUNDS_S,
        )

    def ready(self, kind: str, tcp: bool, rcode: str) -> None:
        """Count a response that came from the cache."""
        self._count(kind, tcp, rcode, "cache")
        self.hits.add(_SERVER, "denial" if rcode == "NXDOMAIN" else "success", _ZONE, "")

    def worked_out(self, kind: str, tcp: bool, rcode: str, plugin: str, duration_s: float) -> None:
        self._count(kind, tcp, rcode, plugin)
        self.misses.add(_SERVER, _ZONE, "")
        self.durations.add(duration_s, _SERVER, _ZONE, "")

    def count_sizes(self, query: bytes, response: bytes, tcp: bool) -> None:
        protocol = "tcp" if tcp else "udp"
        self.request_sizes.add(len(query), _SERVER, _ZONE, "", protocol)
        self.response_sizes.add(len(response), _SERVER, _ZONE, "", protocol)

    def _count(self, kind: str, tcp: bool, rcode: str, plugin: str) -> None:
        self.requests.add(_SERVER, _ZONE, "", "tcp" if tcp else "udp", _FAMILY, kind)
        self.responses.add(_SERVER, _ZONE, "", rcode, plugin)

    def register(self, metrics: Metrics, entries: Callable[[], int]) -> None:
        """`entries` returns the number of cached responses."""
        metrics.register(*(series.family for series in (self.requests, self.responses, self.durations)))
        metrics.register(*(series.family for series in (self.hits, self.misses, self.forwarded)))
        metrics.register(self.request_sizes.family, self.response_sizes.family)
        labels = {"server": _SERVER, "type": "success", "zones": _ZONE, "view": ""}
        metrics.gauge("coredns_cache_entries", "Cached responses.", lambda: [(labels, entries())])


def kind_name(kind: int) -> str:
    """Rare types are counted together, so that nobody can create series by asking for strange ones."""
    import dns.rdatatype

    text = dns.rdatatype.to_text(dns.rdatatype.RdataType.make(kind))
    return text if text in _COMMON_TYPES else "other"


def rcode_name(answer: bytes) -> str:
    import dns.rcode

    return dns.rcode.to_text(dns.rcode.Rcode.make(answer[3] & 0xF))
