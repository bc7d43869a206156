"""Waits for the machines and the workloads around a command. Each wait raises CommandError when it gives up."""

from contextlib import suppress
from itertools import islice

from kajitori.api.errors import StatusError
from kajitori.client.interface import Client, Disconnected
from kajitori.kit.clock import Clock, within
from kajitori.kit.errors import CommandError
from kajitori.kit.terminal import printable
from kajitori.machines.model import Machine, Survey
from kajitori.machines.rolling import plan
from kajitori.machines.rolling.forecast import Advisor
from kajitori.machines.rolling.plan import RollingOptions
from kajitori.machines.rolling.progress import Turn
from kajitori.machines.rolling.replicas import Baseline, Census, Workload, find_shortfalls, read_census
from kajitori.machines.rolling.waiting import CHECK_LIMIT_S, SHOWN_MAX, report, wait_until
from kajitori.machines.survey import read_survey

HEALTH_LIMIT_S = 120.0
"""How long a run waits for a cluster that is unhealthy for a reason of its own."""
DEPARTURE_LIMIT_S = 150.0
"""How long a machine may seem to run after a reboot has cut its SSH connection. systemd waits 90 s for a service, and
the last heartbeat is valid for 40 s."""
HEARTBEAT_LIMIT_S = 25.0


class MachineWatch:
    """`survey` is the last one that could be read."""

    def __init__(self, client: Client, clock: Clock, options: RollingOptions) -> None:
        self._client = client
        self._clock = clock
        self._options = options
        self.survey = Survey(())

    async def refresh(self) -> None:
        self.survey = await read_survey(self._client, self._clock)

    def machine(self, name: str) -> Machine:
        if machine := self.survey.machine(name):
            return machine
        raise CommandError(f"{name} has left the cluster during the run")

    async def await_health(self, name: str) -> None:
        """Waits until the cluster can lose this machine."""
        heartbeats = _Heartbeats()

        async def check() -> list[str]:
            await self.refresh()
            machine = self.machine(name)
            missing = plan.obstacles(machine, self.survey, self._options)
            if downtime := plan.forbidden_downtime(machine, self.survey, self._options):
                missing.append(downtime)
            return missing + heartbeats.missing(*plan.needed_for(machine, self.survey, self._options))

        limit_s = min(HEALTH_LIMIT_S, self._options.timeout_s)
        await wait_until(check, self._clock, goal="a healthy cluster", limit_s=limit_s)

    async def await_departure(self, turn: Turn) -> None:
        """Waits for a sign of the machine's reboot."""

        async def check() -> list[str]:
            # The API may have gone down with the machine.
            with suppress(StatusError, Disconnected, TimeoutError):
                await within(self._clock, HEARTBEAT_LIMIT_S, self.refresh())
                machine = self.machine(turn.machine)
                if machine.boot_id == turn.boot_id and machine.is_up:
                    return ["it still runs, and has not rebooted"]
            return []

        limit_s = min(DEPARTURE_LIMIT_S, self._options.timeout_s)
        await wait_until(check, self._clock, goal=f"{turn.machine} to go down", limit_s=limit_s)

    async def await_return(self, turn: Turn, *, is_expecting: bool) -> None:
        """Waits until the machine has stayed healthy for a while: its reboot may begin only after the command has
        returned, and its Node and its pods still show their state from before."""
        heartbeats, options = _Heartbeats(), self._options

        async def check() -> list[str]:
            await self.refresh()
            machine = self.machine(turn.machine)
            missing = machine.outages()
            if is_expecting:
                missing += plan.unmet_expectations(machine, turn.boot_id, turn.version, options)
            return missing + heartbeats.missing(machine)

        goal = f"{turn.machine} to be back"
        await wait_until(check, self._clock, goal=goal, limit_s=options.timeout_s, settle_s=options.settle_s)

    async def await_sign_of_life(self, name: str) -> None:
        """Waits briefly for the proof that the machine can run pods."""
        heartbeats = _Heartbeats()

        async def check() -> list[str]:
            await self.refresh()
            machine = self.machine(name)
            return heartbeats.missing(machine) if machine.is_up else machine.outages()

        await wait_until(check, self._clock, goal=f"{name}, to uncordon it", limit_s=HEARTBEAT_LIMIT_S)


class _Heartbeats:
    """A machine that has just died is still Ready for most of a minute, so only a new heartbeat shows that it runs."""

    def __init__(self) -> None:
        self._first: dict[str, str] = {}

    def missing(self, *machines: Machine) -> list[str]:
        silent = (each for each in machines if self._first.setdefault(each.name, each.heartbeat) == each.heartbeat)
        return [f"{each.name} has not sent its next heartbeat" for each in silent]


async def await_workloads(
    client: Client, clock: Clock, advisor: Advisor, baseline: Baseline, *, limit_s: float, settle_s: float = 0.0
) -> None:
    """Waits until each workload has the ready replicas of the baseline. Reports the reasons before it gives up."""
    short: dict[Workload, str] = {}
    first: Census | None = None

    async def check() -> list[str]:
        nonlocal short, first
        first = first or await read_census(client)
        short = await find_shortfalls(client, baseline, first)
        return list(short.values())

    try:
        await wait_until(check, clock, goal="the workloads", limit_s=limit_s, settle_s=settle_s)
    except CommandError:
        with suppress(StatusError, Disconnected, TimeoutError):
            for workload in islice(short, SHOWN_MAX):
                for reason in (await within(clock, CHECK_LIMIT_S, advisor.explain(workload)))[:SHOWN_MAX]:
                    report(printable(f"  {workload}: {reason}"))
        raise
