"""Starts of Envoy that go wrong. The process and its signals are mocks."""

import os
import subprocess
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock, call

import pytest

from kajitori.network.envoy.process import envoy, validation
from kajitori.network.envoy.process.envoy import Envoy, EnvoyConfig, heap_limit
from kajitori.network.envoy.process.validation import rejection
from kajitori.network.envoy.resources.listeners import ListenConfig
from kajitori.network.errors import AddressTaken, CommandFailed, NetworkError
from tests.support.doubles import SkippingClock, stub


@pytest.fixture
def host(monkeypatch, tmp_path):
    process = Mock(pid=7)
    results = {
        "find_envoy": Path("envoy"),
        "identify": process,
        "read_record": ([], ""),
        "Admin": AsyncMock(),
        "write_record": None,
        "listen_once": None,
        "process_exit": None,
    }
    found = SimpleNamespace(
        process=process,
        clock=SkippingClock(),
        **{name: stub(monkeypatch, envoy, name, result) for name, result in results.items()},
    )
    found.kill, found.child = stub(monkeypatch, os, "kill"), Mock()

    def spawn(*_, stderr, **__):
        stderr.write(b"\xff\n1\n2\n3\n4\n5\n")
        return found.child

    found.spawn = stub(monkeypatch, subprocess, "Popen", effect=spawn)
    found.new = lambda: Envoy(EnvoyConfig(tmp_path, ListenConfig(("127.0.0.1",))), found.clock)
    return found


@pytest.mark.parametrize(
    ("is_found", "is_alive", "reason", "waited_s"),
    [(False, False, "immediately", 0), (True, False, "during startup", 0), (True, True, "120 s", 120)],
)
async def test_a_failed_start_quotes_the_log_and_a_dead_envoy_returns_the_admin_socket(
    host, tmp_path, is_found, is_alive, reason, waited_s
):
    (tmp_path / "admin.sock").touch()
    host.identify.return_value, host.process.is_alive.return_value = host.process if is_found else None, is_alive
    host.Admin.return_value.is_ready.return_value = False
    assert (host.new().log_tail(), host.new().pid) == ("", 0)
    with pytest.raises(NetworkError, match=f"{reason}: 1\n2\n3\n4\n5$"):
        await host.new().start()
    assert round(host.clock.slept_s) == waited_s and (tmp_path / "admin.sock").exists() != is_alive


async def test_a_taken_port_is_named_before_envoy_starts(host):
    host.listen_once.side_effect = [None, OSError(98, "in use")]
    with pytest.raises(AddressTaken, match=r"Ingress.*127.0.0.1:443.*in use"):
        await host.new().start()
    assert host.listen_once.call_args_list == [call("127.0.0.1", 80), call("127.0.0.1", 443)] and not host.spawn.called


async def test_an_envoy_that_cannot_be_recorded_does_not_keep_the_ports(host):
    host.write_record.side_effect = OSError("full")
    with pytest.raises(OSError, match="full"):
        await host.new().start()
    assert host.child.kill.called


async def test_the_next_agent_adopts_envoy_and_reports_if_it_survives_sigkill(host):
    await host.new().start()
    host.read_record.side_effect = lambda _: ([host.process], host.write_record.call_args.args[2])
    await (adopted := host.new()).start()
    await adopted.ended()
    assert (adopted.pid, host.spawn.call_count, host.process_exit.call_args) == (7, 1, call(7))
    host.process.runs.assert_called_once_with(Path("envoy"))
    with pytest.raises(NetworkError, match="process 7"):
        await adopted.stop()
    assert host.kill.call_args_list == [call(7, 15), call(7, 9)] and round(host.clock.slept_s) == 10


@pytest.mark.parametrize(("memory_mib", "heap_mib"), [(512, 256), (4095, 512), (4096, 1024), (65536, 2048)])
def test_the_heap_is_at_most_a_quarter_of_a_usual_machine(memory_mib, heap_mib):
    assert heap_limit(memory_mib << 20) == heap_mib << 20


@pytest.mark.parametrize(
    ("output", "reason"),
    [("\nerror in '{}': odd\nmore", "odd"), ("a" * 501, "a" * 500), ("", "it exited with code 3")],
    ids=["named", "long", "silent"],
)
async def test_a_rejection_has_envoys_reason_and_leaves_no_keys_behind(monkeypatch, tmp_path, output, reason):
    def validate(*command):
        assert command[:4] == ("envoy", "--mode", "validate", "-c") and Path(command[4]).match(f"{tmp_path}/*.json")
        raise CommandFailed(command, 3, output.format(command[4]))

    stub(monkeypatch, validation, "run", effect=validate)
    assert await rejection(Path("envoy"), {}, tmp_path) == reason and not list(tmp_path.iterdir())
