"""Sends the requests of curl, wget and other clients."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from http import HTTPStatus
from urllib.parse import urljoin

from kajitori.kit.clock import within
from kajitori.kit.translations import Message, translate
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.filesystem import encode
from kajitori.learn.traffic.responses import CONNECT, Fault, Request, Response, failed
from kajitori.learn.traffic.sockets import Socket
from kajitori.why.http_request import HttpRequest

CONNECT_TIMEOUT_S = 130
"""How long Linux tries to connect."""
REDIRECTS_MAX = 20
_ENABLE_INGRESS = Message("; `minikube addons enable ingress` creates it")
_PHRASES = {each.value: each.phrase for each in HTTPStatus}
_PUBLIC = re.compile(r".+\.([a-z]{2,3}|info|cloud|tech)")
_RESERVED = re.compile(r"(.+\.)?(svc|pod|example\.(com|net|org))")
"""Names of the cluster, and those that tutorials give to an Ingress."""
_PLAIN_HEADERS = {"host", "user-agent", "accept"}


def status_line(status: int) -> str:
    return f"{status} {_PHRASES.get(status, '')}".rstrip()


def head_lines(response: Response) -> list[str]:
    """A scripted pod sends no headers."""
    headers = list(response.headers)
    if headers and not response.header("content-length"):
        headers.append(("Content-Length", str(len(encode(response.body)))))
    return [f"HTTP/1.1 {status_line(response.status)}", *(f"{name}: {text}" for name, text in headers)]


def new_request(address: str, agent: str, headers: Iterable[str], body: str | None) -> Request:
    """Raises WhyError."""
    url = HttpRequest.of(address if "://" in address else f"http://{address}")
    own = {"host": url.url.split("/")[2], "user-agent": agent, "accept": "*/*"}
    own |= {} if body is None else {"content-type": "application/x-www-form-urlencoded"}
    own |= {name.lower(): text.strip() for name, _, text in (each.partition(":") for each in headers)}
    return Request(url, "GET" if body is None else "POST", own, body or "")


def redirection(request: Request, response: Response) -> Request | None:
    """Raises WhyError."""
    if response.status // 100 != 3 or not (location := response.header("location")):
        return None
    following = new_request(urljoin(request.url.url, location), request.headers["user-agent"], (), None)
    if (following.url.host, following.url.port) == (request.url.host, request.url.port):
        following = replace(following, headers=request.headers)
    return replace(following, method=request.method, body=request.body) if response.status >= 307 else following


async def send(
    call: Call, request: Request, timeout_s: float, count: int = 1, notes: list[str] | None = None
) -> Sequence[Response]:
    """In a terminal, a timeout comes at once, and `notes` gets the causes of errors. A `timeout_s` of 0 is none.
    Raises Failure if a download fails."""
    machine, timeout_s = call.machine, min(timeout_s or CONNECT_TIMEOUT_S, CONNECT_TIMEOUT_S)
    try:
        found = await within(machine.clock, timeout_s * count, machine.network.send(request, count))
    except TimeoutError:
        return [failed(Fault.TIMEOUT, "")]
    if found.responses[0].fault is Fault.UNKNOWN_HOST and is_download(call, request):
        return [await download(call, request)]
    if machine.terminal and notes is not None:
        explained = (e for e in found.responses if e.fault is Fault.NOT_SIMULATED or not machine.terminal.is_exam)
        notes += [*found.notes, *(each.reason for each in explained if each.reason)]
    elif not machine.terminal:
        for gap in (*found.notes, *(each.reason for each in found.responses if each.fault is Fault.NOT_SIMULATED)):
            machine.report_gap(gap)
        if found.responses[0].fault is Fault.TIMEOUT:
            await machine.pace.sleep(timeout_s)
    return found.responses


async def connect(call: Call, socket: Socket, host: str, port: int) -> Fault | None:
    """Offers the socket's peer to a server."""
    [response] = await send(call, Request(HttpRequest("tcp", host, port, "/", ""), CONNECT, socket=socket.peer), 0)
    return response.fault


def explain(reason: str, language: str) -> str:
    """For the playground, where a command creates the IngressClass that most tutorials name."""
    lacks_class = re.search(r"(?i)class \W?nginx\b(?!-)", reason)
    return translate(reason + _ENABLE_INGRESS if lacks_class else reason, language)


def print_notes(call: Call, notes: Iterable[str]) -> None:
    for note in dict.fromkeys(notes):
        text = (
            explain(note, call.context.language) if call.context.containers else translate(note, call.context.language)
        )
        call.err(call.context.translate(Message("note: ")) + text + "\n")


def is_download(call: Call, request: Request) -> bool:
    """Whether the page can fetch a URL whose host the cluster does not know, after the learner agrees. Browsers block
    plain HTTP to other sites."""
    terminal, host = call.machine.terminal, request.url.host
    is_public = bool(_PUBLIC.fullmatch(host)) and not _RESERVED.fullmatch(host)
    return bool(terminal and terminal.containers) and request.url.scheme == "https" and is_public


async def download(call: Call, request: Request) -> Response:
    """Raises Failure."""
    context = call.context
    if request.method != "GET" or request.headers.keys() - _PLAIN_HEADERS:
        problem = context.translate(Message("another site gets only a GET without headers"))
    elif "error" in (result := await context.ask("fetch", {"url": request.url.url})):
        problem = result["error"]
    elif re.search("[\0\ufffd]", result["text"]):
        problem = context.translate(Message("only UTF-8 text can be downloaded"))
    else:
        return Response(200, result["text"])
    raise Failure(f"{call.name}: {request.url.url}: {problem}")
