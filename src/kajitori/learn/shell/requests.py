"""Sends the requests of curl, wget and other clients."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from http import HTTPStatus
from urllib.parse import urljoin

from kajitori.kit.clock import within
from kajitori.learn.shell.call import Call
from kajitori.learn.shell.downloads import download, is_download
from kajitori.learn.shell.filesystem import encode
from kajitori.learn.traffic.responses import Fault, Request, Response, failed
from kajitori.why.http_request import HttpRequest
from kajitori.why.translations import translate_reason

CONNECT_TIMEOUT_S = 130
"""How long Linux tries to connect."""
REDIRECTS_MAX = 20
_PHRASES = {each.value: each.phrase for each in HTTPStatus}


def status_line(status: int) -> str:
    return f"{status} {_PHRASES.get(status, '')}".rstrip()


def head_lines(response: Response) -> list[str]:
    """A scripted pod sends no headers."""
    length = {"Content-Length": str(len(encode(response.body)))} if response.headers else {}
    headers = dict(response.headers) | length
    return [f"HTTP/1.1 {status_line(response.status)}", *(f"{name}: {text}" for name, text in headers.items())]


def new_request(address: str, agent: str, headers: Iterable[str], body: str | None) -> Request:
    """Raises WhyError."""
    url = HttpRequest.of(address if "://" in address else f"http://{address}")
    own = {"host": url.url.split("/")[2], "user-agent": agent, "accept": "*/*"}
    own |= {} if body is None else {"content-type": "application/x-www-form-urlencoded"}
    own |= {name.lower(): text.strip() for name, _, text in (each.partition(":") for each in headers)}
    return Request(url, "GET" if body is None else "POST", own, body or "")


def redirection(request: Request, response: Response) -> Request | None:
    """Raises WhyError."""
    if response.status // 100 != 3 or not (location := dict(response.headers).get("Location")):
        return None
    following = new_request(urljoin(request.url.url, location), request.headers["user-agent"], (), None)
    return replace(following, headers=request.headers) if following.url.host == request.url.host else following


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
        notes += [*found.notes, *(each.reason for each in found.responses if each.reason)]
    elif not machine.terminal:
        for gap in (*found.notes, *(each.reason for each in found.responses if each.fault is Fault.NOT_SIMULATED)):
            machine.report_gap(gap)
        if found.responses[0].fault is Fault.TIMEOUT:
            await machine.pace.sleep(timeout_s)
    return found.responses


def print_notes(call: Call, notes: Iterable[str]) -> None:
    for note in dict.fromkeys(notes):
        call.err(call.context.text("note: ", "注意: ") + translate_reason(note, call.context.language) + "\n")
