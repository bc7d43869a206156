"""One job of the interpreter, and its system calls for files and streams."""

import errno
import inspect
import itertools
import re
from collections.abc import Callable
from typing import Any

from kajitori.api.meta import Object
from kajitori.learn.shell.call import Call
from kajitori.learn.shell.filesystem import FILE, decode, encode

STREAMS = {
    path: number
    for number, name in enumerate(("stdin", "stdout", "stderr"))
    for path in (f"/dev/{name}", f"/dev/fd/{number}", f"/proc/self/fd/{number}")
}
_FILE_CALLS = (
    *("names", "resolve", "read_link", "make_directory", "make_directories", "make_link"),
    *("remove", "copy", "move", "set_mode", "set_time"),
)
_ERROR_CODE = re.compile(r"\bE[A-Z]{3,11}: (?=[A-Z][a-z])")
_NUMBERS = itertools.count(1)


def to_wire(text: str) -> str:
    return encode(text).decode("latin-1")


def from_wire(data: str) -> str:
    return decode(data.encode("latin-1", "replace"))


class Job:
    """`call` has the present streams."""

    def __init__(self, call: Call) -> None:
        self.call = call
        self.last_error: OSError | None = None
        self._calls: dict[str, Callable[..., Any]] = {name: getattr(call.machine.files, name) for name in _FILE_CALLS}
        self._calls |= {"stat": self._stat, "read": self._read, "line": self._line, "write": self._write}
        self._calls["prompt"] = self._set_prompt
        self._prompt = ""

    async def run(self, start: Object) -> int:
        machine, number = self.call.machine, next(_NUMBERS)
        own = {"pid": self.call.pid, "uid": machine.files.user.uid, "language": machine.language()}
        message: Object = {"start": own | start}
        try:
            while (request := await machine.engine.exchange({"id": number, **message}))["call"] != "exit":
                message = await self._serve(request)
        finally:
            machine.engine.drop(number)
        code, out, err = request["args"]
        for path, data in (("/dev/stdout", out), ("/dev/stderr", err)):
            if data:
                await self._write(path, data, appends=True)
        return int(code)

    async def _serve(self, request: Object) -> Object:
        try:
            result = self._calls[request["call"]](*request["args"])
            return {"result": await result if inspect.isawaitable(result) else result}
        except OSError as error:
            self.last_error = error
            return {"error": f"{errno.errorcode[error.errno or errno.EIO]}: {error.strerror}"}

    def _stat(self, path: str, follows: bool) -> tuple[str, int, int, float, str]:
        """With the resolved path, by which `cp` and `mv` tell whether two files are the same."""
        if path in STREAMS:
            return FILE, 0o666, 0, 0, path
        inode = (files := self.call.machine.files).stat(path, follows)
        return inode.kind, inode.mode, files.size(path, follows), inode.modified_s, files.resolve(path, follows)

    async def _read(self, path: str) -> str:
        return to_wire(await self.call.read() if path in STREAMS else self.call.machine.files.read(path))

    def _set_prompt(self, text: str) -> None:
        """For the next line."""
        self._prompt = text

    async def _line(self) -> str:
        prompt, self._prompt = self._prompt, ""
        return to_wire(await self.call.stdin.read_line(prompt))

    async def _write(self, path: str, data: str, appends: bool) -> None:
        if STREAMS.get(path) == 1:
            self.call.out(from_wire(data))
        elif STREAMS.get(path) == 2:
            self.call.err(self._reword(_ERROR_CODE.sub("", from_wire(data))))
        else:
            self.call.machine.files.write(path, from_wire(data), appends)
        await self.call.machine.pace.step()

    def _reword(self, message: str) -> str:
        """Turns a message of the library into that of the real program."""
        return message
