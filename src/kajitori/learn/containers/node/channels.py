"""The servers, sockets and requests of a program, by number. The public methods of `Channels` are its actions."""

import asyncio
import itertools
from base64 import b64decode, b64encode
from collections.abc import Callable, Coroutine
from contextlib import ExitStack
from dataclasses import replace
from functools import partial

from kajitori.kit.translations import Message
from kajitori.learn.containers.machine import machine_of, not_simulated
from kajitori.learn.containers.network import ANY_ADDRESS, Loopback
from kajitori.learn.shell.call import Call
from kajitori.learn.shell.filesystem import decode, encode, printable
from kajitori.learn.shell.requests import connect, new_request, send
from kajitori.learn.traffic.responses import CONNECT, Fault, Listener, Request, Response, failed
from kajitori.learn.traffic.routing import LOCALHOST
from kajitori.learn.traffic.sockets import Socket
from kajitori.why.explanation import WhyError

CHANNELS_MAX = 500
"""Beyond half of this number, a server rejects connections. A program that opens more ends."""
_CODES: dict[Fault | None, str] = {
    Fault.UNKNOWN_HOST: "ENOTFOUND",
    Fault.TIMEOUT: "ETIMEDOUT",
    Fault.EMPTY: "ECONNRESET",
}
_CLOSED = failed(Fault.EMPTY, Message("the server has closed the connection"))
_Pairs = list[list[str]]


def _base64(text: str) -> str:
    return b64encode(encode(text)).decode()


def _clean(pairs: _Pairs) -> list[tuple[str, str]]:
    return [(printable(name), printable(text)) for name, text in pairs]


class Channels:
    """`post` takes a channel's number, an event and its values. Its result is set when the program takes the event."""

    def __init__(self, call: Call, post: Callable[..., asyncio.Event]) -> None:
        self._call, self._machine, self._post = call, machine_of(call), post
        self._open: dict[int, ExitStack] = {}
        self._sockets: dict[int, Socket] = {}
        self._responses: dict[int, asyncio.Queue[Response]] = {}
        self._numbers = itertools.count(-1, -1)

    def _resources_of(self, number: int) -> ExitStack:
        if len(self._open) >= CHANNELS_MAX:
            raise not_simulated(self._call, Message(t"a process with more than {CHANNELS_MAX} connections"))
        self.close(number)
        return self._open.setdefault(number, ExitStack())

    def _start(
        self, number: int, work: Callable[[], Coroutine[None, None, None]], socket: Socket | None = None
    ) -> None:
        resources = self._resources_of(number)
        resources.callback(asyncio.create_task(work()).cancel)
        if socket:
            self._sockets[number] = socket
            resources.callback(lambda: self._sockets.pop(number).close())

    def close(self, number: int) -> None:
        self._open.pop(number, ExitStack()).close()

    def close_all(self) -> None:
        for number in list(self._open):
            self.close(number)

    def listen(self, number: int, scheme: str, host: str, port: int) -> None:
        network = self._machine.network
        if host not in (*ANY_ADDRESS, *LOCALHOST) and network.address_of(host) != network.address:
            self._post(number, "error", "EADDRNOTAVAIL", "address not available")
        elif port in network.listeners:
            self._post(number, "error", "EADDRINUSE", "address already in use")
        else:
            listener: Listener = partial(self._accept, number, scheme)
            listener = Loopback(listener) if host in LOCALHOST else listener
            self._resources_of(number).enter_context(self._machine.listening(int(port), listener))
            self._post(number, "listening")

    async def _accept(self, server: int, scheme: str, request: Request) -> Response:
        if request.method == CONNECT and not (request.socket and scheme == "tcp"):
            return Response(200)
        if request.url.scheme != scheme:
            fault = Fault.NOT_SIMULATED if scheme == "tcp" else Fault.EMPTY
            return failed(fault, Message(t"the server on this port does not speak {request.url.scheme}"))
        if len(self._open) >= CHANNELS_MAX // 2:
            return _CLOSED
        number = next(self._numbers)
        if request.socket:
            request.socket.is_accepted = True
            self._post(server, "connection", number, request.client)
            self._start(number, partial(self._relay, number, request.socket), request.socket)
            return Response(200)
        response = await self._serve(server, number, request)
        return replace(response, body="") if request.method == "HEAD" or response.status in (204, 304) else response

    async def _serve(self, server: int, number: int, request: Request) -> Response:
        headers = dict(request.headers)
        if request.body or request.method in ("POST", "PUT"):  # clients also send the length of an empty body
            headers["content-length"] = str(len(encode(request.body)))
        responses = self._responses[number] = asyncio.Queue[Response]()
        self._resources_of(number).callback(responses.put_nowait, _CLOSED)
        message = request.method, request.target, list(headers.items()), _base64(request.body)
        self._post(server, "connection", number, request.client, message)
        try:
            return await responses.get()
        except asyncio.CancelledError:
            self._post(number, "data", "")
            raise
        finally:
            self._responses.pop(number, None)

    def respond(self, number: int, status: int, headers: _Pairs, body: str) -> None:
        if responses := self._responses.pop(number, None):
            responses.put_nowait(Response(int(status) % 1000, decode(b64decode(body)), headers=tuple(_clean(headers))))

    def _report_fault(self, number: int, fault: Fault | None, host: str, port: int) -> None:
        self._post(
            number, "error", _CODES.get(fault, "ECONNREFUSED"), self._machine.network.address_of(host) or host, port
        )

    def request(self, number: int, method: str, url: str, headers: _Pairs, body: str) -> None:
        async def fetch() -> None:
            [response] = await send(self._call, sent, 0)
            if response.fault:
                self._report_fault(number, response.fault, sent.url.host, sent.url.port)
            else:
                self._post(number, "response", response.status, response.headers, _base64(response.body))

        try:
            usual = new_request(url, "", (), None)
        except WhyError:
            self._post(number, "error", "ENOTFOUND", url, 0)
            return
        given = {"host": usual.headers["host"]} | {name.lower(): text for name, text in _clean(headers)}
        sent = Request(usual.url, str(method), given, decode(b64decode(body)))
        self._start(number, fetch)

    def connect(self, number: int, host: str, port: int) -> None:
        async def open_and_relay() -> None:
            if fault := await connect(self._call, socket, host, port):
                self._report_fault(number, fault, host, port)
                return
            self._post(number, "connect", self._machine.network.address_of(host))
            if not socket.peer.is_accepted:
                if await socket.peer.read():
                    self._machine.report_gap(Message(t"raw TCP data for the server at {host}:{port}"))
                socket.close()
            await self._relay(number, socket)

        self._start(number, open_and_relay, socket := Socket())

    async def _relay(self, number: int, socket: Socket) -> None:
        while data := await socket.read():
            await self._post(number, "data", b64encode(data).decode()).wait()
        self._post(number, "data", "")

    def send(self, number: int, data: str) -> None:
        if (socket := self._sockets.get(number)) and data:
            socket.write(b64decode(data))
        elif socket:
            socket.end()

    def resolve(self, number: int, host: str) -> None:
        async def look_up() -> None:
            network = self._machine.network
            addresses = await network.resolve(host)
            if not addresses and network.is_outside(host):
                self._machine.report_gap(Message(t"the Internet ({host})"))
            self._post(number, "addresses", addresses)

        self._start(number, look_up)

    def read(self, number: int) -> None:
        async def read_input() -> None:
            self._post(number, "data", _base64(await self._call.stdin.read()))

        self._start(number, read_input)
