"""Dashboards of CoreDNS and kube-proxy find their metrics by name and labels."""

import re

from kajitori.kit.clock import VirtualClock
from kajitori.kit.exposition import Family
from kajitori.network.dns.metrics import DnsMetrics, kind_name
from kajitori.network.proxy.metrics import ProxyMetrics
from tests.support.doubles import read_samples


class Registry(list):
    def register(self, *families):
        self.extend(families)

    def gauge(self, name, text, read):
        self.append(Family(name, "gauge", text, read))

    counter = gauge


def totals(registry, prefix):
    return {
        name.removeprefix(prefix): value
        for name, value in read_samples(registry).items()
        if not re.search("_bucket|_count", name)
    }


def test_dns():
    (metrics := DnsMetrics()).register(registry := Registry(), lambda: 9)
    for rcode in ("NXDOMAIN", "NOERROR", "NOERROR"):
        metrics.ready("A", False, rcode, bytes(20), bytes(50))
    metrics.worked_out(kind_name(999), True, bytes(30), b"\0\0\x81\x82".ljust(600), "forward", 3)
    metrics.forwarded.add(4, "forward", "a:53", "NOERROR")
    assert {
        re.sub(r"server=dns://\.:53,(.*)zones?=\.,view=", r"\1", name): value
        for name, value in totals(registry, "coredns_").items()
    } == {
        "dns_requests_total{,proto=udp,family=1,type=A}": 3,
        "dns_requests_total{,proto=tcp,family=1,type=other}": 1,
        "dns_responses_total{,rcode=NXDOMAIN,plugin=cache}": 1,
        "dns_responses_total{,rcode=NOERROR,plugin=cache}": 2,
        "dns_responses_total{,rcode=SERVFAIL,plugin=forward}": 1,
        "dns_request_duration_seconds_sum{}": 3,
        "dns_request_size_bytes_sum{,proto=tcp}": 30,
        "dns_response_size_bytes_sum{,proto=tcp}": 600,
        "dns_request_size_bytes_sum{,proto=udp}": 60,
        "dns_response_size_bytes_sum{,proto=udp}": 150,
        "cache_hits_total{type=denial,}": 1,
        "cache_hits_total{type=success,}": 2,
        "cache_misses_total{}": 1,
        "cache_entries{type=success,}": 9,
        "proxy_request_duration_seconds_sum{proxy_name=forward,to=a:53,rcode=NOERROR}": 4,
    }


def test_proxy():
    (metrics := ProxyMetrics(clock := VirtualClock(5))).register(registry := Registry())
    metrics.queued()
    clock.jump_to(7)
    metrics.synced(2)
    metrics.healthz.add("200")
    metrics.livez.add("503")
    assert totals(registry, "kubeproxy_sync_proxy_rules_") == {
        "duration_seconds_sum{ip_family=IPv4}": 2,
        "last_queued_timestamp_seconds{ip_family=IPv4}": 5,
        "last_timestamp_seconds{ip_family=IPv4}": 7,
        "service_changes_total": 0,
        "endpoint_changes_total": 0,
        "nftables_sync_failures_total{ip_family=IPv4}": 0,
        "kubeproxy_proxy_healthz_total{code=200}": 1,
        "kubeproxy_proxy_livez_total{code=503}": 1,
        "kubeproxy_conntrack_reconciler_deleted_entries_total{ip_family=IPv4}": 0,
    }
