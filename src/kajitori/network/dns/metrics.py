"""Metrics of the DNS server, under CoreDNS's names, so that its dashboards work."""

from collections import defaultdict
from collections.abc import Callable, Iterable
from dataclasses import replace
from functools import partial

from kajitori.kit.exposition import Family, Metrics, Sample
from kajitori.kit.series import SERIES_MAX, Counter, Histogram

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
        self._unpublished: defaultdict[tuple[str, bool, str, int, int], int] = defaultdict(int)

    def ready(self, kind: str, tcp: bool, rcode: str, query: bytes, response: bytes) -> None:
        """Count a response that came from the cache. Its five series would take much of its time, so they are
        updated later, for all equal responses at once."""
        self._unpublished[kind, tcp, rcode, len(query), len(response)] += 1
        if len(self._unpublished) >= SERIES_MAX:
            self._publish_hits()

    def worked_out(self, kind: str, tcp: bool, query: bytes, response: bytes, plugin: str, duration_s: float) -> None:
        self._count(kind, tcp, rcode_name(response), len(query), len(response), plugin=plugin, times=1)
        self.misses.add(_SERVER, _ZONE, "")
        self.durations.add(duration_s, _SERVER, _ZONE, "")

    def _publish_hits(self) -> None:
        while self._unpublished:
            (kind, tcp, rcode, asked, sent), times = self._unpublished.popitem()
            self._count(kind, tcp, rcode, asked, sent, plugin="cache", times=times)
            self.hits.add(_SERVER, "denial" if rcode == "NXDOMAIN" else "success", _ZONE, "", times=times)

    def _count(self, kind: str, tcp: bool, rcode: str, asked: int, sent: int, *, plugin: str, times: int) -> None:
        protocol = "tcp" if tcp else "udp"
        self.requests.add(_SERVER, _ZONE, "", protocol, _FAMILY, kind, times=times)
        self.responses.add(_SERVER, _ZONE, "", rcode, plugin, times=times)
        self.request_sizes.add(asked, _SERVER, _ZONE, "", protocol, times=times)
        self.response_sizes.add(sent, _SERVER, _ZONE, "", protocol, times=times)

    def _read(self, family: Family) -> Iterable[Sample]:
        self._publish_hits()
        return family.read()

    def register(self, metrics: Metrics, entries: Callable[[], int]) -> None:
        """`entries` returns the number of cached responses."""
        for each in (self.requests, self.responses, self.hits, self.request_sizes, self.response_sizes):
            metrics.register(replace(each.family, read=partial(self._read, each.family)))
        metrics.register(self.durations.family, self.misses.family, self.forwarded.family)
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
