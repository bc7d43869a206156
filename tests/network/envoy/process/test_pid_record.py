"""An agent adopts or stops only its own Envoy."""

import os
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.kit.process_identity import identify
from kajitori.network.envoy.process.envoy import Envoy, EnvoyConfig
from kajitori.network.envoy.process.pid_record import read_record, without_directory, write_record
from kajitori.network.envoy.resources.listeners import ListenConfig


def test_a_process_runs_only_the_very_file_that_it_was_started_from(tmp_path):
    own = identify(os.getpid())
    assert [own.runs(path) for path in (Path(sys.executable), tmp_path, tmp_path / "missing")] == [True, False, False]


@pytest.mark.parametrize(
    ("flag", "is_deleted", "is_found"),
    [("--disable-hot-restart", True, True), ("--disable-hot-restart", False, False), ("--other", True, False)],
)
def test_envoy_is_found_after_its_directory_was_deleted(tmp_path, flag, is_deleted, is_found):
    (directory := tmp_path / "envoy").mkdir()
    with subprocess.Popen(
        ["sh", "-c", "echo; read line", flag], cwd=directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as process:
        process.stdout.readline()
        if is_deleted:
            directory.rmdir()
        assert [each.pid for each in without_directory(directory)] == [process.pid] * is_found


def test_the_settings_of_a_dead_successor_say_nothing_about_its_predecessor(tmp_path):
    own = identify(os.getpid())
    dead = replace(own, start_ticks=own.start_ticks + 1)
    write_record(tmp_path, own, "new", [dead])
    assert read_record(tmp_path) == ([own], "new")
    write_record(tmp_path, dead, "new", [own])
    assert read_record(tmp_path) == ([own], "")


async def test_stopping_an_envoy_that_never_ran_is_no_error(tmp_path):
    for directory in (tmp_path, tmp_path / "missing"):
        await Envoy(EnvoyConfig(directory, ListenConfig()), VirtualClock()).stop()
