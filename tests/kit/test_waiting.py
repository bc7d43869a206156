"""The progress and the limits of a command's waits."""

import itertools
import queue
import subprocess
import threading
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from kajitori.kit import waiting
from kajitori.kit.errors import CommandError
from kajitori.kit.system.locks import locked_directory
from kajitori.kit.waiting import poll, waiting_for


@pytest.fixture(autouse=True)
def _one_second_per_look(monkeypatch):
    monkeypatch.setattr(waiting, "time", SimpleNamespace(monotonic=itertools.count().__next__, sleep=float))


def test_a_short_wait_is_silent_and_leaves_no_thread(capsys):
    before = set(threading.enumerate())
    with waiting_for("the store"):
        poll(Mock(side_effect=[False, False, True]), 10, 1)
    assert capsys.readouterr().err == "" and set(threading.enumerate()) <= before


def test_a_long_wait_says_what_is_missing(monkeypatch):
    lines = queue.Queue()
    monkeypatch.setattr(waiting, "progress", lines.put)
    monkeypatch.setattr(waiting, "FIRST_REPORT_S", 0)
    with waiting_for(lambda: "node-2"):
        assert lines.get() == "waiting for node-2 (1 s)"


def test_a_wait_ends_at_its_limit_with_what_was_missing_and_the_remedy():
    with (
        pytest.raises(CommandError, match=r"^gave up after 8 s of waiting for the store: see its log$"),
        waiting_for("the store", "see its log"),
    ):
        poll(bool, 5, 1)


def test_only_timeouts_are_translated():
    with pytest.raises(CommandError, match=r"waiting for ctr$"), waiting_for("ctr"):
        raise subprocess.TimeoutExpired("ctr", 1)
    with pytest.raises(NotImplementedError), waiting_for("ctr"):
        poll(Mock(side_effect=NotImplementedError), 5, 1)


def test_a_lock_that_is_never_released_ends_the_wait(tmp_path):
    with (
        locked_directory(tmp_path),
        pytest.raises(CommandError, match=f"which has locked {tmp_path}: see"),
        locked_directory(tmp_path),
    ):
        pytest.fail("the lock was taken twice")
