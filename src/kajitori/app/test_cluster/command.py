"""`kajitori test -- COMMAND` runs a command with a cluster of its own, and removes the cluster afterwards."""

import asyncio
import gc
import os
import shutil
import signal
import sysconfig
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from kajitori.app.test_cluster.cluster import Keys, scratch_cluster
from kajitori.app.test_cluster.environment import KUBECONFIG, environment_for
from kajitori.app.test_cluster.server_flags import for_test_cluster
from kajitori.app.test_cluster.signal_witness import signal_witness
from kajitori.cli.interface import CannotRun, CommandError
from kajitori.configuration.section import BadConfiguration
from kajitori.host.readiness import end_with_parent
from kajitori.sim.groups import Nodes, checked_nodes
from kajitori.storage.memory import MemoryStorage

FORWARDED = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT, signal.SIGUSR1, signal.SIGUSR2)
"""The command decides what to do with these. The cluster runs until the command ends."""


def run_with_cluster(command: Sequence[str], nodes: int | Path, apiserver: Sequence[str] = ()) -> int:
    """Returns the command's exit code; for a signal 128 and its number, as shells do. Raises CommandError."""
    import uvloop

    flags = for_test_cluster(apiserver)
    try:
        checked = checked_nodes(nodes)
    except BadConfiguration as error:
        raise CommandError(str(error)) from error
    with _temporary_directory() as folder, signal_witness(FORWARDED) as reached_group:
        return uvloop.run(_run(command, checked, flags, folder, reached_group))


@contextmanager
def _temporary_directory() -> Iterator[Path]:
    """A child process removes the directory, so that it goes even if this process is killed."""
    folder = Path(tempfile.mkdtemp(prefix="kajitori-"))
    watched, held = os.pipe()
    if not (child := os.fork()):
        try:
            os.setsid()
            os.close(held)
            os.read(watched, 1)
            shutil.rmtree(folder, ignore_errors=True)
        finally:
            os._exit(0)
    os.close(watched)
    try:
        yield folder
    finally:
        os.close(held)
        os.waitpid(child, 0)


async def _run(
    command: Sequence[str], nodes: Nodes, flags: Sequence[str], folder: Path, reached_group: Callable[[int], bool]
) -> int:
    loop, received = asyncio.get_running_loop(), list[int]()
    process: asyncio.subprocess.Process | None = None

    def pass_on(number: int) -> None:
        received.append(number)
        is_for_group = reached_group(number)
        with suppress(ProcessLookupError):
            if process is not None and not (is_for_group and os.getpgid(process.pid) == os.getpgrp()):
                process.send_signal(number)

    for number in FORWARDED:
        loop.add_signal_handler(number, pass_on, number)
    keys, kubeconfig = Keys.made_in(folder / "pki", time.time()), folder / "cluster" / KUBECONFIG
    kubeconfig.parent.mkdir()
    async with scratch_cluster(keys, MemoryStorage(), nodes=nodes, apiserver=flags) as cluster:
        gc.freeze()
        gc.enable()
        keys.write_kubeconfig(kubeconfig, cluster.port)
        if received:
            return 128 + received[0]
        try:
            process = await asyncio.create_subprocess_exec(
                *command, env=_environment(kubeconfig), preexec_fn=end_with_parent
            )
        except OSError as error:
            raise CannotRun(command[0], error) from error
        for early in received:  # while it started
            with suppress(ProcessLookupError):
                process.send_signal(early)
        code = await process.wait()
    return code if code >= 0 else 128 - code


def _environment(kubeconfig: Path) -> dict[str, str]:
    """Ours, where the bundled kubectl is found if there is no other."""
    path = os.pathsep.join(filter(None, (os.environ.get("PATH"), sysconfig.get_path("scripts"))))
    return environment_for(kubeconfig, os.environ) | {"PATH": path}
