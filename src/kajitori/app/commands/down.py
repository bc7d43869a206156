"""`kajitori down` stops what `up` started; with --purge it also removes all files.

It works on any state that `up` left: without a supervisor, without a readable record, half created.
"""

import asyncio
import os
import time
from collections.abc import Awaitable
from pathlib import Path

from kajitori.api.machines import OF_FIRST_MACHINE
from kajitori.app.host.processes import STOP_LIMIT_S, end_orphans, end_process, stop_limit_s
from kajitori.app.host.service_unit import Service
from kajitori.app.state import data_dir
from kajitori.app.state.failure import one_line
from kajitori.app.state.layout import Layout
from kajitori.app.state.locks import host_is_free, is_running, lock_data_dir, remove_host_lock, supervisor_of
from kajitori.app.state.record import BrokenRecord, ClusterRecord, read_record
from kajitori.cli.console import confirm, progress
from kajitori.cli.interface import CommandError
from kajitori.cli.reports import Stopped


def down(root: Path, purge: bool, *, force: bool = False, yes: bool = False, keep_volumes: bool = False) -> Stopped:
    layout = Layout(root)
    began = time.monotonic()
    if not data_dir.entries(layout) or not data_dir.is_ours(layout):
        raise CommandError(f"there is no cluster in {root}, so there is nothing to stop: check --data-dir")
    record = _record(layout)
    nodes = sorted({*layout.node_folders(), *record.node_names})
    if nodes and os.geteuid() != 0:
        raise CommandError(f"only root can stop the nodes of {root}: sudo kajitori down --data-dir {root}")
    if purge and nodes:
        from kajitori.app.nodes.teardown import check_purgeable

        for node in nodes:
            check_purgeable(layout, node)
    if purge and not keep_volumes:
        _confirm_loss_of_volumes(layout, yes=yes)
    if purge and record.runs_etcd:
        from kajitori.app.etcd.member_removal import leave

        leave(layout, record, force=force)
    leaves = purge and record.role.has_joined
    if leaves and is_running(layout):
        from kajitori.app.nodes.self_removal import drain_itself

        drain_itself(layout, record)
    stop_supervisor(layout, record)
    held = lock_data_dir(layout)
    try:
        if purge:
            Service(layout).remove()
        end_orphans(layout)
        # A failure on the host must not leave keys on the disk. The record is kept for another attempt.
        failure = _stop_nodes(layout, record, nodes, purge=purge) if nodes else ""
        if leaves:
            from kajitori.app.nodes.self_removal import delete_itself

            delete_itself(layout, record)
        if purge and layout.merged_kubeconfigs.exists():
            from kajitori.app.commands.kubeconfig_merge import remove_merged_contexts

            remove_merged_contexts(layout)
        left = data_dir.remove(layout, keep_record=bool(failure), keep_volumes=keep_volumes) if purge else []
        if purge and nodes:
            remove_host_lock()
    finally:
        os.close(held)
    if failure:
        raise CommandError(f"the cluster in {root} was not stopped completely: {failure}; run this again")
    return Stopped(time.monotonic() - began, layout.volumes if purge and layout.volumes.exists() else None, left)


def _confirm_loss_of_volumes(layout: Layout, *, yes: bool) -> None:
    # A purge removes only the link to a directory elsewhere.
    if layout.volumes.is_symlink() or not data_dir.volume_directories(layout):
        return
    from kajitori.app.commands.volume_data import describe_volumes

    warning = "--purge deletes the data of these PersistentVolumes (--keep-volumes keeps it):"
    confirm("\n  ".join((warning, *describe_volumes(layout))), "Delete this data?", yes=yes)


def _record(layout: Layout) -> ClusterRecord:
    """The record. A missing or broken one must not prevent the stop, but one of another format does."""
    try:
        return read_record(layout) or _record_of_folders(layout)
    except BrokenRecord as error:
        progress(f"{error}; using the node directories instead")
        return _record_of_folders(layout)


def _record_of_folders(layout: Layout) -> ClusterRecord:
    """A record that fits the names of the nodes' directories, for stopping them."""
    joined = next((name for name in layout.node_folders() if not OF_FIRST_MACHINE.fullmatch(name)), "")
    return ClusterRecord(nodes=1 if joined else 0, joined_as=joined, control_plane=not joined)


def stop_supervisor(layout: Layout, record: ClusterRecord) -> None:
    """Stop the supervisor; returns when the processes of the control plane and the node agents have ended. Raises
    CommandError."""
    if not is_running(layout):
        return
    limit_s = stop_limit_s(record) + STOP_LIMIT_S
    pid = supervisor_of(layout)
    if pid is None:
        raise CommandError(
            f"{layout.lock} is held by a process that has not written its pid yet: try again in a second"
        )
    try:
        gone = asyncio.run(end_process(pid, limit_s, kill=False))
    except PermissionError as error:
        raise CommandError(f"the cluster belongs to another user (pid {pid}): run this as root (sudo)") from error
    if not gone:
        raise CommandError(
            f"the supervisor (pid {pid}) did not stop within {limit_s:.0f} s: kill it with `kill -9 {pid}`, then run "
            "this again"
        )


def _stop_nodes(layout: Layout, record: ClusterRecord, nodes: list[str], *, purge: bool) -> str:
    """Stop all nodes, even if one fails. Returns the errors in one line, empty when all are stopped."""
    # Imported here, because a control plane without nodes needs nothing of this.
    from kajitori.app.nodes.teardown import remove_network, stop_node
    from kajitori.network.kernel.netns_mounts import tidy_netns_mounts

    async def stop() -> list[BaseException]:
        # Pods whose network namespaces are hidden by another mount could not be ended.
        failures = await _failures_of(asyncio.to_thread(tidy_netns_mounts))
        failures += await _failures_of(*(stop_node(layout, record, node, purge=purge) for node in nodes))
        # The network belongs to the host, not to one cluster: another cluster that runs here still uses it.
        if purge and host_is_free():
            failures += await _failures_of(remove_network(record))
        return failures

    failures = asyncio.run(stop())
    return one_line(BaseExceptionGroup("stopping", failures)) if failures else ""


async def _failures_of(*work: Awaitable[object]) -> list[BaseException]:
    """Await everything at once, and return the errors."""
    results = await asyncio.gather(*work, return_exceptions=True)
    return [result for result in results if isinstance(result, BaseException)]
