"""Redis with strings and its configuration. A replica asks its primary, instead of keeping a copy."""

import json
import re
import shlex
from contextlib import suppress
from dataclasses import replace
from fnmatch import fnmatchcase
from functools import partial

from kajitori.learn.containers.images import expand
from kajitori.learn.containers.machine import machine_of
from kajitori.learn.containers.programs import servers
from kajitori.learn.containers.programs.load import parse_size
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.requests import send
from kajitori.learn.shell.streams import Keyboard, Screen
from kajitori.learn.shell.utilities import leading_options
from kajitori.learn.traffic.responses import Fault, Request, Response
from kajitori.why.http_request import HttpRequest

DATA_MAX = 1 << 20
_DEFAULTS = {"port": "6379", "maxmemory": "0", "maxmemory-policy": "noeviction", "appendonly": "no", "requirepass": ""}
_FAULTS = {Fault.UNKNOWN_HOST: "Name or service not known", Fault.TIMEOUT: "Connection timed out"}
Reply = str | int | list[str] | None
"""A text begins with + if it is a status, with - if an error, and with $ if a value."""


def _read_settings(call: Call) -> dict[str, str]:
    first, *lines = f" {' '.join(call.arguments)}".split(" --")
    if path := first.strip():
        lines = call.machine.files.read(call.path(path)).splitlines() + lines
    given = {words[0].lower(): " ".join(words[1:]).strip("\"'") for words in map(str.split, lines) if words}
    settings = _DEFAULTS | {
        name.replace("slaveof", "replicaof"): text for name, text in given.items() if name[0] != "#"
    }
    for name in sorted(settings.keys() - {*_DEFAULTS, "replicaof", "dir"}):
        call.machine.report_gap(f"redis-server --{name}")
    return settings | {"maxmemory": str(parse_size(call, settings["maxmemory"]))}


class _Server:
    def __init__(self, call: Call) -> None:
        self._call, self.settings = call, _read_settings(call)
        self._file = call.path(f"{self.settings.get('dir', '.')}/dump.rdb")
        self._data: dict[str, str] = {}
        with suppress(OSError, ValueError, TypeError):
            self._data.update(json.loads(call.machine.files.read(self._file)))

    def save(self) -> None:
        self._call.machine.files.write(self._file, json.dumps(self._data))

    async def respond(self, request: Request) -> Response:
        name, *words = json.loads(request.body)
        name, primary = name.lower(), self.settings.get("replicaof", "").split()
        reply: Reply
        if self.settings["requirepass"] not in ("", request.headers.get("password")):
            reply = "-NOAUTH Authentication required."
        elif name in ("set", "del", "incr", "flushall"):
            reply = "-READONLY You can't write against a read only replica." if primary else self._write(name, words)
            if self.settings["appendonly"] == "yes":
                self.save()
        elif primary and name in ("get", "keys", "exists", "dbsize"):
            url = replace(request.url, host=primary[0], port=servers.parse_port(self._call, primary[-1]))
            [response] = await send(self._call, replace(request, url=url, hops=request.hops + 1), 1)
            reply = "-MASTERDOWN Link with MASTER is down" if response.fault else json.loads(response.body)
        else:
            reply = self._read(name, words)
        return Response(200, json.dumps(reply))

    def _write(self, name: str, words: list[str]) -> Reply:
        data = self._data
        if name in ("set", "incr") and sum(map(len, (*data, *data.values(), *words))) > DATA_MAX:
            return f"-OOM the simulated Redis holds {DATA_MAX >> 20} MiB"
        match name, words:
            case "set", [key, text]:
                data[key] = text
            case "del", keys:
                return sum(data.pop(key, None) is not None for key in keys)
            case "incr", [key]:
                if not re.fullmatch(r"-?[0-9]{1,18}", data.get(key, "0")):
                    return "-ERR value is not an integer or out of range"
                data[key] = str(int(data.get(key, "0")) + 1)
                return int(data[key])
            case "flushall", []:
                data.clear()
            case _:
                return self._reject(name)
        return "+OK"

    def _read(self, name: str, words: list[str]) -> Reply:
        match name, words:
            case "ping", []:
                return "+PONG"
            case "auth", [_]:
                return "+OK"
            case "get", [key]:
                return f"${self._data[key]}" if key in self._data else None
            case "exists", keys:
                return sum(key in self._data for key in keys)
            case "dbsize", []:
                return len(self._data)
            case "keys", [pattern]:
                return [key for key in self._data if fnmatchcase(key, pattern)]
            case "config", [verb, setting] if verb.lower() == "get" and setting in self.settings:
                return [setting, self.settings[setting]]
            case "save", []:
                self.save()
                return "+OK"
        return self._reject(name)

    def _reject(self, name: str) -> Reply:
        self._call.machine.report_gap(f"Redis: {name.upper()}")
        return f"-ERR '{name}' with these arguments is not simulated in the playground"


async def server(call: Call) -> int:
    machine, redis = machine_of(call), _Server(call)
    port, described = servers.parse_port(call, redis.settings["port"]), machine.image.server
    listener = partial(servers.accept, call, redis.respond, "redis")
    with machine.allocating(described.memory_bytes), machine.listening(port, listener):
        call.out(expand(described.logs, servers.variables_of(call) | {"port": str(port)}))
        await servers.until_stopped(call)
    redis.save()
    return 0


def _format(reply: Reply, *, is_raw: bool) -> str:
    if isinstance(reply, list):
        numbered = (f'{number}) "{each}"' for number, each in enumerate(reply, 1))
        return "\n".join(reply) if is_raw else "\n".join(numbered) or "(empty array)"
    if isinstance(reply, str):
        return reply[1:] if is_raw else {"+": "{}", "-": "(error) {}", "$": '"{}"'}[reply[0]].format(reply[1:])
    if reply is None:
        return "" if is_raw else "(nil)"
    return str(reply) if is_raw else f"(integer) {reply}"


async def client(call: Call) -> int:
    flags = leading_options(call, "h= p# a= raw no-auth-warning")
    url = HttpRequest("redis", flags.text("h", "127.0.0.1"), flags.number("p", 6379), "/", "")
    headers = {"password": flags.text("a", call.env.get("REDISCLI_AUTH", ""))}

    async def run(words: list[str]) -> None:
        if words[0].lower() == "auth":
            headers["password"] = words[-1]
        [response] = await send(call, Request(url, "POST", headers, json.dumps(words)), 0)
        if response.fault or response.pod:
            reason = _FAULTS.get(response.fault or Fault.EMPTY, "Connection refused")
            raise Failure(f"Could not connect to Redis at {url.host}:{url.port}: {reason}")
        call.out(_format(json.loads(response.body), is_raw="raw" in flags or not isinstance(call.out, Screen)) + "\n")

    if flags.words:
        await run(flags.words)
        return 0
    stdin = call.stdin
    while line := await (stdin.read(f"{url.host}:{url.port}> ") if isinstance(stdin, Keyboard) else stdin.read_line()):
        if line.strip().lower() in ("exit", "quit"):
            break
        try:
            if words := shlex.split(line):
                await run(words)
        except ValueError:
            call.out("Invalid argument(s)\n")
    return 0
