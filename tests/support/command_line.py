"""Runs the real command line in the test's process; `capsys` has its output."""

import ast
import sys
from contextlib import ExitStack, nullcontext
from functools import cache
from importlib import import_module
from pathlib import Path
from unittest import mock

from kajitori.cli import commands
from kajitori.cli.main import run
from kajitori.cluster.credentials.prepare import prepare
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from tests.support.cluster.admin_key import shared_admin_key


@cache
def implementations() -> list[tuple[str, str]]:
    """The module and name of every function that a command imports when it runs."""
    trees = (ast.parse(file.read_bytes()) for file in Path(commands.__file__).parent.glob("*.py"))
    lazy = (node for tree in trees for node in ast.walk(tree) if isinstance(node, ast.ImportFrom) and node.col_offset)
    packages = ("kajitori.app.", "kajitori.cluster.", "kajitori.images.")
    return sorted(
        {(node.module, each.name) for node in lazy if node.module.startswith(packages) for each in node.names}
    )


def kajitori(*arguments: object, fake: object = None) -> int:
    """Returns the exit code. The methods of `fake` replace the implementations with the same names."""
    with ExitStack() as stack:
        stack.enter_context(mock.patch.object(sys, "argv", ["kajitori", *map(str, arguments)]))
        stack.enter_context(mock.patch.dict("os.environ"))
        if fake is not None:
            _replace_implementations(stack, fake)
        try:
            return run()
        except SystemExit as exited:
            return int(exited.code or 0)


def _replace_implementations(stack: ExitStack, fake: object) -> None:
    sandboxed = "kajitori.app.commands.sandboxed"
    found = [(import_module(module), name) for module, name in implementations() if module != sandboxed]
    for module, name in found:
        stack.enter_context(mock.patch.object(module, name, getattr(fake, name)))
    for name in ("enter", "enter_for_up", "enter_new", "releasing_name"):
        stack.enter_context(mock.patch(f"{sandboxed}.{name}", return_value=nullcontext()))


def stopped_cluster(root: Path, now_s: float = 1_800_000_000.0) -> Layout:
    """The data directory of a stopped cluster without nodes."""
    layout, record = Layout(root), ClusterRecord(nodes=0)
    write_record(layout, record)
    prepare(layout, record, now_s, shared_admin_key)
    layout.logs.mkdir()
    return layout
