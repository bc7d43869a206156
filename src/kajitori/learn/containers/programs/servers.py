"""The server that an image's entry describes, the httpd of BusyBox, and what all servers share."""

import asyncio
import posixpath
import re
import time
from collections.abc import Iterable
from contextlib import ExitStack, suppress
from dataclasses import replace
from fnmatch import fnmatchcase
from functools import partial
from urllib.parse import parse_qsl, unquote

from kajitori.kit.translations import Message
from kajitori.learn.containers.bases import version_of
from kajitori.learn.containers.images import expand
from kajitori.learn.containers.machine import machine_of, not_simulated
from kajitori.learn.shell.call import TERM, BrokenPipe, Call, Failure
from kajitori.learn.shell.filesystem import DIRECTORY, FILE, FileSystem, encode
from kajitori.learn.shell.processes import SIGNALS, Run, spawn, wait_for
from kajitori.learn.shell.requests import status_line
from kajitori.learn.shell.scripts import Interpreter
from kajitori.learn.shell.streams import Input
from kajitori.learn.shell.utilities import options
from kajitori.learn.traffic.responses import CONNECT, Fault, Listener, Request, Response, failed

HTML = ("Content-Type", "text/html")
_TYPES = {".html": "text/html", ".htm": "text/html", ".txt": "text/plain", ".json": "application/json"}
_TYPES |= {".css": "text/css", ".js": "application/javascript", ".svg": "image/svg+xml", ".ico": "image/x-icon"}
_TYPES |= {f".{name}": f"image/{name}" for name in ("gif", "jpeg", "png", "webp")} | {".jpg": "image/jpeg"}


def variables_of(call: Call) -> dict[str, str]:
    """For the templates of an image."""
    machine = machine_of(call)
    now = time.strftime("%Y/%m/%d %H:%M:%S", time.gmtime(machine.clock.now()))
    return {**call.env, "time": now, "ip": machine.network.address, "version": version_of(machine.image)}


def as_lines(text: str) -> str:
    return text and text.removesuffix("\n") + "\n"


def parse_port(call: Call, address: str) -> int:
    if not re.fullmatch(r"[0-9]{1,5}", port := address.rpartition(":")[2]) or int(port) > 65535:
        raise Failure(f"{call.name}: invalid port '{address}'")
    return int(port)


async def accept(call: Call, respond: Listener, scheme: str, request: Request) -> Response:
    """A connection to a server of one protocol."""
    machine = machine_of(call)
    if request.method == CONNECT:
        return Response(200)
    if request.url.scheme != scheme:
        return failed(Fault.EMPTY, Message(t"the server on this port does not speak {request.url.scheme}"))
    if not request.headers.get("user-agent", "").startswith("kube-"):
        await machine.compute(machine.image.server.request_cpu_s)
    with suppress(Failure, BrokenPipe, OSError):
        if call.pid in machine.processes:
            return await respond(request)
    return failed(Fault.EMPTY, Message("the server has closed the connection"))


async def until_stopped(call: Call) -> None:
    stopped = asyncio.Event()
    call.process.handlers |= dict.fromkeys((TERM, SIGNALS["INT"], SIGNALS["QUIT"]), stopped.set)
    await stopped.wait()


async def start_daemon(call: Call, run: Run) -> int:
    """Returns when it listens or has failed."""
    before, daemon = len(call.machine.network.listeners), spawn(call, call.process.command, run)
    await asyncio.sleep(0)
    while not (daemon.task.done() or daemon.handlers or len(call.machine.network.listeners) > before):
        await call.machine.clock.sleep(0.1)
    return await wait_for(daemon) if daemon.task.done() else 0


def clean_path(request: Request) -> str:
    path = unquote(request.url.path)
    clean = posixpath.normpath("/" + path.lstrip("/"))
    return clean + "/" * (path.endswith("/") and clean != "/")


def static_file(files: FileSystem, path: str, request: Request, indexes: Iterable[str] = ("index.html",)) -> Response:
    """An error has no body. A directory without an index is 403."""
    if files.kind(path) == DIRECTORY:
        if not request.url.path.endswith("/"):
            return Response(301, headers=(("Location", f"{request.url.path}/"),))
        path = next((f"{path}/{name}" for name in indexes if files.kind(f"{path}/{name}") == FILE), path)
    try:
        media_type = _TYPES.get(posixpath.splitext(path)[1], "application/octet-stream")
        return Response(200, files.read(path), headers=(("Content-Type", media_type),))
    except OSError as error:
        return Response(404 if isinstance(error, FileNotFoundError) else 403)


def _with_error_page(response: Response) -> Response:
    page = "<html><head><title>{0}</title></head><body><h1>{0}</h1></body></html>\n".format(
        status_line(response.status)
    )
    return response if response.status == 200 else replace(response, body=page, headers=(HTML, *response.headers))


async def httpd(call: Call) -> int:
    flags, machine = options("httpd", "f v p= h=", call.arguments, 0), machine_of(call)
    if machine.files.kind(root := call.path(flags.text("h", "."))) != DIRECTORY:
        raise Failure(f"httpd: can't change directory to '{flags.text('h')}': No such file or directory")

    async def respond(request: Request) -> Response:
        if request.url.path.startswith("/cgi-bin/"):
            raise not_simulated(call, "httpd /cgi-bin/")
        response = static_file(machine.files, root + clean_path(request), request)
        response = replace(response, status={403: 404, 301: 302}.get(response.status, response.status))
        if "v" in flags:
            call.err(f"[::ffff:{request.client}]: response:{response.status}\n")
        return _with_error_page(response)

    async def serve(own: Call) -> int:
        with machine.listening(parse_port(own, flags.text("p", "80")), partial(accept, own, respond, "http")):
            await asyncio.Event().wait()
        return 0

    return await (serve(call) if "f" in flags else start_daemon(call, serve))


class _Described:
    def __init__(self, call: Call) -> None:
        self._call, self._machine = call, machine_of(call)
        self._server = self._machine.image.server
        self._began_s = self._machine.clock.monotonic()
        self._count = 0
        self._settings = self._read_flags()

    def _read_flags(self) -> dict[str, str]:
        call, image, found = self._call, self._machine.image, {}
        words = [] if tuple(call.arguments) == (*image.entrypoint, *image.cmd)[1:] else list(call.arguments)
        while words:
            name, equals, text = (word := words.pop(0)).lstrip("-").partition("=")
            if name in self._server.flags and word.startswith("-"):
                found[name] = text if equals or not words else words.pop(0)
            elif call.pid == 1:
                self._machine.report_gap(f"{call.name} {word}")
            else:
                raise not_simulated(call, f"{call.name} {word}")
        return found

    def _variables(self) -> dict[str, str]:
        uptime_s = int(self._machine.clock.monotonic() - self._began_s)
        return variables_of(self._call) | self._settings | {"uptime": str(uptime_s), "count": str(self._count)}

    async def run(self) -> int:
        call, server = self._call, self._server
        if server.requires and not any(map(call.env.get, server.requires)):
            raise Failure(expand(server.error, self._variables()))
        with ExitStack() as stack:
            stack.enter_context(self._machine.allocating(server.memory_bytes))
            if server.port:
                port = parse_port(call, expand(server.port, self._variables()))
                self._settings["port"] = str(port)
                scheme = "http" if server.root or server.responses else ""
                if not scheme:
                    self._machine.report_gap(Message(t"{server.name} (it only accepts connections on port {port})"))
                stack.enter_context(self._machine.listening(port, partial(accept, call, self._respond, scheme)))
            call.out(as_lines(expand(server.logs, self._variables())))
            await until_stopped(call)
        return 0

    async def _respond(self, request: Request) -> Response:
        server, path = self._server, clean_path(request)
        self._count += 1
        variables = self._variables() | {f"query_{name}": text for name, text in parse_qsl(request.url.query)}
        variables |= {"client": request.client, "method": request.method, "path": request.target}
        variables["host"] = request.headers.get("host", "")
        variables["body"] = request.body
        variables["headers"] = "".join(f"{name.title()}: {text}\n" for name, text in request.headers.items())
        text = next((text for pattern, text in server.responses.items() if fnmatchcase(path, pattern)), None)
        if text is None:
            found = static_file(self._machine.files, server.root + path, request) if server.root else Response(404)
            response = _with_error_page(found)
        elif text.startswith("#!"):
            response = await self._run_script(text, variables, request.body)
        else:
            media_type = HTML if text.startswith("<") else ("Content-Type", "text/plain")
            response = Response(200, expand(text, variables), headers=(media_type,))
        variables |= {"status": str(response.status), "bytes": str(len(encode(response.body)))}
        self._call.out(as_lines(expand(server.request_log, variables)))
        return response

    async def _run_script(self, source: str, variables: dict[str, str], body: str) -> Response:
        output, shell = Input(), Interpreter("sh", {"cwd": self._call.cwd, "exported": variables}, self._call.pid)
        call = replace(self._call, stdin=Input.of(body), out=output.write)
        code = await wait_for(spawn(call, ["sh"], partial(shell.run_to_exit, source=source)))
        output.close()
        if self._machine.is_out_of_memory:
            raise BrokenPipe
        return Response(500 if code else 200, await output.read_until())


async def described(call: Call) -> int:
    return await _Described(call).run()
