"""`kajitori test -- COMMAND` runs a command with a cluster of its own, and removes the cluster afterwards."""

import asyncio
import gc
import time
from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager, AsyncExitStack, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from kajitori.app.settings.features import features_of
from kajitori.app.test_cluster.cluster import Keys, scratch_cluster
from kajitori.app.test_cluster.environment import KUBECONFIG, command_environment
from kajitori.app.test_cluster.server_flags import for_test_cluster
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.host.linux_features import require_linux
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.clock import SystemClock
from kajitori.kit.errors import CannotRun, CommandError
from kajitori.kit.installation import extra_command
from kajitori.kit.system import event_loop, signals
from kajitori.kit.system.foreground import PassOn, running, signal_relay, temporary_directory
from kajitori.sim.groups import Nodes, checked_nodes
from kajitori.storage.memory import MemoryStorage
from kajitori.upstream.features import use

if TYPE_CHECKING:
    from kajitori.clone.build import Copy
    from kajitori.cluster.etcd.local_members import LocalMembers

FORWARDED = (signals.SIGINT, signals.SIGTERM, signals.SIGHUP, signals.SIGQUIT, signals.SIGUSR1, signals.SIGUSR2)
"""The command decides what to do with these. The cluster runs until the command ends."""


def run_with_cluster(
    command: Sequence[str], nodes: int | Path, apiserver: Sequence[str] = (), source: str | None = None, etcd: int = 0
) -> int:
    """Returns the command's exit code; for a signal 128 and its number, as shells do. With `source`, the cluster is a
    copy of that context or file. `etcd` is the number of members that store it, instead of memory.
    Raises CommandError."""
    checked, flags = read_cluster_options(nodes, apiserver)
    copy = None
    if source is not None:
        from kajitori.app.commands.copying import copy_of, without_webhooks

        copy, flags = copy_of(source, checked), without_webhooks(flags)
    with temporary_directory() as folder, signal_relay(FORWARDED) as pass_on:
        return event_loop.run(_run(command, checked, flags, copy, etcd, folder, pass_on))


def read_cluster_options(nodes: int | Path, apiserver: Sequence[str]) -> tuple[Nodes, Sequence[str]]:
    """Check the nodes and the flags, and switch this process to their features. Raises CommandError."""
    flags = for_test_cluster(apiserver)
    use(features_of(flags))
    try:
        return checked_nodes(nodes), flags
    except BadConfiguration as error:
        raise CommandError(str(error)) from error


async def _run(
    command: Sequence[str],
    nodes: Nodes,
    flags: Sequence[str],
    copy: Copy | None,
    etcd: int,
    folder: Path,
    pass_on: PassOn,
) -> int:
    received = list[int]()
    process: asyncio.subprocess.Process | None = None

    def on_signal(number: int) -> None:
        received.append(number)
        pass_on(process.pid if process is not None and process.returncode is None else 0, number)

    signals.on_signal(FORWARDED, on_signal)
    keys, kubeconfig = Keys.made_in(folder / "pki", time.time()), folder / "cluster" / KUBECONFIG
    kubeconfig.parent.mkdir()
    storage = MemoryStorage()
    if copy is not None:
        from kajitori.app.commands.copying import show_report

        await copy.write(storage)
        show_report(copy, Layout(kubeconfig.parent), is_temporary=True)
    async with AsyncExitStack() as stack:
        members = await stack.enter_async_context(_members(folder, etcd)) if etcd else None
        used, paths = (members.storage, members.path_handlers()) if members else (storage, None)
        cluster = await stack.enter_async_context(
            scratch_cluster(keys, used, nodes=nodes, apiserver=flags, is_copy=copy is not None, paths=paths)
        )
        if members:
            stack.push_async_callback(members.close_without_quorum)
        gc.freeze()
        gc.enable()
        keys.write_kubeconfig(kubeconfig, cluster.port)
        if received:
            return 128 + received[0]
        try:
            process = await stack.enter_async_context(running(command, command_environment(kubeconfig)))
        except OSError as error:
            raise CannotRun(command[0], error) from error
        for early in received:  # while it started
            with suppress(ProcessLookupError):
                signals.send(process.pid, early)
        code = await process.wait()
    return code if code >= 0 else 128 - code


def _members(folder: Path, count: int) -> AbstractAsyncContextManager[LocalMembers]:
    require_linux("--etcd")
    try:
        from kajitori.cluster.etcd.local_members import local_members
    except ImportError as error:
        raise CommandError(f"--etcd: {error.name} is missing: {extra_command('etcd')}") from error
    return local_members(folder / "etcd", count, SystemClock())
