"""One `up` at a time starts a cluster."""

from contextlib import ExitStack
from pathlib import Path

import pytest

from kajitori.cluster.datadir import locks
from kajitori.cluster.datadir.data_dir import reject_foreign
from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.errors import CommandError
from tests.support.doubles import stub


def test_the_second_waits_for_the_first(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    layout, first = Layout(tmp_path), ExitStack()
    assert not first.enter_context(locks.hold_start(layout))
    monkeypatch.setattr(locks, "progress", lambda _: first.close())
    with locks.hold_start(layout) as has_waited:
        assert has_waited
        assert locks.is_starting(layout)


def test_a_rejected_start_leaves_no_directory(tmp_path: Path) -> None:
    with locks.hold_start(layout := Layout(tmp_path / "state" / "kajitori")):
        reject_foreign(layout)
    assert list(tmp_path.iterdir()) == []


def test_up_does_not_wait_for_another_without_end(tmp_path, monkeypatch):
    monkeypatch.setattr(locks, "OTHER_START_S", -1)
    stub(monkeypatch, locks, "_lock", "held")
    with pytest.raises(CommandError, match="another `kajitori up`"), locks.hold_start(Layout(tmp_path)):
        pytest.fail("two commands start the cluster")


@pytest.mark.parametrize(
    ("is_foreground", "is_running", "waits"), [(True, True, 0), (True, False, 1), (False, True, 1)]
)
def test_up_does_not_wait_for_one_that_runs_in_the_foreground(tmp_path, monkeypatch, is_foreground, is_running, waits):
    layout = Layout(tmp_path)
    if is_foreground:
        layout.foreground_pid.touch()
    stub(monkeypatch, locks, "is_running", is_running)
    stub(monkeypatch, locks, "_lock", effect=["held", "held", "held", None])
    reported = stub(monkeypatch, locks, "progress")
    with locks.hold_start(layout) as has_waited:
        assert has_waited == reported.call_count == waits
