"""The connection to the interpreter, just-bash. `web/src/shell/protocol.ts` describes the messages."""

import asyncio
import atexit
import json
import shutil
import subprocess
import threading
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Protocol

import kajitori
from kajitori.api.meta import Object
from kajitori.learn.shell.streams import Failure

_BUNDLE = Path(kajitori.__file__).parent / "dashboard/static/shell.js"
_HOST = """
globalThis.postMessage = (message) => process.stdout.write(JSON.stringify(message) + "\\n");
require("vm").runInThisContext(require("fs").readFileSync(process.argv[1], "utf8"));
require("readline").createInterface({ input: process.stdin })
  .on("line", (line) => onmessage({ data: JSON.parse(line) })).on("close", process.exit);
"""


class Engine(Protocol):
    async def exchange(self, message: Object) -> Object:
        """Starts or continues a job. Returns its next system call. Raises Failure."""

    def drop(self, job: int) -> None: ...


class WorkerEngine:
    """A Web Worker of the page. Messages are JSON texts in ASCII, which can hold any name of a file."""

    def __init__(self, send: Callable[[str], None]) -> None:
        self._send = send
        self._replies: dict[int, asyncio.Future[Object]] = {}

    async def exchange(self, message: Object) -> Object:
        reply = self._replies[message["id"]] = asyncio.Future[Object]()
        self._send(json.dumps(message))
        return await reply

    def receive(self, text: str) -> None:
        message = json.loads(text)
        if (reply := self._replies.pop(message["id"], None)) and not reply.done():
            reply.set_result(message)

    def drop(self, job: int) -> None:
        self._replies.pop(job, None)
        self._send(json.dumps({"id": job, "drop": True}))


class NodeEngine:
    """For callers without a page. An exchange blocks, so that virtual time does not pass meanwhile."""

    _lock = threading.Lock()

    async def exchange(self, message: Object) -> Object:
        await asyncio.sleep(0)
        with self._lock:
            output = _send_to_node(message).stdout
            if not (line := output and output.readline()):
                _start_node.cache_clear()
                raise Failure("sh: Node.js has ended; it must be version 26 or later", 126)
        reply: Object = json.loads(line)
        return reply

    def drop(self, job: int) -> None:
        with self._lock:
            if _start_node.cache_info().currsize:
                _send_to_node({"id": job, "drop": True})


def _send_to_node(message: Object) -> subprocess.Popen[bytes]:
    node = _start_node()
    if node.stdin and node.poll() is None:
        node.stdin.write(json.dumps(message).encode() + b"\n")
        node.stdin.flush()
    return node


@cache
def _start_node() -> subprocess.Popen[bytes]:
    if (program := shutil.which("node")) is None:
        raise Failure("sh: without a browser, the shell needs Node.js: install version 26 or later", 126)
    command = [program, "--disallow-code-generation-from-strings", "-e", _HOST, str(_BUNDLE)]
    node = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    atexit.register(node.communicate)
    return node
