"""Encoded DNS responses (RFC 1035, 4.1): their cache lifetime, and the rewriting of their TTLs."""

from collections.abc import Iterator
from typing import NamedTuple

_SOA, _OPT = 6, 41
_HEADER = 12


class Malformed(ValueError):
    pass


class _Record(NamedTuple):
    kind: int
    ttl_at: int
    data_at: int
    end: int


def truncated(answer: bytes) -> bool:
    return len(answer) > 2 and bool(answer[2] & 0x2)


def has_answers(answer: bytes) -> bool:
    """Whether there are records of the type that was asked for, and not a denial."""
    return answer[6:8] != b"\0\0"


def lifetime_s(answer: bytes) -> int:
    """How long a response may be cached: the least TTL of its records or, for a denial, what its SOA says (RFC 2308,
    5).

    0 without either, and for messages that are neither an answer nor a denial. Raises Malformed.
    """
    if truncated(answer) or answer[3] & 0xF not in (0, 3):
        return 0
    answers, authority, _ = (int.from_bytes(answer[at : at + 2], "big") for at in (6, 8, 10))
    records = list(_records(answer))
    ttls = [_number(answer, record.ttl_at) for record in records[:answers]]
    if not ttls:
        denials = [record for record in records[: answers + authority] if record.kind == _SOA]
        ttls = [min(_number(answer, soa.ttl_at), _number(answer, soa.end - 4)) for soa in denials]
    return min(ttls, default=0)


def ttl_places(answer: bytes) -> tuple[int, ...]:
    """The positions of the response's TTLs. Raises Malformed."""
    return tuple(record.ttl_at for record in _records(answer) if record.kind != _OPT)


def with_ttl(answer: bytes, places: tuple[int, ...], ttl_s: int) -> bytes:
    found = bytearray(answer)
    for place in places:
        found[place : place + 4] = ttl_s.to_bytes(4, "big")
    return bytes(found)


def _number(data: bytes, at: int) -> int:
    return int.from_bytes(data[at : at + 4], "big")


def _records(answer: bytes) -> Iterator[_Record]:
    try:
        questions, *others = (int.from_bytes(answer[at : at + 2], "big") for at in (4, 6, 8, 10))
        place = _HEADER
        for _ in range(questions):
            place = _after_name(answer, place) + 4
        for _ in range(sum(others)):
            fixed = _after_name(answer, place)
            length = int.from_bytes(answer[fixed + 8 : fixed + 10], "big")
            place = fixed + 10 + length
            if place > len(answer):
                raise Malformed("a record extends past the end of the message")
            yield _Record(int.from_bytes(answer[fixed : fixed + 2], "big"), fixed + 4, fixed + 10, place)
    except IndexError:
        raise Malformed("the message is truncated") from None


def _after_name(data: bytes, place: int) -> int:
    """The position after a name, which ends with an empty label or with a pointer."""
    while length := data[place]:
        if length >= 0xC0:
            return place + 2
        place += 1 + length
    return place + 1
