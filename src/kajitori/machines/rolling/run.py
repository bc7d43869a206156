"""The steps of a rolling run. Progress goes to the console, and every failure is a CommandError."""

import asyncio
import shlex
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial

from kajitori.client.interface import Client
from kajitori.kit.clock import Clock
from kajitori.kit.console import progress as report
from kajitori.kit.console import warn
from kajitori.kit.errors import CommandError
from kajitori.machines.model import Machine, Survey
from kajitori.machines.rolling import plan
from kajitori.machines.rolling.plan import RollingOptions
from kajitori.machines.rolling.progress import (
    Phase,
    Progress,
    RunLock,
    Turn,
    continued,
    holder_of,
    progress_in,
    read_lease,
)
from kajitori.machines.rolling.waiting import Check, summarize, wait_until
from kajitori.machines.rolling.workloads import Workloads
from kajitori.machines.survey import read_survey

HEALTH_LIMIT_S = 120.0
"""How long a run waits for a cluster that is unhealthy for a reason of its own."""
BRIEF_S = 10.0
"""How long a run retries a write that is useless if it is late, or that only cleans up."""
SSH_DISCONNECTED = 255
"""The exit code of ssh when a reboot cuts its connection."""
_PHASES: dict[Phase, str] = {
    "preparing": "begun, but its command has not run",
    "running": "its command was started, and the result is unknown",
    "returning": "its command has run, but the machine or its pods are not back",
    "failed": "its command failed",
}

Execute = Callable[[Sequence[str]], Awaitable[int]]
"""Runs a command, and returns its exit code. Raises CommandError."""


class RollingRun:
    """One invocation of the command. Call `preview` or `run`, once."""

    def __init__(self, client: Client, clock: Clock, options: RollingOptions) -> None:
        self._client = client
        self._clock = clock
        self._options = options
        self._workloads = Workloads(client)
        self._survey = Survey(())
        self._selected: list[Machine] = []
        self._progress = Progress("")

    async def preview(self) -> list[str]:
        """The commands of a run, in their order. Changes nothing. Also raises StatusError and Disconnected."""
        await self._select()
        lease = await read_lease(self._client)
        if holder := holder_of(lease):
            warn(f"the run of {holder} is active, or was killed")
        self._progress = continued(progress_in(lease) if lease else None, self._options)
        await self._announce()
        if obstacles := plan.obstacles(self._survey, self._options):
            raise CommandError(f"a run would wait, because the cluster is not healthy: {summarize(obstacles)}")
        return [shlex.join(plan.command_for(each, self._options.command)) for each in self._remaining()]

    async def run(self, execute: Execute, identity: str) -> None:
        """`identity` names this run to others. Also raises StatusError and Disconnected, before it has begun."""
        await self._select()
        lock = RunLock(self._client, self._clock, identity)
        self._progress = await lock.acquire(self._options)
        renewal = asyncio.ensure_future(lock.keep(self._progress))
        try:
            await self._announce()
            while remaining := self._remaining():
                await self._take_turn(remaining[0], lock, execute)
        except (CommandError, asyncio.CancelledError):
            await self._report_stop(lock)
            raise
        finally:
            renewal.cancel()
            is_finished = not self._remaining()
            if not await self._clean_up(partial(lock.release, self._progress, is_finished=is_finished)) and is_finished:
                warn("the end of this run could not be recorded: add --start-over to the next one")

    async def _select(self) -> None:
        await self._refresh()
        if self._survey.gaps:
            raise CommandError(f"{summarize(self._survey.gaps)}: use an administrator's kubeconfig")
        self._selected = plan.select(self._survey, self._options)
        for machine in self._selected:
            plan.command_for(machine, self._options.command)

    async def _refresh(self) -> None:
        self._survey = await read_survey(self._client, self._clock)

    def _remaining(self) -> list[Machine]:
        """The order is decided again each time, because the leader may change. A machine that was begun comes first."""
        present = (self._survey.machine(each.name) or each for each in self._selected)
        ordered = plan.in_order(each for each in present if each.name not in self._progress.done)
        turn = self._progress.turn
        return sorted(ordered, key=lambda each: not (turn and turn.machine == each.name))

    async def _announce(self) -> None:
        """Says what will happen, and rejects a run that is certain to stop later."""
        if self._progress.done:
            report(f"continuing an earlier run, which has finished {', '.join(self._progress.done)}")
        remaining, turn = self._remaining(), self._progress.turn
        report(f"order: {', '.join(each.name for each in remaining)}")
        if turn and turn.machine not in (each.name for each in remaining):
            warn(f"an earlier run has begun {turn.machine}, which is left out now: it may still be cordoned")
        for machine in remaining if self._options.drain else ():
            for text in (await self._workloads.read_drain_plan(machine)).warnings():
                report(f"{machine.name}: {text}")
        downtime = next(filter(None, map(self._forbidden_downtime, remaining)), "")
        # In an unhealthy cluster, the server that is missing for the quorum may still come back.
        if downtime and not plan.obstacles(self._survey, self._options):
            raise CommandError(downtime)

    def _forbidden_downtime(self, machine: Machine) -> str:
        downtime = plan.downtime_without(machine, self._survey)
        if not downtime or self._options.allow_downtime:
            return ""
        return f"{downtime}: add --allow-downtime to accept that"

    async def _take_turn(self, machine: Machine, lock: RunLock, execute: Execute) -> None:
        name, began_s = machine.name, self._clock.monotonic()
        position = len(self._selected) - len(self._remaining()) + 1
        report(f"[{position}/{len(self._selected)}] {name}")
        turn = self._progress.turn if self._progress.turn and self._progress.turn.machine == name else None
        if turn is None or not await self._has_run_before(turn):
            turn = await self._prepare(machine, turn, lock)
            await self._run_command(turn, lock, execute)
            await self._await_return(turn, is_expecting=True)
        await self._wait(partial(self._uncordon, machine), f"{name} to be uncordoned")
        await self._wait(partial(self._workloads.newly_unready, turn.unready), f"the pods of {name}", settle_s=2.0)
        self._progress.done.append(name)
        self._progress.turn = None
        await self._save(lock)
        report(f"  {name} is done after {self._clock.monotonic() - began_s:.0f} s")

    async def _has_run_before(self, turn: Turn) -> bool:
        """Whether the command of an interrupted run is known to have had its effect. If not, it runs again."""
        if turn.phase in ("preparing", "failed"):
            return False
        await self._await_return(turn, is_expecting=False)
        machine, options = self._machine(turn.machine), self._options
        if plan.unmet_expectations(machine, turn.boot_id, turn.version, options):
            return False
        # An upgrade alone proves nothing: the command may have had further steps.
        return turn.phase == "returning" or options.expect_reboot

    async def _prepare(self, machine: Machine, turn: Turn | None, lock: RunLock) -> Turn:
        """Returns when the machine may go down."""

        async def begin() -> None:
            self._progress.turn = turn or Turn(machine.name, await self._workloads.count_unready(machine))

        await self._await_health(machine.name)
        await self._wait(begin, "the API server")
        await self._save(lock)
        if self._options.drain:
            report(f"  draining {machine.name}")
            await self._wait(partial(self._workloads.cordon, machine), f"{machine.name} to be cordoned")
            await self._wait(partial(self._workloads.evict, machine), f"the pods to leave {machine.name}")
            await self._await_health(machine.name)  # a drain can take minutes
        assert self._progress.turn is not None
        return self._progress.turn

    async def _await_health(self, name: str) -> None:
        """A machine that has just died is still Ready for most of a minute, so each must send a new heartbeat."""
        first_heartbeats: dict[str, str] = {}

        async def check() -> list[str]:
            await self._refresh()
            missing = plan.obstacles(self._survey, self._options)
            if downtime := self._forbidden_downtime(self._machine(name)):
                missing.append(downtime)
            for machine in (each for each in self._survey.machines if each.name not in self._options.skip):
                if first_heartbeats.setdefault(machine.name, machine.heartbeat) == machine.heartbeat:
                    missing.append(f"{machine.name} has not sent its next heartbeat")
            return missing

        limit_s = min(HEALTH_LIMIT_S, self._options.timeout_s)
        await wait_until(check, self._clock, goal="a healthy cluster", limit_s=limit_s)

    async def _run_command(self, turn: Turn, lock: RunLock, execute: Execute) -> None:
        machine = self._machine(turn.machine)
        command = plan.command_for(machine, self._options.command)
        phase_before = turn.phase
        turn.phase, turn.boot_id, turn.version = "running", machine.boot_id, machine.version
        try:  # only briefly: after a longer outage of the API, the check of the cluster's health would be out of date
            await wait_until(partial(lock.save, self._progress), self._clock, goal="the API server", limit_s=BRIEF_S)
        except CommandError:
            turn.phase = phase_before
            raise
        report(f"  running {shlex.join(command)}")
        try:
            code = await execute(command)
            # Only the new boot ID shows whether the connection was cut by the reboot.
            if code and not (code == SSH_DISCONNECTED and self._options.expect_reboot):
                raise CommandError(f"the command for {machine.name} exited with code {code}")
        except CommandError:
            turn.phase = "failed"
            raise
        turn.phase = "returning"

    async def _await_return(self, turn: Turn, *, is_expecting: bool) -> None:
        """The machine must stay healthy for a while: its reboot may begin only after the command has returned, and its
        Node and its pods still show their state from before."""
        first_heartbeat: str | None = None

        async def check() -> list[str]:
            nonlocal first_heartbeat
            await self._refresh()
            machine = self._machine(turn.machine)
            if first_heartbeat is None:
                first_heartbeat = machine.heartbeat
            missing = machine.outages()
            if is_expecting:
                missing += plan.unmet_expectations(machine, turn.boot_id, turn.version, self._options)
            if machine.heartbeat == first_heartbeat:
                missing.append("it has not sent its next heartbeat")
            return missing

        await self._wait(check, f"{turn.machine} to be back", settle_s=self._options.settle_s)

    async def _uncordon(self, machine: Machine) -> None:
        for node in await self._workloads.uncordon(machine):
            report(f"  {node} stays cordoned, because somebody else has cordoned it")

    def _machine(self, name: str) -> Machine:
        if machine := self._survey.machine(name):
            return machine
        raise CommandError(f"{name} has left the cluster during the run")

    async def _save(self, lock: RunLock) -> None:
        await self._wait(partial(lock.save, self._progress), "the API server")

    async def _wait(self, check: Check, goal: str, settle_s: float = 0.0) -> None:
        await wait_until(check, self._clock, goal=goal, limit_s=self._options.timeout_s, settle_s=settle_s)

    async def _report_stop(self, lock: RunLock) -> None:
        """Says what state each machine is in. One whose command has not run gets its pods back."""
        turn = self._progress.turn
        begun = self._survey.machine(turn.machine) if turn else None
        is_uncordoned = False
        if turn and begun and turn.phase == "preparing":
            # A run that has taken over the lock relies on the cordon.
            has_lock = await self._clean_up(partial(lock.save, self._progress))
            is_uncordoned = has_lock and await self._clean_up(partial(self._uncordon, begun))
        report("the run has stopped; the same command continues it:")
        for machine in self._selected:
            state = "done" if machine.name in self._progress.done else "not begun"
            if turn and turn.machine == machine.name:
                state = _PHASES[turn.phase]
                state += "; it may still be cordoned" if self._options.drain and not is_uncordoned else ""
            problems = (self._survey.machine(machine.name) or machine).outages()
            report(f"  {machine.name}: {state}" + (f" ({summarize(problems)})" if problems else ""))

    async def _clean_up(self, step: Check) -> bool:
        """Returns whether it succeeded. Its failure must not hide the one that has ended the run."""
        with suppress(CommandError):
            await wait_until(step, self._clock, goal="the API server", limit_s=BRIEF_S)
            return True
        return False
