"""Runs the real command line in the test's process; `capsys` has its output."""

import sys
from pathlib import Path
from unittest import mock

from kajitori.app.main import Kajitori
from kajitori.cli.interface import Application
from kajitori.cli.main import run
from kajitori.credentials.prepare import prepare
from kajitori.datadir.layout import Layout
from kajitori.datadir.record import ClusterRecord, write_record


def kajitori(*arguments: object, application: Application | None = None) -> int:
    """Returns the exit code."""
    with mock.patch.object(sys, "argv", ["kajitori", *map(str, arguments)]):
        try:
            return run(application or Kajitori())
        except SystemExit as exited:
            return int(exited.code or 0)


def stopped_cluster(root: Path, now_s: float = 1_800_000_000.0) -> Layout:
    """The data directory of a stopped cluster without nodes."""
    layout, record = Layout(root), ClusterRecord(nodes=0)
    write_record(layout, record)
    prepare(layout, record, now_s)
    layout.logs.mkdir()
    return layout
