"""Runs the text that is entered in the page's terminal."""

from collections.abc import AsyncGenerator, Iterator
from contextlib import aclosing

from kajitori.api.errors import BadRequest
from kajitori.api.meta import Object
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.home import CHARACTERS_MAX, FILES_MAX
from kajitori.dashboard.params import Params
from kajitori.learn.shell.engine import Engine
from kajitori.learn.shell.filesystem import Volume, printable
from kajitori.learn.shell.session import Exit, Shell
from kajitori.learn.shell.streams import Output


class Workspace:
    """A shell, and what the page knows of its namespace and its folder."""

    def __init__(self, cluster: Cluster, home: Volume, *, read_only: bool, engine: Engine | None = None) -> None:
        self.shell = Shell(
            cluster.connection,
            cluster.clock,
            home,
            read_only=read_only,
            cache=cluster.shell_cache,
            engine=engine,
            containers=cluster.containers,
        )
        self._namespace = self.shell.context.namespace
        self._lesson: Object = {}
        """The `run` and `folder` of the running lesson, if it has a folder."""
        self._entered = ""

    def update(self, params: Params) -> None:
        """Takes what the page has changed. Raises BadRequest."""
        context = self.shell.context
        context.namespace = self._namespace = params.segment("namespace") or "default"
        context.language = params.text("language") or "en"
        context.is_exam = params.flag("isExam")
        # Only a change counts, so that the learner's own `cd` lasts.
        if (lesson := params.document("lesson")) != self._lesson:
            self._lesson = lesson
            self._entered = self.shell.enter_folder(Params(lesson).segment("folder"))

    def take_changes(self) -> Iterator[Object]:
        """Another `namespace`, and a `note` on a lesson's folder."""
        context = self.shell.context
        if self._entered:
            yield {"note": f"[cd {self._entered}]\n"}
            self._entered = ""
        if context.namespace != self._namespace:
            self._namespace = context.namespace
            yield {"namespace": context.namespace}


def message_of(event: Output | Exit) -> Object:
    return {"exit": event.code} if isinstance(event, Exit) else {"stderr" if event.is_error else "stdout": event.text}


def run(cluster: Cluster, params: Params, *, read_only: bool) -> AsyncGenerator[Object]:
    """One text for a caller without an interpreter, with its own `files`. Closing the generator ends it. Raises
    BadRequest."""
    files = params.document("files")
    if not all(isinstance(text, str) for text in files.values()):
        raise BadRequest("files must map names to texts")
    if len(files) > FILES_MAX or sum(map(len, files.values())) > CHARACTERS_MAX:
        raise BadRequest(f"a command takes at most {FILES_MAX} files with {CHARACTERS_MAX} characters: delete some")
    workspace = Workspace(cluster, Volume(dict(files)), read_only=read_only)
    workspace.update(params)
    return _messages(workspace, params.text("text"), files)


async def _messages(workspace: Workspace, text: str, known: dict[str, str]) -> AsyncGenerator[Object]:
    """The changed `files` come before the next output; a removed one is None."""
    files = workspace.shell.context.files
    try:
        async with aclosing(workspace.shell.run(text)) as events:
            async for event in events:
                if files != known:
                    changed = {printable(name): printable(e) for name, e in files.items() if known.get(name) != e}
                    removed = dict.fromkeys(map(printable, known.keys() - files))
                    known = dict(files)
                    yield {"files": removed | changed}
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
