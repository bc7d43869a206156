"""Runs an action as the kubectl command that the page shows for it, so the two cannot differ."""

import asyncio
import os
import tempfile
from collections.abc import AsyncGenerator, Sequence
from contextlib import suppress
from pathlib import Path

from kajitori.api.errors import BadRequest
from kajitori.api.meta import Object
from kajitori.client.kubeconfig import ClusterAccess, write_kubeconfig
from kajitori.kit.translations import Message

LINE_BYTES_MAX = 4 << 20
COMMANDS: dict[tuple[str, ...], tuple[str, ...]] = {
    ("annotate",): ("--overwrite",),
    ("apply", "--filename=-"): (),
    ("cordon",): (),
    ("create", "--filename=-"): (),
    ("delete",): ("--wait=", "--ignore-not-found"),
    ("drain",): ("--ignore-daemonsets", "--delete-emptydir-data", "--force", "--timeout="),
    ("patch",): ("--patch=",),
    ("port-forward",): ("--address=127.0.0.1",),
    ("rollout", "restart"): (),
    ("rollout", "undo"): ("--to-revision=",),
    ("scale",): ("--replicas=",),
    ("set", "image"): (),
    ("uncordon",): (),
}
"""The allowed commands, with their flags beside `--namespace=`. None reads a file, names another server or user, or
listens beyond loopback."""


def check(arguments: Sequence[str]) -> None:
    """Raises BadRequest."""
    words = next((words for words in COMMANDS if tuple(arguments[: len(words)]) == words), None)
    if words is None:
        raise BadRequest(Message(t"the dashboard does not run `kubectl {' '.join(arguments[:2])}`"))
    for argument in arguments[len(words) :]:
        flag = "".join(argument.partition("=")[:2])
        is_allowed = flag in ("--namespace=", *COMMANDS[words]) or argument in COMMANDS[words]
        if "\0" in argument or (argument.startswith("-") and not is_allowed):
            raise BadRequest(Message(t"the dashboard does not run `kubectl {words[0]}` with {flag!r}"))


async def run(program: Path, access: ClusterAccess, arguments: Sequence[str], stdin: str) -> AsyncGenerator[Object]:
    """Yields `{"line"}` for the output and `{"exit"}` at the end. Closing the generator kills kubectl."""
    with tempfile.TemporaryDirectory(prefix="kajitori-") as name:
        # A private copy keeps the context that the dashboard began with, whatever happens to the user's file.
        write_kubeconfig(kubeconfig := Path(name, "kubeconfig"), access)
        process = await asyncio.create_subprocess_exec(
            program,
            *arguments,
            env={**os.environ, "KUBECONFIG": str(kubeconfig), "KUBECACHEDIR": name, "KUBERC": "off"},
            stdin=asyncio.subprocess.PIPE if stdin else asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.STDOUT,
            limit=LINE_BYTES_MAX,
        )
        assert process.stdout is not None
        try:
            if process.stdin is not None:
                process.stdin.write(stdin.encode())
                process.stdin.close()
            async for line in process.stdout:
                yield {"line": line.decode(errors="replace").rstrip()}
            yield {"exit": await process.wait()}
        finally:
            with suppress(ProcessLookupError):
                process.kill()
            await process.wait()
