from collections.abc import Callable
from functools import partial
from typing import Any

import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rdatatype
import dns.rrset
import pytest

from kajitori.api.meta import ObjectKey
from kajitori.kit.clock import VirtualClock
from kajitori.network.dns.custom_rules_sources import read_custom_rules
from kajitori.network.dns.responder import Responder, ResponderConfig
from kajitori.network.dns.transport import Server
from kajitori.network.dns.upstream import ForwardOptions, Unreachable, Upstream, UpstreamConfig
from kajitori.network.dns.zone import Answer

OURS = dns.name.from_text("cluster.local")


class FixedZone:
    """Returns the same addresses for every name of the cluster, and counts its calls."""

    origin = OURS

    def __init__(self, *addresses: str) -> None:
        self.addresses = list(addresses)
        self.asked = 0
        self.follow: str = ""

    def find_only_source(self, name: dns.name.Name) -> ObjectKey | None:
        return None if self.follow else ObjectKey("", name.labels[0].decode())

    def answer(self, name: dns.name.Name, kind: dns.rdatatype.RdataType) -> Answer | None:
        if not name.canonicalize().is_subdomain(OURS):
            return None
        self.asked += 1
        if self.follow:
            alias = dns.rrset.from_text(name, 5, "IN", "CNAME", self.follow)
            return Answer(answers=[alias], follow=dns.name.from_text(self.follow))
        return Answer(answers=[dns.rrset.from_text_list(name, 5, "IN", "A", self.addresses)])


class FixedUpstream(Upstream):
    def __init__(self, answer: Callable[[dns.message.Message], dns.message.Message] | None = None) -> None:
        self.asked = 0
        self.others: dict[tuple[Server, ...], FixedUpstream] = {}
        self._answer = answer

    def towards(self, servers: tuple[Server, ...], options: ForwardOptions) -> FixedUpstream:
        self.others[servers] = FixedUpstream(self._answer)
        return self.others[servers]

    async def ask(self, query: bytes, *, tcp: bool = False) -> bytes:
        self.asked += 1
        if self._answer is None:
            raise Unreachable("no resolver of the host answered")
        return self._answer(dns.message.from_wire(query)).to_wire()


def known(query: dns.message.Message) -> dns.message.Message:
    response = dns.message.make_response(query)
    response.answer = [dns.rrset.from_text(query.question[0].name, 60, "IN", "A", "192.0.2.1")]
    return response


class Bench:
    def __init__(self, zone: FixedZone, upstream: FixedUpstream | None = None, **config: Any) -> None:
        self.clock = VirtualClock()
        self.upstream = upstream or FixedUpstream()
        self.responder = Responder(zone, self.upstream, self.clock, ResponderConfig(**config))  # type: ignore[arg-type]

    async def ask(self, name: str, *, tcp: bool = False, edns: bool = False, kind: str = "A") -> dns.message.Message:
        query = dns.message.make_query(name, kind, use_edns=edns, payload=4096 if edns else 0)
        wire = query.to_wire()
        answer = self.responder.respond_at_once(wire, tcp=tcp) or await self.responder.respond(wire, tcp=tcp)
        assert answer is not None
        response = dns.message.from_wire(answer)
        assert query.is_response(response)
        return response


def addresses(response: dns.message.Message) -> list[str]:
    return [record.to_text() for rrset in response.answer for record in rrset]


async def test_response_is_cached_until_a_change() -> None:
    zone = FixedZone("10.96.0.7")
    bench = Bench(zone)
    for _ in range(3):
        assert addresses(await bench.ask("web.cluster.local")) == ["10.96.0.7"]
    assert zone.asked == 1
    zone.addresses = ["10.96.0.8"]
    bench.responder.forget()
    assert addresses(await bench.ask("web.cluster.local")) == ["10.96.0.8"]


async def test_responses_are_the_same_without_the_shortcut(monkeypatch: pytest.MonkeyPatch) -> None:
    async def query_repeatedly() -> tuple[set[str], int, int]:
        zone = FixedZone("10.96.0.7", "10.96.0.8")
        bench, seen = Bench(zone, FixedUpstream(known)), set()
        for number in range(4):
            for name in ("web.cluster.local", "example.org"):
                wire = dns.message.make_query(name, "A", id=number).to_wire()
                response = bench.responder.respond_at_once(wire, tcp=False) or await bench.responder.respond(
                    wire, tcp=False
                )
                seen.add(response[2:].hex())
        return seen, bench.upstream.asked, zone.asked

    responses, _, lookups = await query_repeatedly()
    assert (len(responses), lookups) == (3, 1)
    monkeypatch.setattr("kajitori.kit.shortcuts.turned_off", lambda: {"dns-responses"})
    assert await query_repeatedly() == (responses, 1, 4)


async def test_change_invalidates_only_dependent_responses() -> None:
    zone, upstream = FixedZone("10.96.0.7"), FixedUpstream(known)
    bench = Bench(zone, upstream)
    names = ("web.cluster.local", "db.cluster.local", "example.org")
    for name in names:
        await bench.ask(name)
    bench.responder.forget(ObjectKey("", "web"))
    for name in names:
        await bench.ask(name)
    assert (zone.asked, upstream.asked) == (3, 1)
    zone.follow = "web.example.org"
    bench.responder.forget(ObjectKey("", "db"))
    zone.asked = 0
    for _ in range(2):
        await bench.ask("db.cluster.local")
        bench.responder.forget(ObjectKey("", "other"))
    assert zone.asked == 2, "an alias depends on its target"


async def test_addresses_are_rotated_round_robin() -> None:
    bench = Bench(FixedZone("10.0.0.1", "10.0.0.2", "10.0.0.3"))
    firsts = [addresses(await bench.ask("db.cluster.local"))[0] for _ in range(6)]
    assert sorted(set(firsts)) == ["10.0.0.1", "10.0.0.2", "10.0.0.3"]


async def test_large_response_is_truncated_over_udp_and_complete_over_tcp() -> None:
    bench = Bench(FixedZone(*(f"10.0.{i // 250}.{i % 250 + 1}" for i in range(300))))
    plain = await bench.ask("db.cluster.local")
    assert plain.flags & dns.flags.TC
    assert 0 < len(addresses(plain)) < 32
    assert len(addresses(await bench.ask("db.cluster.local", edns=True))) > len(addresses(plain))
    whole = await bench.ask("db.cluster.local", tcp=True)
    assert not whole.flags & dns.flags.TC
    assert len(addresses(whole)) == 300


async def test_upstream_response_is_cached_for_its_ttl_which_counts_down() -> None:
    upstream = FixedUpstream(known)
    bench = Bench(FixedZone("10.96.0.7"), upstream)
    assert (await bench.ask("example.org")).answer[0].ttl == 30
    await bench.clock.advance(12)
    response = await bench.ask("example.org")
    assert (addresses(response), response.answer[0].ttl) == (["192.0.2.1"], 18)
    assert upstream.asked == 1
    await bench.clock.advance(18)
    await bench.ask("example.org")
    assert upstream.asked == 2


def denied(query: dns.message.Message, *, soa: bool = True) -> dns.message.Message:
    response = dns.message.make_response(query)
    response.set_rcode(dns.rcode.NXDOMAIN)
    if soa:
        response.authority = [dns.rrset.from_text("org.", 900, "IN", "SOA", "ns.org. me.org. 1 7200 1800 86400 12")]
    return response


async def test_negative_response_is_cached_by_its_soa_and_not_without_one() -> None:
    for soa, asked in ((True, 1), (False, 2)):
        upstream = FixedUpstream(partial(denied, soa=soa))
        bench = Bench(FixedZone("10.96.0.7"), upstream)
        for _ in range(2):
            assert (await bench.ask("gone.org")).rcode() == dns.rcode.NXDOMAIN
        assert upstream.asked == asked
        await bench.clock.advance(12)
        await bench.ask("gone.org")
        assert upstream.asked == asked + 1


async def test_custom_rules_take_precedence() -> None:
    upstream = FixedUpstream(known)
    bench = Bench(FixedZone("10.96.0.7"), upstream)
    await bench.ask("nas.home")
    hosts = "hosts {\n 192.0.2.7 nas.home\n fallthrough\n}\nrewrite name shop.test web.cluster.local\n"
    moved = "rewrite name old.test new.test\n"
    corp = "corp.test {\n forward . 10.0.0.53\n}\nclosed.test {\n}"
    bench.responder.customize(read_custom_rules({"coredns-custom": {"a.override": hosts + moved, "b.server": corp}}))
    assert addresses(await bench.ask("nas.home")) == ["192.0.2.7"]
    for name, address in (("shop.test", "10.96.0.7"), ("old.test", "192.0.2.1")):
        response = await bench.ask(name)
        assert (response.answer[0].name.to_text(), addresses(response)) == (f"{name}.", [address])
    await bench.ask("db.corp.test")
    assert upstream.others[("10.0.0.53", 53),].asked == 1
    assert (await bench.ask("x.closed.test")).rcode() == dns.rcode.REFUSED


async def test_truncated_alias_target_is_retried_over_tcp() -> None:
    class Long(FixedUpstream):
        async def ask(self, query: bytes, *, tcp: bool = False) -> bytes:
            response = dns.message.make_response(dns.message.from_wire(query))
            response.flags |= 0 if tcp else dns.flags.TC
            many = [f"192.0.2.{number}" for number in range(1, 101 if tcp else 1)]
            if many:
                response.answer = [dns.rrset.from_text_list("db.example.org.", 60, "IN", "A", many)]
            return response.to_wire()

    zone = FixedZone()
    zone.follow = "db.example.org."
    bench = Bench(zone, Long())
    plain = await bench.ask("away.cluster.local")
    assert plain.flags & dns.flags.TC
    assert len(addresses(plain)) > 5
    assert len(addresses(await bench.ask("away.cluster.local", tcp=True))) == 101


async def test_exception_fails_only_its_own_query() -> None:
    class Faulty(FixedZone):
        def answer(self, name: dns.name.Name, kind: dns.rdatatype.RdataType) -> Answer | None:
            if name.to_text().startswith("bad."):
                raise KeyError("spec")
            return super().answer(name, kind)

    bench = Bench(Faulty("10.96.0.7"))
    assert (await bench.ask("bad.cluster.local")).rcode() == dns.rcode.SERVFAIL
    assert addresses(await bench.ask("good.cluster.local")) == ["10.96.0.7"]


async def test_query_fails_immediately_without_upstream_resolvers() -> None:
    response = await Bench(FixedZone("10.96.0.7")).ask("example.org")
    assert response.rcode() == dns.rcode.SERVFAIL


async def test_cname_to_an_external_name_is_resolved() -> None:
    zone = FixedZone()
    zone.follow = "db.example.org."
    response = await Bench(zone, FixedUpstream(known)).ask("away.cluster.local")
    assert addresses(response) == ["db.example.org.", "192.0.2.1"]


async def test_response_cache_is_bounded() -> None:
    zone = FixedZone("10.96.0.7")
    bench = Bench(zone, ready_answers=2)
    for name in ("a", "b", "c", "a"):
        await bench.ask(f"{name}.cluster.local")
    assert zone.asked == 4


async def test_malformed_queries_are_rejected_and_responses_ignored() -> None:
    responder = Bench(FixedZone("10.96.0.7")).responder
    cut = dns.message.make_query("web.cluster.local", "A").to_wire()[:-3]
    answer = await responder.respond(cut, tcp=False)
    assert answer is not None
    assert (answer[:2], answer[3] & 0xF) == (cut[:2], dns.rcode.FORMERR)
    response = known(dns.message.make_query("web.cluster.local", "A"))
    assert await responder.respond(response.to_wire(), tcp=False) is None
    assert await responder.respond(b"short", tcp=False) is None
    update = bytearray(dns.message.make_query("web.cluster.local", "A").to_wire())
    update[2] = 0x28
    answer = await responder.respond(bytes(update), tcp=False)
    assert answer is not None
    assert answer[3] & 0xF == dns.rcode.NOTIMP


async def test_too_many_forwarded_queries_are_rejected() -> None:
    upstream = Upstream(UpstreamConfig(concurrency=0), VirtualClock())
    try:
        await upstream.ask(b"\0" * 12)
    except Unreachable as unreachable:
        assert "in flight" in str(unreachable)
    else:
        raise AssertionError("a question beyond the limit went out")
