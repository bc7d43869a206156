"""Decides whether a command runs in its cluster's sandbox. If so, this process's command line runs there."""

import os
import shutil
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NoReturn

from kajitori.app.commands.options import UpOptions
from kajitori.cluster.datadir import data_dir
from kajitori.cluster.datadir.known_clusters import registered
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locations import clusters_dir
from kajitori.cluster.datadir.locks import is_running, is_starting
from kajitori.cluster.datadir.record import ClusterRecord, read_record
from kajitori.cluster.datadir.sandbox import PRIVATE_DIRECTORIES, this_sandbox
from kajitori.cluster.sandbox import registry
from kajitori.cluster.sandbox.control import connect
from kajitori.cluster.sandbox.entry import run_inside
from kajitori.cluster.sandbox.launch import connect_or_start, log_tail
from kajitori.cluster.sandbox.requirements import reject_missing
from kajitori.kit.errors import CommandError

_ATTEMPTS = 5
"""A sandbox that is ending accepts no command. The next attempt starts a new one."""


def enter(root: Path, *, start: bool, stops: bool = False, writes: Path | None = None) -> None:
    """For a cluster that has a sandbox. Without `start`, this returns if the sandbox is not running. `writes` is a file
    that the command creates."""
    layout = Layout(root)
    if this_sandbox():
        return
    if (owner := layout.sandbox.root.stat().st_uid) != os.geteuid():
        raise CommandError(f"the cluster in {root} belongs to the user with uid {owner}: run this as that user")
    if writes and (directory := str(writes.resolve().parent)) in PRIVATE_DIRECTORIES:
        raise CommandError(f"{writes} would be lost, because this cluster has its own {directory}: write it elsewhere")
    if start:
        _run(layout, stops=stops)
    connection = connect(layout.sandbox)
    if connection and (code := run_inside(connection, layout, clusters_dir(), sys.argv[1:])) is not None:
        sys.exit(code)


def enter_for_up(options: UpOptions) -> None:
    def has_nodes() -> bool:
        before = None
        with suppress(CommandError):  # `up` reports it
            before = read_record(Layout(options.data_dir))
        return bool(options.given.get("nodes", (before or ClusterRecord()).nodes))

    root = options.data_dir
    if options.service and (options.name or registry.is_named(root) or Layout(root).sandbox.root.exists()):
        raise CommandError("--service is for the host's own cluster: omit --name, and run it as root")
    if not options.service:
        enter_new(root, options.name, has_nodes)


def enter_new(root: Path, name: str, has_nodes: Callable[[], bool]) -> None:
    """For a command that may create the cluster. Nodes get a sandbox if the cluster has a name or its user is not root;
    those that have run on the host stay there."""
    layout, clusters = Layout(root), clusters_dir()
    if this_sandbox():
        return
    if name and registered(clusters).get(root) != name:  # otherwise, another `up` may be writing there
        data_dir.reject_foreign(layout)
        data_dir.make(layout, with_runtime=False)
        registry.register(clusters, root, name)
    if os.path.isdir(layout.sandbox.root):  # noqa: PTH112 - `Path` raises for another user's directory
        enter(root, start=True)
    is_wanted = os.geteuid() or registry.is_named(root)
    if is_wanted and has_nodes() and not is_running(layout) and not layout.node_folders():
        try:
            create(layout)
        except CommandError:
            _remove_unused(layout)
            raise
        _run(layout)


@contextmanager
def releasing_name(root: Path) -> Iterator[None]:
    """Frees the name of a cluster that does not exist after the command. `_run` does that for one in a sandbox."""
    is_named = False
    with suppress(OSError):
        is_named = not this_sandbox() and registry.is_named(root)
    try:
        yield
    finally:
        if is_named:
            _remove_unused(Layout(root))


def create(layout: Layout) -> None:
    """Mark the data directory as that of a cluster in a sandbox. Raises CommandError."""
    data_dir.reject_foreign(layout)
    data_dir.reject_unmountable(layout)
    reject_missing()
    data_dir.make(layout, with_runtime=False)
    layout.sandbox.root.mkdir(mode=0o700, exist_ok=True)


def _run(layout: Layout, *, stops: bool = False) -> NoReturn:
    clusters = clusters_dir()
    with suppress(OSError):  # without a home directory, only `kajitori list` and other clusters miss this one
        registry.register(clusters, layout.root)
    try:
        for _ in range(_ATTEMPTS):
            code = run_inside(connect_or_start(layout, clusters), layout, clusters, sys.argv[1:], stops=stops)
            if code is not None:
                sys.exit(code)
        raise CommandError(
            f"the sandbox of {layout.root} ended {_ATTEMPTS} times before it accepted the command: "
            f"{log_tail(layout.sandbox.log)}"
        )
    finally:
        _remove_unused(layout)


def _remove_unused(layout: Layout) -> None:
    """After a purge, and after a first `up` that was rejected."""
    if data_dir.is_ours(layout) or is_starting(layout):
        return
    if connection := connect(layout.sandbox):
        connection.close()
        return
    shutil.rmtree(layout.sandbox.root, ignore_errors=True)
    with suppress(OSError):
        layout.root.rmdir()
    registry.unregister(clusters_dir(), layout.root)
