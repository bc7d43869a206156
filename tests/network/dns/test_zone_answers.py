"""Whole responses for rare queries and rules."""

from unittest.mock import AsyncMock, Mock

import dns.message
import pytest

from kajitori.api.meta import ObjectKey
from kajitori.kit.clock import VirtualClock
from kajitori.network.dns.custom_rules_sources import read_custom_rules
from kajitori.network.dns.directory import CacheDirectory
from kajitori.network.dns.responder import Responder
from kajitori.network.dns.zone import Zone
from kajitori.network.dns.zone_config import ZoneConfig

ZONE = "$TTL 60\r\n@ SOA a b 1 2 3 4 5\na A 192.0.2.1\na TXT b\nb CNAME a\nc CNAME gone\n*.w A 192.0.2.2\nsub NS a\n"


async def respond(query, rules="", forwarded=None):
    directory = CacheDirectory(Mock(), {ObjectKey("", "shop"): {}})
    responder = Responder(
        Zone(ZoneConfig(), directory),
        Mock(ask=AsyncMock(return_value=forwarded), ask_whole=AsyncMock(return_value=forwarded)),
        VirtualClock(),
    )
    responder.customize(read_custom_rules({"coredns-custom": {"a.override": rules, "db": ZONE}}))
    return await responder.respond(query.to_wire(), tcp=False), responder.kept


@pytest.mark.parametrize(
    ("name", "kind", "rcode", "answers", "authority"),
    [
        ("a.test", "ANY", 0, "A TXT", ""),
        ("b.test", "A", 0, "CNAME A", ""),
        ("b.test", "CNAME", 0, "CNAME", ""),
        ("c.test", "A", 3, "CNAME", ""),
        ("x.y.w.test", "A", 0, "A", ""),
        ("w.test", "A", 0, "", "SOA"),
        ("x.a.test", "A", 3, "", "SOA"),
        ("sub.test", "A", 0, "", "NS"),
        ("x.sub.test", "A", 0, "", "NS"),
        ("shop.pod.cluster.local", "A", 0, "", "SOA"),
        ("other.svc.cluster.local", "A", 3, "", "SOA"),
        ("fd00--1-2.shop.pod.cluster.local", "AAAA", 0, "AAAA", ""),
        *((f"{label}.cluster.local", "A", 0, "", "SOA") for label in ("svc", "pod", "dns")),
    ],
)
async def test_names_exist_as_in_rfc_1034_and_the_cache_limits_their_ttl(name, kind, rcode, answers, authority):
    wire, kept = await respond(dns.message.make_query(name, kind), "file db test\ncache {\nsuccess 9 3\ndenial 9 2\n}")
    found = dns.message.from_wire(wire)
    assert [" ".join(each.rdtype.name for each in part) for part in (found.answer, found.authority)] == [
        answers,
        authority,
    ]
    assert (found.rcode(), kept) == (rcode, 1)
    assert {each.ttl for each in found.answer + found.authority} == {3 if answers and not rcode else 2}


@pytest.mark.parametrize(
    ("rules", "rdclass", "count", "rcode"),
    [
        ("", "CH", 1, 5),
        ("", "IN", 0, 1),
        ("", "IN", 2, 1),
        ("rewrite name a b..c", "IN", 1, 2),
        ("rewrite name a b", "IN", 1, 2),
        ("", "IN", 1, 0),
    ],
)
async def test_neither_a_rejection_nor_a_resolvers_malformed_response_is_cached(rules, rdclass, count, rcode, caplog):
    (query := dns.message.make_query("a.", "A", rdclass)).question *= count
    wire, kept = await respond(query, rules, b"id\x80\0\0\1" + bytes(6))
    assert (wire[3] & 15, kept) == (rcode, 0) and not [each for each in caplog.records if each.exc_info]


@pytest.mark.parametrize(
    ("data", "reason"),
    [
        ({"a": ""}, "Corefile is missing"),
        ({"Corefile": "a { file db }", "db": "b 1 DNAME c"}, "DNAME"),
        ({"Corefile": "a:54 { }"}, "port 53"),
        ({"Corefile": "tls://a { }"}, "port 53"),
    ],
)
def test_what_a_corefile_asks_for_in_vain_is_reported(data, reason):
    (problem,) = read_custom_rules({"coredns": data}).problems
    assert reason in problem.text
