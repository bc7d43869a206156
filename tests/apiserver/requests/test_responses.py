import pytest

from kajitori.apiserver.http import encoding
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.responses import with_warnings


def warned(*texts: str) -> list[str]:
    return [value for _, value in with_warnings(Response(), list(texts)).headers]


def test_warnings_are_quoted_and_deduplicated() -> None:
    assert warned('a "b" \\c', "d", "d") == ['299 - "a \\"b\\" \\\\c"', '299 - "d"']


@pytest.mark.parametrize("text", ["a\nb", "a\r\nX: y", "\x00", "\x85"])
def test_warnings_that_are_invalid_in_a_header_are_omitted(text: str) -> None:
    assert warned(text, "b") == ['299 - "b"']


def test_warnings_are_truncated_above_the_total_limit() -> None:
    assert warned("x" * 5000) == [f'299 - "{"x" * 256}"']
    assert len(warned(*(f"{n} {'x' * 300}" for n in range(10_000)))) == 16


def test_shared_response_is_not_mutated() -> None:
    shared = Response(404)
    assert with_warnings(shared, ["a"]).headers
    assert shared.headers == ()


def test_cache_control_header_is_not_duplicated():
    date = encoding.DateHeader(lambda: 0.0).line()
    for name in ("Cache-Control", "cache-control"):
        own = Response(200, b"", headers=((name, "public"),))
        assert encoding.head(own, date, b"", close=False).lower().count(b"cache-control") == 1
    assert b"Cache-Control: no-cache, private\r\n" in encoding.head(Response(200), date, b"", close=False)
