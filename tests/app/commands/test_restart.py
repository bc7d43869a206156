"""`restart` leaves a cluster running that could not start again."""

import os
from pathlib import Path

import pytest

from kajitori.app.commands import restart
from kajitori.cluster.datadir import data_dir
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import lock_data_dir
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from kajitori.kit.errors import CommandError


@pytest.mark.parametrize(("config", "disk", "why"), [("", "full", "the disk is full"), ("/gone.yaml", "", "gone.yaml")])
def test_checks_come_before_the_stop(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, config: str, disk: str, why: str
) -> None:
    layout = Layout(tmp_path)
    write_record(layout, ClusterRecord(nodes=0, scheduler_config=config))
    monkeypatch.setattr(data_dir, "full_disk", lambda _: disk)
    monkeypatch.setattr(restart, "stop_supervisor", lambda *_: pytest.fail("the cluster was stopped"))
    held = lock_data_dir(layout)
    with pytest.raises(CommandError, match=why):
        restart.restart(tmp_path, {})
    os.close(held)
