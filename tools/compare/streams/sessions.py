"""The cases of exec, attach and port-forward: each protocol with each combination of streams."""

import json
import random
from collections.abc import Collection, Iterator, Sequence
from contextlib import AbstractAsyncContextManager
from functools import cache, partial
from itertools import combinations, product
from urllib.parse import urlencode

from tools.compare.streams.channels import Channels, connect
from tools.compare.streams.side import SHELL, Case, Side, container, show, show_rejection

STDIN, STDOUT, STDERR, ERROR, RESIZE = range(5)
V5, SPDY = "ws:v5.channel", "spdy:v4.channel"
_USUAL = (V5, "ws:v4.channel", SPDY)
_WITHOUT_RESIZE = ("spdy:channel", "spdy:v2.channel")
_OLDER = ("ws:", "ws:channel", "ws:base64.channel", "ws:v4.base64.channel", *_WITHOUT_RESIZE, "spdy:v3.channel")
_OFFERS = ("ws:v4.channel,v5.channel", "ws:v3.channel", "spdy:", "spdy:v5.channel", "spdy:v5.channel,v4.channel")
_FORWARDS = (
    *("ws:", "ws:v4.channel", "ws:v4.base64.channel", "ws:v5.channel,v4.channel"),
    *("spdy:portforward", "tunnel:SPDY/3.1+portforward"),
)
_OPTIONS = ("stdin", "stdout", "stderr", "tty")
_DATA = random.Random(0).randbytes(2 << 20)
_ECHO_PORT, _COUNT_PORT, _CLOSED_PORT = 7, 8, 9
_TICKS = 'stty -echo; while usleep 200000; do echo out; echo err >&2; done & while read w; do echo "got $w"; done; wait'


async def box(side: Side) -> str:
    servers = f"nc -ll -p {_ECHO_PORT} -e /busybox cat & nc -ll -p {_COUNT_PORT} -e /busybox seq 50000 &"
    listening = "until [ $(netstat -ltn | grep -c LISTEN) = 2 ]; do sleep 0.1; done; echo listening"
    await side.start("box", container(f"{servers} {listening}; wait"))
    await side.wait_for_log("box", b"listening")
    return "box"


@cache
def _ticking(*, stdin: bool, tty: bool) -> Case:
    return lambda side: side.start(side.new_name(), container(_TICKS, stdin=stdin, tty=tty))


async def completed(side: Side) -> str:
    return await side.start("completed", container("echo done"), "terminated")


def _open(
    side: Side, path: str, via: str, options: Collection[str], command: Sequence[str] = (), *, slow: bool = False
) -> AbstractAsyncContextManager[Channels]:
    """Opens the streams that client-go opens."""
    types = {ERROR: "error"} | {channel: name for channel, name in enumerate(_OPTIONS[:3]) if name in options}
    if "tty" in options:
        types.pop(STDERR, None)
        if via not in _WITHOUT_RESIZE:
            types[RESIZE] = "resize"
    query = urlencode([*((name, "true") for name in options), *(("command", word) for word in command)])
    streams = {channel: {"streamtype": name} for channel, name in types.items()}
    return connect(side, f"{path}?{query}", via, streams, slow=slow)


def _show_channel(data: bytearray) -> str:
    """Shortens a Status, and omits the words of runc, which depend on its version."""
    if not data.startswith(b'{"'):
        return show(data)
    status = json.loads(data)
    causes = [cause["message"] for cause in status.get("details", {}).get("causes", ()) if "reason" in cause]
    message = status.get("message", "").partition(" in container: ")[0]
    fields = (status["status"], status.get("reason"), status.get("code"), *causes, message)
    return f"({' '.join(map(str, filter(None, fields)))})"


def _describe(session: Channels) -> str:
    channels = [f"{channel}={_show_channel(data)}" for channel, data in sorted(session.received.items())]
    closed = [f"close={session.close_code}"] if session.close_code else []
    return " ".join([session.protocol or "-", *channels, *closed])


async def run(side: Side, pod: str, script: str, stdin: bytes = b"") -> bytes:
    """The output of a script in a pod."""
    async with _open(side, f"{pod}/exec", SPDY, ("stdin", "stdout"), (*SHELL, script)) as session:
        session.send(STDIN, stdin)
        await session.receive()
        return bytes(session.received[STDOUT])


async def _exec(via: str, options: Collection[str], side: Side) -> str:
    """The command succeeds only when it has its input and the size of its terminal."""
    resizes = "tty" in options and via not in _WITHOUT_RESIZE
    steps = ["read -t 60 w", '[ "$w" = in ]'] if "stdin" in options else []
    if resizes:
        steps.append("for i in $(seq 60); do [ \"$(stty size 2>&1)\" = '43 132' ] && break; ! sleep 1; done")
    script = " && ".join([*steps, "echo out", "echo err >&2"])
    async with _open(side, f"{await side.shared(box)}/exec", via, options, (*SHELL, script)) as session:
        if resizes:
            session.send(RESIZE, b'{"Width":132,"Height":43}')
        if "stdin" in options:
            session.send(STDIN, b"in\n")
        await session.receive()
        return _describe(session)


async def _command(via: str, command: Sequence[str], side: Side, pod: Case = box, *, slow: bool = False) -> str:
    async with _open(side, f"{await side.shared(pod)}/exec", via, ("stdout", "stderr"), command, slow=slow) as session:
        await session.receive()
        return _describe(session)


async def _pipe(via: str, verb: str, side: Side) -> str:
    """The command ends when its input is closed."""
    if verb == "exec":
        pod, command = await side.shared(box), ["/busybox", "md5sum"]
    else:
        pod, command = await side.start(side.new_name(), container("md5sum", stdin=True, stdinOnce=True)), []
    async with _open(side, f"{pod}/{verb}", via, ("stdin", "stdout"), command) as session:
        session.send(STDIN, _DATA)
        session.close(STDIN)
        await session.receive()
        return _describe(session)


async def _attach(via: str, options: Collection[str], side: Side) -> str:
    """Shows which outputs of a running container arrive on which channel. Its log must confirm the input."""
    pod = await side.shared(_ticking(stdin="stdin" in options, tty="tty" in options))
    awaited = [
        name[3:].encode() for name in ("stdout", "stderr") if ("stdout" if "tty" in options else name) in options
    ]
    async with _open(side, f"{pod}/attach", via, options) as session:
        word, received = side.new_name().encode(), session.received
        if "stdin" in options:
            session.send(STDIN, word + b"\n")
            await side.wait_for_log(pod, b"got " + word)
        if awaited:
            await session.receive(lambda: all(each in b" ".join(received.values()).split() for each in awaited))
        elif "stdin" not in options:
            await session.receive()
        for channel in received.keys() & {STDOUT, STDERR}:
            received[channel][:] = b" ".join(
                each for each in (b"out", b"err") if each in bytes(received[channel]).split()
            )
        return _describe(session)


async def _forward(via: str, ports: Sequence[int], side: Side) -> str:
    """Each port has a channel for data and one for errors. Over WebSocket, each begins with the port's two bytes."""
    is_spdy = not via.startswith("ws:")
    streams = {
        2 * number + offset: {"streamtype": name, "port": str(port), "requestid": str(number)}
        for number, port in enumerate(ports)
        for offset, name in ((1, "error"), (0, "data"))
    }
    query = "" if is_spdy else "?" + urlencode([("ports", port) for port in ports])
    sent = _DATA[:200_000]
    async with connect(side, f"{await side.shared(box)}/portforward{query}", via, streams) as session:
        if _ECHO_PORT in ports:
            channels, length = range(0, len(streams), 2), len(sent) + (0 if is_spdy else 2)
            for channel in channels:
                session.send(channel, sent)
            await session.receive(lambda: all(len(session.received[channel]) >= length for channel in channels))
        else:
            await session.receive(lambda: len(session.ended) == len(streams) > 0)
        if b"connection refused" in session.received[1]:  # the rest names the runtime's directories
            session.received[1][:] = b"connection refused"
        return _describe(session)


async def _without_upgrade(target: str, side: Side) -> str:
    return show_rejection(await side.get(f"{await side.shared(box)}/{target}"))


def cases() -> Iterator[tuple[str, Case]]:
    subsets = [subset for size in range(len(_OPTIONS) + 1) for subset in combinations(_OPTIONS, size)]
    for verb, session in (("exec", _exec), ("attach", _attach)):
        for via, options in [*product((*_USUAL, *_OLDER), subsets), *product(_OFFERS, [("stdout",)])]:
            yield f"{verb} {via} {'+'.join(options) or 'none'}", partial(session, via, options)
        for via in (V5, SPDY):
            yield f"pipe {verb} {via}", partial(_pipe, via, verb)
    for via in (*_USUAL, *_OLDER):
        yield f"exec {via} exit-7", partial(_command, via, (*SHELL, "echo out; exit 7"))
    for via in _USUAL:
        yield f"exec {via} no-command", partial(_command, via, ())
        yield f"exec {via} unknown-command", partial(_command, via, ("/unknown",))
        yield (
            f"exec {via} odd-arguments",
            partial(_command, via, ("/busybox", "printf", "[%s]", "", "a b+;&=%\n", "舵")),
        )
        yield f"exec {via} long-output", partial(_command, via, (*SHELL, "seq 300000; seq 100000 >&2"))
        yield f"exec {via} completed-pod", partial(_command, via, (*SHELL, "true"), pod=completed)
        for megabytes in (5, 9):  # the end of the output waits in a different buffer each time
            command = (*SHELL, f"head -c {megabytes}000000 /dev/zero")
            yield f"slow exec {via} {megabytes}MB", partial(_command, via, command, slow=True)
    ports = {"echo": [_ECHO_PORT], "two": [_ECHO_PORT] * 2, "download": [_COUNT_PORT], "closed": [_CLOSED_PORT]}
    for via, name in product(_FORWARDS, ports):
        yield f"forward {via} {name}", partial(_forward, via, ports[name])
    for via in ("ws:v5.channel", "spdy:unknown", "tunnel:SPDY/3.1+unknown"):
        yield f"forward {via} echo", partial(_forward, via, ports["echo"])
    for invalid in ([], [0], [65536]):
        yield f"forward ws:v4.channel ports={invalid}", partial(_forward, "ws:v4.channel", invalid)
    for target in ("exec", "exec?command=ls&stdout=1", "exec?container=other", "attach", "portforward"):
        yield f"plain {target}", partial(_without_upgrade, target)
