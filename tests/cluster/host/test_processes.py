"""Which processes a cluster has, and how they are told from strangers."""

import os
import signal
from dataclasses import replace
from pathlib import Path

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.host import processes
from kajitori.cluster.host.processes import (
    command_of,
    components_of,
    is_component,
    read_state,
    recorded_components,
    started_now,
    write_state,
)
from tests.support.doubles import stub


@pytest.mark.parametrize(
    ("settings", "commands"),
    [
        ({}, ["apiserver", "controllers"]),
        ({"disable": ("controllers", "scheduler")}, ["apiserver"]),
        ({"disable": ("scheduler", "dns")}, ["apiserver", "controllers --disable scheduler,dns"]),
        (
            {"scheduler_config": "/s", "virtual_ip": "192.0.2.9"},
            ["apiserver", "controllers --scheduler-config /s", "keepalived"],
        ),
    ],
)
def test_the_record_determines_the_commands(settings, commands):
    found = components_of(ClusterRecord(nodes=0, **settings))
    assert [" ".join(command_of(each, Layout(Path("/d")))).partition("-m ")[2] for each in found] == [
        f"kajitori {each} --data-dir /d" for each in commands
    ]
    assert [each.name for each in found] == [each.split()[0] for each in commands]


def test_a_state_is_read_back_but_does_not_hold_for_a_copy_of_the_directory(tmp_path):
    layout = Layout(tmp_path)
    state = replace(started_now(os.getpid(), layout, 3), is_ready=True)
    for name in ("node", "dns@node"):
        write_state(layout, name, state)
    assert (recorded_components(layout), read_state(layout, "node")) == (["node"], state)
    assert is_component(state, layout)
    assert not is_component(state, Layout(tmp_path / "copy"))


async def test_a_process_is_killed_only_if_that_is_allowed_and_waiting_sends_no_signal(monkeypatch):
    signalling = stub(monkeypatch, processes, "signal_until_exit", True)
    assert (
        await processes.end_process(7, 3)
        and await processes.end_process(7, 3, kill=False)
        and await processes.process_end(7, 3)
    )
    assert [call.args for call in signalling.call_args_list] == [
        (7, (signal.SIGTERM, signal.SIGKILL), 3),
        (7, (signal.SIGTERM,), 3),
        (7, (0,), 3),
    ]


def test_a_cluster_with_a_broken_shutdown_flag_can_still_be_stopped():
    assert (
        processes.stop_limit_s(ClusterRecord(apiserver=("--shutdown-delay-duration=soon",))) == processes.STOP_LIMIT_S
    )
