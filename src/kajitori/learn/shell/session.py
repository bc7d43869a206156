"""Runs command lines.

shell = Shell(connection, clock, {"app.yaml": "..."})
async with aclosing(shell.run("kubectl get pods -w")) as events:
    async for event in events:
        ...  # Output(text, is_error), and Exit(code) at the end
"""

import asyncio
import logging
from collections.abc import AsyncGenerator, Callable, Mapping, MutableMapping, Sequence
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

from kajitori.api.errors import StatusError
from kajitori.client.interface import Disconnected
from kajitori.client.verbs import WireClient
from kajitori.kit.clock import Clock
from kajitori.learn.shell.call import TEXT_MAX, BrokenPipe, Call, Connection, Context, Failure, Output, Pipe, Program
from kajitori.learn.shell.programs import PROGRAMS
from kajitori.learn.shell.read_only import ReadOnly
from kajitori.learn.shell.syntax import Command, Pipeline, Word, parse

FILES_MAX = 200
_FIXES = {
    **dict.fromkeys(("vi", "vim", "nano", "emacs", "code"), "press Editor, below the terminal"),
    "watch": "`kubectl get` has the flag -w",
    "sudo": "enter the command without it",
    "$": "it stands for the prompt, so enter the command without it",
}
_Write = Callable[[str], None]
logger = logging.getLogger(__name__)


class Exit(NamedTuple):
    code: int


class Shell:
    """One terminal. Redirections write to `files`. With `read_only`, every request that would change the cluster
    fails. Closing or cancelling a generator ends its command, like Ctrl-C. Terminals of one cluster may share a
    `cache`."""

    def __init__(
        self,
        connection: Connection,
        clock: Clock,
        files: MutableMapping[str, str] | None = None,
        *,
        namespace: str = "default",
        read_only: bool = False,
        programs: Mapping[str, Program] = PROGRAMS,
        cache: dict[str, Any] | None = None,
    ) -> None:
        connection = ReadOnly(connection) if read_only else connection
        files = {} if files is None else files
        cache = {} if cache is None else cache
        self.context = Context(connection, WireClient(connection), clock, files, namespace, programs, cache)

    def run(self, text: str) -> AsyncGenerator[Output | Exit]:
        """One or more lines. Nothing runs if any of them has a syntax error."""
        return self._events(lambda: parse(text))

    def run_arguments(self, arguments: Sequence[str], stdin: str = "") -> AsyncGenerator[Output | Exit]:
        """A program's name and its arguments, which are not interpreted."""
        command = Command([Word(each, "") for each in arguments or [""]], [("<<", stdin)])
        return self._events(lambda: [Pipeline("", [command])])

    async def _events(self, script: Callable[[], list[Pipeline]]) -> AsyncGenerator[Output | Exit]:
        terminal: Pipe[Output] = Pipe()
        task = asyncio.create_task(self._script(script, terminal))
        task.add_done_callback(lambda _: terminal.close())
        try:
            async for output in terminal:
                yield output
            yield Exit(task.result())
        finally:
            task.cancel()
            await asyncio.wait([task])

    async def _script(self, script: Callable[[], list[Pipeline]], terminal: Pipe[Output]) -> int:
        def out(text: str) -> None:
            terminal.write(Output(text))

        def err(text: str) -> None:
            terminal.write(Output(text, is_error=True))

        try:
            pipelines = script()
        except Failure as failure:
            err(failure.text + "\n")
            return failure.code
        code = 0
        for condition, commands in pipelines:
            if not condition or (condition == "&&") == (code == 0):
                code = await self._pipeline(commands, out, err)
        return code

    async def _pipeline(self, commands: list[Command], out: _Write, err: _Write) -> int:
        pipes: list[Pipe[str]] = [Pipe() for _ in commands]
        pipes[0].close()

        async def stage(command: Command, stdin: Pipe[str], stdout: Pipe[str] | None) -> int:
            try:
                return await self._command(command, stdin, stdout.write if stdout else out, err)
            finally:
                stdin.close()
                if stdout:
                    stdout.close()

        return (await asyncio.gather(*map(stage, commands, pipes, [*pipes[1:], None])))[-1]

    async def _command(self, command: Command, stdin: Pipe[str], out: _Write, err: _Write) -> int:
        name, *arguments = (each for word in command.words for each in self._expanded(word))
        call = Call(arguments, self.context, stdin, out, err)
        try:
            for operator, target in command.redirections:
                call = self._redirected(call, operator, target)
            if (program := self.context.programs.get(name)) is None:
                fix = _FIXES.get(name, "`help` lists those that are")
                raise Failure(f"sh: {name}: this command is not available here; {fix}", 127)
            return await program.run(call)
        except BrokenPipe:
            return 141
        except Failure as error:
            failure = error
        except (StatusError, Disconnected) as error:
            failure = Failure(f"{name}: {error}")
        except Exception as error:
            logger.exception("%s failed", name)
            failure = Failure(f"{name}: internal error: {error!r}")
        try:
            call.err(failure.text.removesuffix("\n") + "\n")
        except (BrokenPipe, Failure):
            err(failure.text.removesuffix("\n") + "\n")
        return failure.code

    def _expanded(self, word: Word) -> list[str]:
        is_pattern = any(each in word.unquoted for each in "*?[")
        names = sorted(name for name in self.context.files if is_pattern and fnmatchcase(name, word.text))
        return names or [word.text]

    def _redirected(self, call: Call, operator: str, target: str) -> Call:
        stdin, out, err = call.stdin, call.out, call.err
        if operator in ("<", "<<"):
            text = target if operator == "<<" else self.context.files.get(target.removeprefix("./"))
            if text is None:
                raise Failure(f"sh: {target}: No such file or directory")
            stdin = Pipe()
            stdin.write(text)
            stdin.close()
        elif "&" in operator:
            out = err = out if operator == "2>&1" else err
        elif operator.startswith("2"):
            err = self._opened(target, appends=">>" in operator)
        else:
            out = self._opened(target, appends=">>" in operator)
        return Call(call.arguments, call.context, stdin, out, err)

    def _opened(self, path: str, *, appends: bool) -> _Write:
        files, name = self.context.files, path.removeprefix("./")
        if path == "/dev/null":
            return lambda _: None
        if not name or "/" in name:
            raise Failure(f"sh: {path}: directories are not available here: give a plain file name")
        if name not in files and len(files) >= FILES_MAX:
            raise Failure(f"sh: {name}: there are already {FILES_MAX} files: remove one with rm")
        files[name] = files.get(name, "") if appends else ""

        def write(text: str) -> None:
            if sum(map(len, files.values())) + len(text) > TEXT_MAX:
                raise Failure(f"sh: {name}: the files would exceed {TEXT_MAX >> 20} MiB: remove one with rm")
            files[name] = files.get(name, "") + text

        return write
