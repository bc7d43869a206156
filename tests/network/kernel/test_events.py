"""Which changes of a real namespace are reported."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.network.errors import CommandFailed, CommandMissing
from kajitori.network.kernel import command, monitor
from kajitori.network.kernel.command import ip_batch, nft
from kajitori.network.kernel.monitor import KernelChanges
from tests.support.doubles import running
from tests.support.programs import fake_programs


@pytest.mark.parametrize(
    "change", ["nft add table ip other", "ip link set lo mtu 2000", "ip route add 10.0.0.0/8 dev lo"]
)
async def test_others_changes_are_reported_at_once_and_our_own_never(namespace, monkeypatch, change):
    monkeypatch.setattr(monitor, "socket", namespace.sockets())
    changes, times = KernelChanges(clock := VirtualClock(0)), []
    unsubscribe = changes.subscribe(lambda: times.append(round(clock.now())))
    async with running(changes.run()):
        await clock.settle()
        await nft("add table ip own")
        await clock.advance(10)
        namespace.sh(change)
        await clock.advance(70)
        unsubscribe()
        await clock.advance(70)
    assert times == [10, 72], "an event may be lost, so there is also a call after a quiet minute"


@pytest.mark.parametrize("keep_going", [False, True])
async def test_a_batch_stops_at_a_failure_unless_it_is_to_keep_going(namespace, keep_going):
    with pytest.raises(CommandFailed, match=r"-batch - exited with code 1: .*none"):
        await ip_batch(["link set none up", "link set lo mtu 2000"], keep_going=keep_going)
    assert (namespace.links()["lo"]["mtu"] == 2000) == keep_going


@pytest.mark.parametrize(("code", "kills"), [(None, 1), (0, 0)])
async def test_a_cancelled_command_is_killed_so_that_it_changes_nothing_later(monkeypatch, code, kills):
    process = Mock(pid=0, returncode=code, communicate=AsyncMock(side_effect=asyncio.CancelledError))
    monkeypatch.setattr(asyncio, "create_subprocess_exec", AsyncMock(return_value=process))
    with pytest.raises(asyncio.CancelledError):
        await command.run("nft")
    assert process.kill.call_count == kills


async def test_a_missing_program_is_named_with_its_package(tmp_path):
    with fake_programs(tmp_path, {}), pytest.raises(CommandMissing, match=r"nft\b.*nftables"):
        await command.run("nft", "list")
