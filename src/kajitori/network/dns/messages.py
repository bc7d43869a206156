"""Builds DNS responses: rotation, truncation and error responses."""

import dns.exception
import dns.flags
import dns.message
import dns.rcode
import dns.rrset

from kajitori.network.dns.answers import Answer

UDP_SIZE_MAX = 1232
"""The largest datagram that passes every path unfragmented (DNS flag day 2020)."""
TCP_SIZE_MAX = 65535
_PLAIN_UDP_SIZE = 512


def size_max(message: dns.message.Message, tcp: bool) -> int:
    """The largest size that a response to this query may have."""
    if tcp:
        return TCP_SIZE_MAX
    return max(_PLAIN_UDP_SIZE, min(message.payload, UDP_SIZE_MAX)) if message.edns >= 0 else _PLAIN_UDP_SIZE


def rotations(found: Answer, limit: int) -> list[Answer]:
    """Copies of the response, each with another one of its last records in front, so that clients spread."""
    last = found.answers[-1] if found.answers else None
    if last is None or len(last) < 2:
        return [found]
    records = list(last)
    turned = []
    for shift in range(min(len(records), limit)):
        rrset = dns.rrset.RRset(last.name, last.rdclass, last.rdtype)
        rrset.update_ttl(last.ttl)
        for record in records[shift:] + records[:shift]:
            rrset.add(record)
        turned.append(Answer(found.rcode, [*found.answers[:-1], rrset], found.additional, found.authority))
    return turned


def render(question: dns.message.Message, found: Answer, limit: int) -> bytes:
    """The response in the given order. If it is too long it loses its additional records, then as many others as
    necessary, and is marked as truncated."""
    response = dns.message.make_response(question, recursion_available=True, our_payload=UDP_SIZE_MAX)
    response.set_rcode(found.rcode)
    response.flags |= dns.flags.AA
    response.answer, response.additional, response.authority = found.answers, list(found.additional), found.authority
    try:
        return response.to_wire(max_size=limit, want_shuffle=False)
    except dns.exception.TooBig:
        response.additional = []
    records = [(rrset, record) for rrset in found.answers for record in rrset]
    kept = len(records)
    while True:
        try:
            return response.to_wire(max_size=limit, want_shuffle=False)
        except dns.exception.TooBig:
            if not kept:
                if not response.authority:
                    raise
                response.authority = []
            kept //= 2
            response.flags |= dns.flags.TC
            response.answer = [_single(rrset, record) for rrset, record in records[:kept]]


def _single(rrset: dns.rrset.RRset, record: object) -> dns.rrset.RRset:
    alone = dns.rrset.RRset(rrset.name, rrset.rdclass, rrset.rdtype)
    alone.add(record, rrset.ttl)  # type: ignore[arg-type]
    return alone


def truncation(query: bytes) -> bytes:
    """An empty response that makes the client retry over TCP."""
    response = bytearray(rejection(query, dns.rcode.NOERROR))
    response[2] |= 0x02
    return bytes(response)


def rejection(query: bytes, rcode: dns.rcode.Rcode) -> bytes:
    """A response with nothing but an error code; the question section is repeated when it can be read."""
    try:
        message = dns.message.from_wire(query, question_only=True)
        response = dns.message.make_response(message, recursion_available=True)
        response.set_rcode(rcode)
        return response.to_wire()
    except dns.exception.DNSException, ValueError:
        return bare_rejection(query, rcode)


def bare_rejection(query: bytes, rcode: dns.rcode.Rcode) -> bytes:
    """A header alone (RFC 1035, 4.1.1): a response with recursion available; opcode and recursion desired are the
    query's."""
    flags = 0x8000 | (query[2] & 0x79) << 8 | 0x80 | int(rcode)
    return query[:2] + flags.to_bytes(2, "big") + bytes(8)
