"""A member restarts to forget a CA, at a moment when the others keep the quorum."""

import asyncio

import pytest

from kajitori.cluster.etcd import restarts
from kajitori.cluster.etcd.trust import note_trusted, until_trusted
from kajitori.kit.errors import CommandError
from tests.support.doubles import SkippingClock, stub, write_files


def set_ca(layout, name):
    write_files(layout.pki, {"etcd/ca.crt": f"-----BEGIN CERTIFICATE-----\n{name}\n-----END CERTIFICATE-----\n"})


@pytest.mark.parametrize(("stopped", "waited_s"), [(1, 0), (2, 30)])
async def test_the_restart_waits_for_other_members_but_not_forever(
    etcd, layout, record, monkeypatch, stopped, waited_s
):
    monkeypatch.setattr(restarts, "_wait_for_usable_upgrade", lambda _: asyncio.Event().wait())
    set_ca(layout, "old")
    note_trusted(layout)
    etcd.stop(stopped)
    clock = SkippingClock()
    clock.call_later(60, lambda: set_ca(layout, "new"))
    assert "CA" in await restarts.turn_to_restart(layout, record, clock)
    assert clock.slept_s == 60 + waited_s


async def test_a_rotation_ends_only_when_the_restarted_member_serves(etcd, layout):
    clock = SkippingClock()
    set_ca(layout, "old")
    note_trusted(layout)
    set_ca(layout, "new")
    with pytest.raises(CommandError, match=r"/etcd\.log"):
        await until_trusted(layout, clock)
    note_trusted(layout)
    etcd.stop(1)
    clock.call_later(5, etcd.states.clear)
    await until_trusted(layout, clock)
    assert clock.slept_s == 90 + 5


async def test_only_a_version_that_opens_the_data_replaces_the_running_one(monkeypatch, caplog):
    upgrades = stub(monkeypatch, restarts, "wait_for_upgrade")
    stub(monkeypatch, restarts, "installed_version", effect=["3.4.23", "3.6.1", "", "3.3.9", "3.5.16"])
    await restarts._wait_for_usable_upgrade(SkippingClock())
    assert (upgrades.call_count, caplog.text.count("is kept")) == (4, 3)
