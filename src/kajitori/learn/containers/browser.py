"""The requests of the browser pane. A page is untrusted, so its requests get what a real browser would allow."""

from base64 import b64decode, b64encode
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from email.utils import parsedate_to_datetime
from http import HTTPStatus
from http.cookies import CookieError, SimpleCookie

from kajitori.api.kinds import networking
from kajitori.api.meta import Object
from kajitori.kit.cache import BoundedCache
from kajitori.kit.clock import Clock, within
from kajitori.kit.translations import Message, translate
from kajitori.learn.containers.network import MINIKUBE_ADDRESS, Fabric, TerminalNetwork
from kajitori.learn.shell.filesystem import decode, encode, printable
from kajitori.learn.shell.requests import REDIRECTS_MAX, explain, new_request, redirection
from kajitori.learn.traffic.responses import Fault, Request, Response, failed
from kajitori.learn.traffic.routing import LOCALHOST
from kajitori.why.http_request import HttpRequest

TIMEOUT_S = 60
_COOKIES_MAX, _COOKIE_BYTES_MAX, _HOSTS_MAX = 50, 4096, 100
_FORBIDDEN = ("host", "cookie", "origin", "content-length", "user-agent")
_PHRASES = {each.value: each.phrase for each in HTTPStatus}
_EMBEDDABLE = ("image/", "font/", "text/css", "text/javascript", "application/javascript")
_TEXTS: Mapping[str, Callable[[str], Message]] = {
    "outside": lambda subject: Message(
        t"this browser is outside the cluster, and has no Internet: it cannot reach {subject}. "
        t"Open the host of an Ingress, a NodePort, a LoadBalancer, or a port of `kubectl port-forward`"
    ),
    "cors": lambda subject: Message(t"blocked by CORS: the response has no Access-Control-Allow-Origin for {subject}"),
    "redirects": lambda subject: Message(t"{subject} redirects too many times"),
    "timeout": lambda subject: Message(t"{subject} took too long to respond"),
}


def _origin_of(url: HttpRequest) -> str:
    return replace(url, path="", query="").url


class Browser:
    def __init__(self, fabric: Fabric, clock: Clock) -> None:
        self._fabric, self._clock = fabric, clock
        self._network = TerminalNetwork(fabric, lambda: "(browser)")
        self._cookies: BoundedCache[str, dict[str, tuple[str, float]]] = BoundedCache(_HOSTS_MAX)
        """The value and the expiry, by host and name."""
        self._language = "en"

    def _fail(self, fault: Fault, kind: str, subject: str) -> Response:
        return failed(fault, translate(_TEXTS[kind](subject), self._language))

    async def fetch(self, url: str, method: str, headers: list[str], body: str, origin: str, language: str) -> Object:
        """`origin` is that of the page, or empty for a navigation. Bodies are in base64. Raises WhyError."""
        self._language = language
        allowed = (each for each in headers if each.partition(":")[0].lower() not in _FORBIDDEN)
        request = new_request(url, "Mozilla/5.0 (Kajitori playground)", allowed, None)
        request = replace(request, method=method, body=decode(b64decode(body)))
        first = request
        for _ in range(REDIRECTS_MAX):
            response = await self._send_as(origin, request)
            if (following := redirection(request, response)) is None:
                break
            request = following
        else:
            response = self._fail(Fault.EMPTY, "redirects", request.url.host)
        return {
            "url": printable(request.url.url),
            "method": request.method,
            "redirected": request is not first,
            "status": response.status,
            "statusText": _PHRASES.get(response.status, ""),
            "headers": [
                [name.lower(), printable(text)] for name, text in response.headers if name.lower() != "set-cookie"
            ],
            "body": b64encode(encode(response.body)).decode(),
            "server": response.server or (response.pod and f"pod/{response.pod}"),
            "fault": response.fault or "",
            "reason": printable(explain(response.reason, language)),
        }

    async def _send_as(self, origin: str, request: Request) -> Response:
        def allows(response: Response) -> bool:
            return bool(response.fault) or response.header("access-control-allow-origin") in ("*", origin)

        if origin in ("", _origin_of(request.url)):
            return await self._send_with_cookies(request)
        request = replace(request, headers={**request.headers, "origin": origin})
        if request.method not in ("GET", "HEAD", "POST") or "json" in request.headers.get("content-type", ""):
            headers = {
                "host": request.headers["host"],
                "origin": origin,
                "access-control-request-method": request.method,
            }
            if not allows(await self._send(Request(request.url, "OPTIONS", headers))):
                return self._fail(Fault.EMPTY, "cors", origin)
        response = await self._send(request)
        is_allowed = allows(response) or response.header("content-type").startswith(_EMBEDDABLE)
        return response if is_allowed else self._fail(Fault.EMPTY, "cors", origin)

    async def _send_with_cookies(self, request: Request) -> Response:
        host, now_s = request.url.host, self._clock.now()
        jar = self._cookies.get(host) or {}
        if valid := [f"{name}={text}" for name, (text, until_s) in jar.items() if until_s > now_s]:
            request = replace(request, headers={**request.headers, "cookie": "; ".join(valid)})
        response = await self._send(request)
        for text in (text for name, text in response.headers if name.lower() == "set-cookie"):
            with suppress(CookieError, ValueError):
                for name, each in SimpleCookie(text[:_COOKIE_BYTES_MAX]).items():
                    until_s = parsedate_to_datetime(each["expires"]).timestamp() if each["expires"] else float("inf")
                    cookie = each.coded_value, now_s + int(each["max-age"]) if each["max-age"] else until_s
                    kept = list((self._cookies.get(host) or {}).items())[1 - _COOKIES_MAX :]
                    self._cookies[host] = dict(kept) | {name: cookie}
        return response

    def _entrance(self, url: HttpRequest) -> str:
        """The address at which a request enters the cluster; empty if there is none."""
        host = self._fabric.resolve_outside(url.host)
        if host in (*LOCALHOST, MINIKUBE_ADDRESS) or self._fabric.is_public(host):
            return host
        ingresses = self._fabric.objects.cached_list(networking.INGRESS)
        rules = (rule for each in ingresses for rule in each["spec"].get("rules") or ())
        return "localhost" if url.virtual_host(rule["host"] for rule in rules if rule.get("host")) else ""

    async def _send(self, request: Request) -> Response:
        if not (entrance := self._entrance(request.url)):
            return self._fail(Fault.UNKNOWN_HOST, "outside", request.url.host)
        headers = {"accept-language": self._language or "en", **request.headers}
        sent = replace(request, url=replace(request.url, host=entrance), headers=headers, is_untrusted=True)
        try:
            return (await within(self._clock, TIMEOUT_S, self._network.send(sent))).responses[0]
        except TimeoutError:
            return self._fail(Fault.TIMEOUT, "timeout", request.url.host)
