"""Running a command line in a sandbox that may be ending."""

import pytest

from kajitori.app.commands import sandboxed
from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.errors import CommandError
from tests.support.doubles import stub, write_files


@pytest.fixture
def layout(tmp_path, monkeypatch):
    monkeypatch.setenv("KAJITORI_CLUSTERS_DIR", str(tmp_path / "clusters"))
    stub(monkeypatch, sandboxed, "connect_or_start")
    stub(monkeypatch, sandboxed, "this_sandbox", None)
    return Layout(write_files(tmp_path / "data", {".sandbox/sandbox.log": "the cause\n"}))


def test_a_command_runs_in_the_next_sandbox_if_one_was_ending(layout, monkeypatch):
    stub(monkeypatch, sandboxed, "run_inside", effect=[None, 3])
    with pytest.raises(SystemExit, match="3"):
        sandboxed.enter(layout.root, start=True)


def test_sandboxes_that_keep_ending_fail_the_command_with_their_log(layout, monkeypatch):
    stub(monkeypatch, sandboxed, "run_inside", effect=[None] * 5)
    with pytest.raises(CommandError, match=r"ended 5 times before it accepted the command: the cause$"):
        sandboxed.enter(layout.root, start=True)
