"""A repeated head is recognized by its bytes, and no other head is mistaken for it."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kajitori.apiserver.http.head_cache import RepeatedHeads
from kajitori.apiserver.http.partial_request import Incoming
from kajitori.apiserver.requests.types import Headers

_LINES = b"Host: here\r\nAuthorization: Bearer t\r\n"
_BODY_BYTES_MAX = 100


def _request(method: bytes = b"GET", target: bytes = b"/a", lines: bytes = _LINES, body: bytes = b"") -> bytes:
    return b"%b %b HTTP/1.1\r\n%b\r\n%b" % (method, target, lines, body)


def _parsed(method: str = "GET", headers: dict[str, str] | None = None, body: bytes = b"") -> Incoming:
    incoming = Incoming()
    incoming.method, incoming.headers = method, Headers(headers or {"host": "here"})
    incoming.body, incoming.body_bytes = [body], len(body)
    return incoming


def _knowing(data: bytes, incoming: Incoming) -> RepeatedHeads:
    heads = RepeatedHeads(2)
    heads.learn(data, incoming)
    return heads


def test_the_next_request_with_the_same_lines_shares_their_headers() -> None:
    heads = _knowing(_request(), _parsed())
    first, again = (
        heads.match(_request(), _BODY_BYTES_MAX),
        heads.match(_request(b"DELETE", b"/b?limit=5"), _BODY_BYTES_MAX),
    )
    assert first is not None
    assert again is not None
    assert (again.method, again.target, again.body, again.headers is first.headers) == (
        "DELETE",
        b"/b?limit=5",
        [],
        True,
    )


def test_a_body_of_the_same_length_is_taken_whole() -> None:
    lines = b"Host: here\r\nContent-Length: 3\r\n"
    known = _knowing(_request(b"POST", lines=lines, body=b"abc"), _parsed("POST", body=b"abc"))
    again = known.match(_request(b"POST", b"/c", lines, b"xyz"), _BODY_BYTES_MAX)
    assert again is not None
    assert again.body == [b"xyz"]


def _posting(stated: bytes, body: bytes, name: bytes = b"Content-Length") -> bytes:
    return _request(b"POST", lines=b"Host: here\r\n%b: %b\r\nAccept: */*\r\n" % (name, stated), body=body)


def test_a_body_of_another_length_is_taken_without_the_stale_header() -> None:
    known = _knowing(_posting(b"3", b"abc"), _parsed("POST", {"host": "here", "content-length": "3"}, b"abc"))
    again = known.match(_posting(b"5", b"vwxyz"), _BODY_BYTES_MAX)
    assert again is not None
    assert (again.body, again.headers) == ([b"vwxyz"], {"host": "here"})


@pytest.mark.parametrize("name", [b"Content-Length", b"content-length"])
@pytest.mark.parametrize(
    ("stated", "body"),
    [
        (b"5", b"abc"),
        (b"3", b"abcde"),
        (b"03", b"abc"),
        (b"3\r\nContent-Length: 3", b"abc"),
        (b"3\r\nAuthorization: x", b"abc"),
        (b"101", b"a" * 101),
    ],
)
def test_a_wrong_or_excessive_length_goes_to_the_parser(name: bytes, stated: bytes, body: bytes) -> None:
    known = _knowing(_posting(b"3", b"abc", name), _parsed("POST", body=b"abc"))
    assert known.match(_posting(b"3", b"xyz", name), _BODY_BYTES_MAX) is not None
    assert known.match(_posting(stated, body, name), _BODY_BYTES_MAX) is None


def test_request_without_headers_hits_the_cache() -> None:
    assert _knowing(_request(lines=b""), _parsed()).match(_request(lines=b""), _BODY_BYTES_MAX) is not None


@pytest.mark.parametrize(
    "data",
    [
        _request(b"BREW"),
        _request(lines=b"Host: there\r\nAuthorization: Bearer t\r\n"),
        _request(lines=_LINES + b"X: y\r\n"),
        _request(target=b"*"),
        _request(target=b"/a b"),
        _request(target=b"/a\r\nX: y"),
        _request(target=b"/\xff"),
        _request(target=b"/" + b"a" * 5000),
        _request() + b"G",
        _request() + _request(),
        _request()[:-1],
        b"",
    ],
)
def test_anything_else_goes_to_the_parser(data: bytes) -> None:
    assert _knowing(_request(), _parsed()).match(data, _BODY_BYTES_MAX) is None


@pytest.mark.parametrize("name", ["transfer-encoding", "expect", "upgrade"])
def test_heads_that_change_body_framing_are_not_cached(name: str) -> None:
    assert _knowing(_request(), _parsed(headers={name: "x"})).match(_request(), _BODY_BYTES_MAX) is None


def test_two_requests_in_one_read_are_not_cached_as_one() -> None:
    both = _request() + _request()
    assert _knowing(both, _parsed()).match(both, _BODY_BYTES_MAX) is None


def test_oldest_head_is_evicted() -> None:
    requests = [_request(lines=b"Host: %d\r\n" % number) for number in range(3)]
    heads = RepeatedHeads(2)
    for request in requests:
        heads.learn(request, _parsed())
    assert [heads.match(request, _BODY_BYTES_MAX) is not None for request in requests] == [False, True, True]


def test_evicted_heads_go_to_the_parser() -> None:
    heads = _knowing(_request(), _parsed())
    heads.forget()
    assert heads.match(_request(), _BODY_BYTES_MAX) is None


@given(st.binary(max_size=200))
def test_arbitrary_bytes_match_only_an_identical_head(data: bytes) -> None:
    again = _knowing(_request(), _parsed()).match(data, _BODY_BYTES_MAX)
    assert again is None or data == _request(again.method.encode(), again.target)
