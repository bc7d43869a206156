"""Adds and removes nodes while a cluster runs. The other nodes and their pods are not disturbed."""

import asyncio
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import annotations_of, condition_is, name_of
from kajitori.api.objects.machines import MACHINE_IP
from kajitori.app.commands.preflight import fit_kernel_limits
from kajitori.app.commands.status import ask_api
from kajitori.client.http import HttpClient
from kajitori.client.kubeconfig import read_kubeconfig
from kajitori.cluster.backup.coverage import note_backups
from kajitori.cluster.credentials.administrator import ask
from kajitori.cluster.credentials.prepare import prepare
from kajitori.cluster.datadir.cluster_network import cluster_network
from kajitori.cluster.datadir.failure import last_words
from kajitori.cluster.datadir.known_clusters import up_command
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import is_running, supervisor_of
from kajitori.cluster.datadir.network_options import reject_copy, reject_further_nodes
from kajitori.cluster.datadir.record import ClusterRecord, require_record, require_server, write_record
from kajitori.cluster.datadir.sandbox import this_sandbox
from kajitori.cluster.datadir.volume_mark import format_time
from kajitori.cluster.etcd.member_removal import forget
from kajitori.cluster.etcd.stopped_api import stopped_api
from kajitori.cluster.host.doctor import reject_missing
from kajitori.cluster.host.processes import READ_AGAIN, read_state
from kajitori.cluster.host.stopped import start_command
from kajitori.cluster.nodes.deregistration import forget_server, let_go
from kajitori.cluster.nodes.removal_request import RESPONSE_LIMIT_S, request_removal
from kajitori.cluster.nodes.teardown import remove_node_traces, stop_node
from kajitori.cluster.reports import ClaimBackup
from kajitori.cluster.sandbox.control import request
from kajitori.cluster.sandbox.port_sync import node_group, replacement
from kajitori.kit.clock import SystemClock, within
from kajitori.kit.console import progress
from kajitori.kit.error_text import one_line
from kajitori.kit.errors import CommandError
from kajitori.kit.linux import process_exit
from kajitori.kit.system.locks import locked_directory
from kajitori.kit.system.users import is_root
from kajitori.kit.waiting import waiting_for
from kajitori.network.errors import NetworkError
from kajitori.network.podnet.host import prepare_host
from kajitori.sim.node import NAME_PREFIX

READY_LIMIT_S, READY_LOOK_S = 120.0, 0.2
STOP_LIMIT_S = 30.0


def add_node(data_dir: Path) -> None:
    layout = Layout(data_dir)
    record = require_record(layout)
    change_nodes(layout, record, record.with_nodes(record.nodes + 1))


def remove_node(data_dir: Path, name: str, *, force: bool) -> None:
    layout = Layout(data_dir)
    record = require_record(layout)
    _require_api(layout)
    if name == record.joined_as:
        raise CommandError(
            f"{name} is this machine: remove it from the cluster with `kajitori down --purge --keep-volumes`"
        )
    if name not in record.node_names:
        _remove_remote(layout, record, name, force=force)
        return
    change_nodes(layout, record, record.without_node(name), force=force)


def change_nodes(layout: Layout, before: ClusterRecord, after: ClusterRecord, *, force: bool = False) -> None:
    """Change the running cluster from `before` to `after`. Raises CommandError."""
    _reject_what_cannot_change(layout, before, after)
    reject_further_nodes(after)
    _require_api(layout)
    with _alone(layout):
        for name in sorted(set(before.node_names) - set(after.node_names), reverse=True):
            _take(layout, before, name, force=force)
            before = before.without_node(name)
        if fresh := sorted(set(after.node_names) - set(before.node_names)):
            _give(layout, after, fresh)


def _require_api(layout: Layout) -> None:
    if is_running(layout) and (stopped := stopped_api(layout)):
        raise CommandError(f"nodes cannot change while {stopped} is stopped: run `{start_command(layout, stopped)}`")


def _reject_what_cannot_change(layout: Layout, before: ClusterRecord, after: ClusterRecord) -> None:
    if after.nodes:
        reject_copy(after)
    if not is_running(layout):
        raise CommandError(
            f"the cluster in {layout.root} is not running: start it with `{up_command(layout.root)} --nodes N`"
        )
    if before.role.has_joined:
        raise CommandError(
            f"this machine joined as {before.joined_as} and can run only that node: add machines with `kajitori token "
            "create`"
        )
    restart = f"run `kajitori down --data-dir {layout.root}`, then `kajitori up` with the same options"
    if replace(after, nodes=before.nodes, vacant=before.vacant) != before:
        raise CommandError(f"only the number of nodes can change while the cluster runs: {restart}")
    if not before.nodes:
        raise CommandError(
            f"this cluster was started without nodes, so its API server is not reachable for new nodes: {restart}"
        )
    if (first := before.name_of(1)) not in after.node_names:
        raise CommandError(f"{first} is this machine and cannot be removed: stop the cluster with `kajitori down`")
    if not is_root():
        raise CommandError("real nodes need root: run this with sudo")


@contextmanager
def _alone(layout: Layout) -> Iterator[None]:
    try:
        with locked_directory(layout.root, wait=False):
            yield
    except BlockingIOError as error:
        raise CommandError(
            f"another command is changing the nodes of {layout.root}: try again when it is done"
        ) from error


def _notify_supervisor(layout: Layout, record: ClusterRecord) -> None:
    write_record(layout, record)
    if supervisor := supervisor_of(layout):
        os.kill(supervisor, READ_AGAIN)


# --- adding nodes


def _give(layout: Layout, record: ClusterRecord, names: list[str]) -> None:
    reject_missing(layout.root)
    fit_kernel_limits(layout, record)
    prepare(layout, record, time.time())
    try:
        asyncio.run(prepare_host(cluster_network(record), max(record.node_numbers), record.vacant))
    except NetworkError as error:
        raise CommandError(str(error)) from error
    began_s = time.monotonic()
    _notify_supervisor(layout, record)
    waiting = set(names)
    with waiting_for(lambda: f"{', '.join(sorted(waiting))} to become Ready"):
        while waiting:
            _, nodes = asyncio.run(ask_api(layout))
            for name in sorted(name for name in waiting if nodes.get(name) == "Ready"):
                progress(f"{name} ready after {time.monotonic() - began_s:.1f} s")
                waiting.remove(name)
            if waiting and time.monotonic() - began_s > READY_LIMIT_S:
                raise _not_ready(layout, min(waiting))
            time.sleep(READY_LOOK_S if waiting else 0)


def _not_ready(layout: Layout, name: str) -> CommandError:
    log = layout.log(name)
    why = last_words(log.with_suffix(".err")) or last_words(log)
    return CommandError(
        f"{name} is not ready after {READY_LIMIT_S:.0f} s ({why or 'no error was logged'}), and is still starting: "
        f"see {log}, or remove it with `kajitori node remove {name}`"
    )


# --- removing nodes


def _drain(layout: Layout, name: str) -> bool:
    from kajitori.app.commands.node_drain import drain_for_removal  # `up` imports this module, and must not load `why`

    return drain_for_removal(layout, name)


def _take(layout: Layout, record: ClusterRecord, name: str, *, force: bool) -> None:
    _, nodes = asyncio.run(ask_api(layout))
    # The pods of a silent node could not end, so it is not drained.
    if not force and nodes.get(name) == "Ready":
        _drain(layout, name)
    state = read_state(layout, name)
    _notify_supervisor(layout, record.without_node(name))
    try:
        asyncio.run(_end(layout, record, name, state.pid if state else None))
    except* (NetworkError, OSError) as errors:
        raise CommandError(
            f"{name} has left the cluster, but its cleanup failed: {one_line(errors)}; `kajitori down --purge` will "
            "try again"
        ) from errors
    progress(f"{name} removed")


async def _end(layout: Layout, record: ClusterRecord, name: str, pid: int | None) -> None:
    clock = SystemClock()
    if pid is not None:
        await within(clock, STOP_LIMIT_S, process_exit(pid))
    await stop_node(layout, record, name, purge=True)
    await remove_node_traces(layout, record, name)
    if this_sandbox():
        await asyncio.to_thread(request, layout.sandbox, replacement(node_group(name)))
    client = HttpClient(read_kubeconfig(layout.kubeconfig), clock)
    try:
        await let_go(client, name)
    finally:
        await client.close()


def _remove_remote(layout: Layout, record: ClusterRecord, name: str, *, force: bool) -> None:
    """Remove a node that is not of this machine. Raises CommandError."""
    require_server(layout)
    if name.startswith(NAME_PREFIX):
        raise CommandError(f"{name} is simulated: change the number of such nodes with `kajitori up --simulated-nodes`")
    try:
        node = ask(layout, lambda client: client.get(NODE, name))
    except NotFound as error:
        if forget(layout, record, name, force=force):
            return
        nodes = ask(layout, lambda client: client.list(NODE)).items
        raise CommandError(
            f"there is no node {name}; existing nodes: {', '.join(map(name_of, nodes)) or 'none'}"
        ) from error
    is_alive = condition_is(node, "Ready")
    if is_alive and not force:
        is_alive = _drain(layout, name)
    was_server = forget(layout, record, name, force=force)
    claims = ask(layout, lambda client: note_backups(client, record, name))
    leaves = is_alive and MACHINE_IP in annotations_of(node)
    if leaves:
        progress(f"asking the machine of {name} to stop (up to {RESPONSE_LIMIT_S:.0f} s)")
    agreed = leaves and ask(layout, lambda client: request_removal(client, name, SystemClock()))
    ask(layout, lambda client: let_go(client, name))
    if not agreed and (was_server or not is_alive):
        ask(layout, lambda client: forget_server(client, node))
    progress(f"{name} removed")
    _report_claims(name, claims)
    if MACHINE_IP not in annotations_of(node):
        progress("its kubelet is not Kajitori's: stop it on its machine, or the node will register again")
    elif not agreed:
        progress(
            "its machine did not respond: if it comes back, run `kajitori down --purge --keep-volumes` there, or "
            "the node will register again"
        )


def _report_claims(node: str, claims: list[ClaimBackup]) -> None:
    if not claims:
        return
    progress(f"the data of these claims stays on the disk of {node}, so their pods cannot start:")
    for each in claims:
        backup = "no backup is known" if each.time is None else f"last backup at {format_time(each.time)}"
        progress(f"  {each.claim} ({backup})")
    progress("to continue on this server, run `kajitori restore BACKUP_OR_DIRECTORY --claim NAMESPACE/NAME` for each")
