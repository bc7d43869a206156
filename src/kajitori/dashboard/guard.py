"""Decides which requests come from the user's own page. Other local users and other web pages reach loopback too."""

import hmac
import secrets
from collections.abc import Callable
from http import HTTPStatus

from kajitori.kit.http_messages import Failure, Request
from kajitori.kit.websocket import offered_protocols

TOKEN_PROTOCOL = "token."
"""A browser cannot add headers to a WebSocket, so the token is offered as a subprotocol with this prefix."""


def security_headers(host: str = "", nonce: str = "") -> dict[str, str]:
    """The headers of every response. `host` and `nonce` are for the page; the editor and the terminal add styles."""
    page = (
        "script-src 'self'",
        f"style-src 'self' 'nonce-{nonce}'",
        "img-src 'self' data:",
        f"connect-src 'self' ws://{host}",
        "require-trusted-types-for 'script'",
        "trusted-types worker",
    )
    policy = ("default-src 'none'", "base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'")
    return {
        "Content-Security-Policy": "; ".join((*policy, *(page if nonce else ()))),
        "X-Frame-Options": "DENY",
        "X-Content-Type-Options": "nosniff",
        "Referrer-Policy": "same-origin",
        "Cross-Origin-Opener-Policy": "same-origin",
        "Cross-Origin-Resource-Policy": "same-origin",
        "Cache-Control": "no-store",
    }


class Guard:
    """`announce` gets each sign-in URL. A code works once; using it creates the next one. Checks raise Failure."""

    def __init__(self, port: int, announce: Callable[[str], None]) -> None:
        suffix = "" if port == 80 else f":{port}"
        self._hosts = (f"127.0.0.1{suffix}", f"localhost{suffix}")
        self._announce = announce
        self._token = secrets.token_urlsafe(32)
        self._new_code()

    def _new_code(self) -> None:
        self._code = secrets.token_urlsafe(24)
        self._announce(f"http://{self._hosts[0]}/#code={self._code}")

    def check_host(self, request: Request) -> None:
        """Stops DNS rebinding, in which another site's name resolves to loopback."""
        if (host := _only(request, "host")) not in self._hosts:
            raise Failure(HTTPStatus.FORBIDDEN, f"the host {host!r} is not allowed: open http://{self._hosts[0]}/")

    def check_origin(self, request: Request) -> None:
        if _only(request, "origin") != f"http://{request.header('host')}":
            raise Failure(HTTPStatus.FORBIDDEN, "the request does not come from the dashboard's own page")

    def check_token(self, request: Request) -> None:
        offered = offered_protocols({"sec-websocket-protocol": request.header("sec-websocket-protocol")})
        tokens = [each.removeprefix(TOKEN_PROTOCOL) for each in offered if each.startswith(TOKEN_PROTOCOL)]
        if not _same(tokens[0] if tokens else request.bearer_token, self._token):
            raise Failure(HTTPStatus.UNAUTHORIZED, "not signed in: open the URL that `kajitori dashboard` printed last")

    def exchange(self, code: str) -> str:
        if not _same(code, self._code):
            raise Failure(HTTPStatus.UNAUTHORIZED, "this code was used or is wrong: open the URL that was printed last")
        self._new_code()
        return self._token


def _only(request: Request, name: str) -> str:
    values = [value for key, value in request.headers if key.lower() == name]
    return values[0] if len(values) == 1 else ""


def _same(given: str, secret: str) -> bool:
    return hmac.compare_digest(given.encode(), secret.encode())
