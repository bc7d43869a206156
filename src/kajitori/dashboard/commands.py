"""Runs the text that is entered in the page's terminal. The page keeps the files, and sends them with each command."""

from collections.abc import AsyncGenerator
from contextlib import aclosing

from kajitori.api.errors import BadRequest
from kajitori.api.meta import Object
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.params import Params
from kajitori.learn.shell.session import Exit, Shell

FILES_MAX = 64
CHARACTERS_MAX = 500_000
"""The size of all files, which a browser's storage must hold. `web/src/workbench/files.ts` has the same bounds."""


def run(cluster: Cluster, params: Params, *, read_only: bool) -> AsyncGenerator[Object]:
    """Yields `stdout`, `stderr`, the changed `files` (None if removed), another `namespace`, and `exit` at the end.
    Closing the generator ends the command. Raises BadRequest."""
    files = params.document("files")
    if not all(isinstance(text, str) for text in files.values()):
        raise BadRequest("files must map names to texts")
    if len(files) > FILES_MAX or sum(map(len, files.values())) > CHARACTERS_MAX:
        raise BadRequest(f"a command takes at most {FILES_MAX} files with {CHARACTERS_MAX} characters: delete some")
    namespace = params.segment("namespace") or "default"
    shell = Shell(
        cluster.connection,
        cluster.clock,
        dict(files),
        namespace=namespace,
        read_only=read_only,
        cache=cluster.shell_cache,
    )
    return _messages(shell, params.text("text"))


async def _messages(shell: Shell, text: str) -> AsyncGenerator[Object]:
    context = shell.context
    known, namespace = dict(context.files), context.namespace
    async with aclosing(shell.run(text)) as events:
        async for event in events:
            # A later command of the same text may never end, so changes are not kept for the end.
            if (files := dict(context.files)) != known:
                yield {"files": {name: files.get(name) for name in known | files if known.get(name) != files.get(name)}}
                known = files
            if context.namespace != namespace:
                yield {"namespace": (namespace := context.namespace)}
            if isinstance(event, Exit):
                yield {"exit": event.code}
            else:
                yield {"stderr" if event.is_error else "stdout": event.text}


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
