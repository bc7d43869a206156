"""When a supervisor renews certificates, in virtual time."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.supervisor import renewal_schedule
from kajitori.cluster.supervisor.renewal_schedule import CHECK_INTERVAL_S, RenewalScheduler
from kajitori.kit.clock import VirtualClock
from tools.harness.cluster import eventually

DAY_S = 86_400.0


class _WallClock(VirtualClock):
    """A clock that can be set, and that goes on while the machine sleeps and no timer fires."""

    set_by_s = 0.0

    def now(self) -> float:
        return super().now() + self.set_by_s


class _Machine:
    """`renewals` are the times at which certificates were renewed; the next is due `every_s` later."""

    def __init__(self) -> None:
        self.clock = _WallClock()
        self.begins_s = self.clock.now()
        self.every_s = 100 * DAY_S
        self.addresses = {"192.0.2.7"}
        self.renewals: list[float] = []
        self.scheduler = RenewalScheduler(self.clock, self._renew, self._find)

    async def _renew(self) -> float:
        self.renewals.append(self.clock.now() - self.begins_s)
        return self.clock.now() + self.every_s

    async def _find(self) -> set[str]:
        return self.addresses


@asynccontextmanager
async def _running_machine() -> AsyncIterator[_Machine]:
    machine = _Machine()
    running = asyncio.ensure_future(machine.scheduler.run())
    await machine.clock.advance(CHECK_INTERVAL_S)
    yield machine
    running.cancel()


async def test_it_renews_when_the_next_certificate_is_due() -> None:
    async with _running_machine() as machine:
        machine.every_s = 600.0
        machine.scheduler.check_now()
        await machine.clock.advance(1200.0)

    assert machine.renewals == [60.0, 60.0, 660.0, 1260.0]


async def test_it_renews_within_a_minute_after_the_machine_slept_and_after_its_clock_was_put_back() -> None:
    async with _running_machine() as machine:
        for set_by_s in (99 * DAY_S, 200 * DAY_S, 0.0):
            machine.clock.set_by_s = set_by_s
            await machine.clock.advance(CHECK_INTERVAL_S)

    assert machine.renewals == [60.0, 200 * DAY_S + 180.0, 240.0]


async def test_it_renews_for_a_new_address_but_not_for_one_that_comes_back() -> None:
    async with _running_machine() as machine:
        for addresses in (set(), {"192.0.2.7"}, {"198.51.100.7"}, {"198.51.100.7"}):
            machine.addresses = addresses
            await machine.clock.advance(CHECK_INTERVAL_S)

    assert machine.renewals == [60.0, 240.0]


async def test_a_renewal_does_not_outlive_the_supervisor(tmp_path, monkeypatch):
    noted = tmp_path / "pid"
    monkeypatch.setattr(
        renewal_schedule, "renewal_command", lambda _: ["sh", "-c", f"echo $$ > {noted}; exec sleep 99"]
    )

    clock = VirtualClock()
    renewing = asyncio.create_task(renewal_schedule.renew_in_process(Layout(tmp_path), clock, None))
    await asyncio.to_thread(eventually, lambda: noted.exists() and noted.read_text(), "its start")
    await clock.settle()
    renewing.cancel()
    await clock.advance(renewal_schedule.FINISHED_WITHIN_S - 1)
    assert not renewing.done()
    await clock.advance(1)
    await asyncio.wait([renewing])
    assert not Path(f"/proc/{int(noted.read_text())}").exists()
