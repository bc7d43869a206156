"""The nginx directives in `configuration-snippet` and `auth-snippet` that only set headers.

Any other directive raises ValueError: it may restrict access, so the snippet cannot be applied in part.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from kajitori.network.envoy.resources.settings import Header, ResponseHeader
from kajitori.network.ingress.annotations import values as values

_TOKEN = re.compile(r"""\s+|#[^\n]*|(;)|"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([^\s;"'][^\s;]*)""", re.DOTALL)
_ESCAPED = re.compile(r"""\\(["'\\])""")
_DIRECTIVES_MAX = 100
_BY_ENVOY = ("upgrade", "connection")
"""Snippets set these headers to enable WebSockets, which always work here."""


@dataclass(frozen=True, slots=True)
class Snippet:
    request: tuple[Header, ...] = ()
    response: tuple[ResponseHeader, ...] = ()


def snippet(text: str) -> Snippet:
    request: list[Header] = []
    response: list[ResponseHeader] = []
    for words in _directives(text):
        match words:
            case ["proxy_set_header", name, _] if name.lower() in _BY_ENVOY:
                pass
            case ["proxy_http_version", "1.1"]:
                pass
            case ["proxy_set_header", name, value]:
                request.append(("host" if name.lower() == "host" else values.header_name(name), values.text(value)))
            case ["more_set_input_headers", *lines] if not any(line.startswith("-") for line in lines):
                request += map(_header, lines)
            case ["add_header", name, value, *always] if always in ([], ["always"]):
                response.append(("add" if always else "add_on_success", values.header_name(name), values.text(value)))
            case ["more_set_headers", *lines] if not any(line.startswith("-") for line in lines):
                response += [("set", *_header(line)) for line in lines]
            case ["more_clear_headers" | "proxy_hide_header", *names] if not any(n.startswith("-") for n in names):
                response += [("set", values.header_name(name.removesuffix(":")), "") for name in names]
            case _:
                raise ValueError(f"has the directive {words[0]!r}, which is not supported in this form")
    if len(request) + len(response) > _DIRECTIVES_MAX:
        raise ValueError(f"sets more than {_DIRECTIVES_MAX} headers")
    return Snippet(tuple(request), tuple(response))


def auth_snippet(text: str) -> tuple[Header, ...]:
    found = snippet(text)
    if found.response:
        raise ValueError("sets response headers; only proxy_set_header is supported")
    return found.request


def _header(line: str) -> Header:
    name, _, value = line.partition(":")
    return values.header_name(name), values.text(value.strip())


def _directives(text: str) -> Iterator[list[str]]:
    words: list[str] = []
    at = 0
    while at < len(text):
        token = _TOKEN.match(text, at)
        if token is None:
            raise ValueError("has an unclosed quote")
        at = token.end()
        if token[1] and words:
            yield words
            words = []
        elif token.lastindex and not token[1]:
            words.append(_ESCAPED.sub(r"\1", token[token.lastindex]))
    if words:
        raise ValueError(f"has no semicolon after {words[0]!r}")
