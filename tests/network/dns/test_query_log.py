"""Logged queries, in CoreDNS's format."""

from pathlib import Path

import dns.message
import dns.name
import dns.rcode
import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.network.dns.query_log import LogRule, QueryLog, class_of

PEER = ("10.244.0.9", 50759)
QUERY = dns.message.make_query("Example.org", "A", id=29008, use_edns=0, payload=4096)


def answer(rcode: dns.rcode.Rcode = dns.rcode.NOERROR, records: int = 0) -> bytes:
    response = dns.message.make_response(QUERY, recursion_available=True)
    response.set_rcode(rcode)
    wire = bytearray(response.to_wire())
    wire[7] = records
    return bytes(wire)


async def written(rules: tuple[LogRule, ...], file: Path, said: bytes, *, tcp: bool = False) -> list[str]:
    clock = VirtualClock()
    log = QueryLog(clock, file, lambda name: rules)
    log.switch(True)
    began_s = log.began_s()
    await clock.advance(0.25)
    log.note(QUERY.to_wire(), said, PEER, tcp=tcp, began_s=began_s)
    log.close()
    return [line.partition(": ")[2] for line in file.read_text().splitlines()]


async def test_a_line_has_coredns_common_format(tmp_path: Path) -> None:
    asked, said = len(QUERY.to_wire()), len(answer())
    assert await written((LogRule(),), tmp_path / "dns.log", answer()) == [
        f'10.244.0.9:50759 - 29008 "A IN example.org. udp {asked} false 4096" NOERROR qr,rd,ra {said} 0.250000000s'
    ]


async def test_the_first_rule_for_a_name_decides(tmp_path: Path) -> None:
    rules = (
        LogRule(dns.name.from_text("corp.test"), "never"),
        LogRule(dns.name.from_text("example.org"), "{name} {proto}", frozenset({"denial"})),
        LogRule(),
    )
    assert await written(rules, tmp_path / "one", answer(dns.rcode.NXDOMAIN), tcp=True) == ["example.org. tcp"]
    assert await written(rules, tmp_path / "two", answer(records=1)) == []


@pytest.mark.parametrize(
    ("said", "kind"),
    [
        (answer(records=1), "success"),
        (answer(), "denial"),
        (answer(dns.rcode.NXDOMAIN), "denial"),
        (answer(dns.rcode.SERVFAIL), "error"),
    ],
)
def test_nodata_response_is_logged_as_a_denial(said: bytes, kind: str) -> None:
    assert class_of(said) == kind


async def test_a_line_has_the_responses_code_and_a_closed_log_writes_no_more(tmp_path: Path) -> None:
    for name in ("first", "second"):
        assert await written((LogRule(format="{rcode} 100%"),), tmp_path / name, answer(dns.rcode.NXDOMAIN)) == [
            "NXDOMAIN 100%"
        ]
    assert len((tmp_path / "first").read_text().splitlines()) == 1
