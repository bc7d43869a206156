"""Runs the text that is entered in the page's terminal. The page keeps the files, and sends them with each command."""

from collections.abc import AsyncGenerator, Iterator
from contextlib import aclosing

from kajitori.api.errors import BadRequest
from kajitori.api.meta import Object
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.params import Params
from kajitori.learn.shell.engine import Engine
from kajitori.learn.shell.filesystem import printable
from kajitori.learn.shell.session import Exit, Shell
from kajitori.learn.shell.streams import Output

FILES_MAX = 1000
CHARACTERS_MAX = 1_000_000
"""The size of all files, which a browser's storage must hold. `web/src/workbench/files.ts` has the same bounds."""


class Workspace:
    """A shell, and what the page knows of its files and its namespace."""

    def __init__(self, cluster: Cluster, *, read_only: bool, engine: Engine | None = None) -> None:
        self.shell = Shell(
            cluster.connection,
            cluster.clock,
            read_only=read_only,
            cache=cluster.shell_cache,
            engine=engine,
            containers=cluster.containers,
        )
        self._files: dict[str, str] = {}
        self._namespace = self.shell.context.namespace
        self._lesson: Object = {}
        """The `run` and `folder` of the running lesson, if it has a folder."""
        self._entered = ""

    def update(self, params: Params) -> None:
        """Takes what the page has changed. Raises BadRequest."""
        context, files = self.shell.context, params.document("files")
        if not all(isinstance(text, str) for text in files.values()):
            raise BadRequest("files must map names to texts")
        if len(files) > FILES_MAX or sum(map(len, files.values())) > CHARACTERS_MAX:
            raise BadRequest(f"a command takes at most {FILES_MAX} files with {CHARACTERS_MAX} characters: delete some")
        context.namespace = self._namespace = params.segment("namespace") or "default"
        context.language = params.text("language") or "en"
        for name in self._files.keys() - files:
            del self._files[name]
            context.files.pop(name, None)
        for name, text in files.items():
            if name not in self._files or printable(self._files[name]) != text:
                context.files[name] = self._files[name] = text
        # Only a change counts, so that the learner's own `cd` lasts.
        if (lesson := params.document("lesson")) != self._lesson:
            self._lesson = lesson
            self._entered = self.shell.enter_folder(Params(lesson).segment("folder"))

    def take_changes(self) -> Iterator[Object]:
        """The changed `files` (None if removed), another `namespace`, and a `note` on a lesson's folder."""
        context, known = self.shell.context, self._files
        if self._entered:
            yield {"note": f"[cd {self._entered}]\n"}
            self._entered = ""
        if context.files != known:
            self._files = dict(context.files)
            changed = {
                printable(name): printable(text) for name, text in self._files.items() if known.get(name) != text
            }
            yield {"files": dict.fromkeys(map(printable, known.keys() - self._files)) | changed}
        if context.namespace != self._namespace:
            self._namespace = context.namespace
            yield {"namespace": context.namespace}


def message_of(event: Output | Exit) -> Object:
    return {"exit": event.code} if isinstance(event, Exit) else {"stderr" if event.is_error else "stdout": event.text}


def run(cluster: Cluster, params: Params, *, read_only: bool) -> AsyncGenerator[Object]:
    """One text for a caller without an interpreter. Closing the generator ends it. Raises BadRequest."""
    workspace = Workspace(cluster, read_only=read_only)
    workspace.update(params)
    return _messages(workspace, params.text("text"))


async def _messages(workspace: Workspace, text: str) -> AsyncGenerator[Object]:
    try:
        async with aclosing(workspace.shell.run(text)) as events:
            async for event in events:
                for message in (*workspace.take_changes(), message_of(event)):
                    yield message
    finally:
        await workspace.shell.close()


async def run_action(cluster: Cluster, params: Params) -> AsyncGenerator[Object]:
    """Like `kubectl.run`, with the terminal's kubectl, for where no process can start."""
    shell = Shell(cluster.connection, cluster.clock)
    rest = ""
    async with aclosing(shell.run_arguments(["kubectl", *params.texts("arguments")], params.text("stdin"))) as events:
        async for event in events:
            *lines, rest = (rest + (rest and "\n") if isinstance(event, Exit) else rest + event.text).split("\n")
            for line in lines:
                yield {"line": line}
            if isinstance(event, Exit):
                yield {"exit": event.code}
