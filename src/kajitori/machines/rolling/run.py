"""The steps of a rolling run. Progress goes to the console, and every failure is a CommandError."""

import asyncio
import shlex
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial

from kajitori.client.interface import Client
from kajitori.kit.clock import Clock
from kajitori.kit.errors import CommandError
from kajitori.machines.model import Machine
from kajitori.machines.rolling import drain, plan
from kajitori.machines.rolling.comeback import MachineWatch, await_workloads
from kajitori.machines.rolling.forecast import Advisor, Fate, Forecast
from kajitori.machines.rolling.plan import RollingOptions
from kajitori.machines.rolling.progress import Phase, Progress, RunLock, Turn, continued, holder_of, read_lease
from kajitori.machines.rolling.replicas import Baseline, find_failed_jobs, read_baseline
from kajitori.machines.rolling.waiting import SETTLE_MIN_S, Check, report, summarize, wait_until

REPLAN_S = 5.0
BRIEF_S = 10.0
"""How long a run retries a write that is useless if it is late, or that only cleans up."""
SSH_DISCONNECTED = 255
"""The exit code of ssh when a reboot cuts its connection, but also when it cannot connect."""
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

    def __init__(self, client: Client, clock: Clock, options: RollingOptions, advisor: Advisor) -> None:
        self._client = client
        self._clock = clock
        self._options = options
        self._advisor = advisor
        self._watch = MachineWatch(client, clock, options)
        self._selected: list[Machine] = []
        self._progress = Progress("")
        self._last_baseline = Baseline()
        self._warned: set[str] = set()

    async def preview(self) -> list[str]:
        """The commands of a run, in their order. Changes nothing. Also raises StatusError and Disconnected."""
        await self._select()
        lease = await read_lease(self._client)
        if holder := holder_of(lease):
            report(f"warning: the run of {holder} is active, or was killed")
        self._adopt(continued(lease, self._options, self._clock.now()))
        if obstacles := await self._announce():
            raise CommandError(f"a run would wait, because the cluster is not healthy: {summarize(obstacles)}")
        return [shlex.join(plan.command_for(each, self._options.command)) for each in self._remaining()]

    async def run(self, execute: Execute, identity: str) -> list[str]:
        """Returns the machines that an earlier run has not finished, and this one has left out. `identity` names this
        run to others. Also raises StatusError and Disconnected, before it has begun."""
        await self._select()
        lock = RunLock(self._client, self._clock, identity)
        self._adopt(await lock.acquire(self._options))
        renewal = asyncio.ensure_future(lock.keep(self._progress))
        try:
            await self._announce()
            while remaining := self._remaining():
                await self._take_turn(remaining[0], lock, execute)
        except Exception, asyncio.CancelledError:
            self._report_stop(is_uncordoned=await self._undo_cordon(lock))
            raise
        finally:
            renewal.cancel()
            is_finished = not self._progress.pending
            if not await self._clean_up(partial(lock.release, self._progress, is_finished=is_finished)) and is_finished:
                report("warning: the end of this run could not be recorded: add --start-over to the next one")
        return self._progress.pending

    async def _select(self) -> None:
        await self._watch.refresh()
        if gaps := self._watch.survey.gaps:
            raise CommandError(f"{summarize(gaps)}: use an administrator's kubeconfig")
        self._selected = plan.select(self._watch.survey, self._options)
        for machine in self._selected:
            plan.command_for(machine, self._options.command)

    def _adopt(self, progress: Progress) -> None:
        """Adds this invocation's machines to the pending ones, and drops those that are skipped or gone."""
        self._progress = progress
        names = {*progress.pending, *(each.name for each in self._remaining())}.difference(self._options.skip)
        progress.pending = sorted(filter(self._watch.survey.machine, names))

    def _remaining(self) -> list[Machine]:
        """The order is decided again each time, because the leader may change. A machine that was begun comes first,
        and then those under repair."""
        present = (self._watch.survey.machine(each.name) or each for each in self._selected)
        ordered = plan.in_order(each for each in present if each.name not in self._progress.done)
        return sorted(ordered, key=lambda each: (not self._turn_of(each), not plan.is_repair(each, self._options)))

    def _turn_of(self, machine: Machine) -> Turn | None:
        turn = self._progress.turn
        return turn if turn and turn.machine == machine.name else None

    async def _announce(self) -> list[str]:
        """Says what will happen, and rejects a run that is certain to stop later. Returns what it would wait for."""
        remaining, progress, survey = self._remaining(), self._progress, self._watch.survey
        if not remaining and progress.pending:
            raise CommandError(
                f"an earlier run has finished {', '.join(progress.done)}, but not {', '.join(progress.pending)}: "
                "continue it without --only, or add --start-over"
            )
        if progress.done:
            report(f"continuing an earlier run, which has finished {', '.join(progress.done)}")
        if progress.turn and not any(map(self._turn_of, remaining)):
            report(f"warning: {progress.turn.machine} is left out, but an earlier run may have left it cordoned")
        if not remaining:
            return []
        report(f"order: {', '.join(each.name for each in remaining)}")
        forecasts = [await self._forecast(each) for each in remaining] if self._options.drain else []
        # The machine that is missing for the quorum, or for a pod's replacement, may still come back.
        if obstacles := plan.obstacles(remaining[0], survey, self._options):
            return obstacles
        for machine in remaining[:1] if plan.is_repair(remaining[0], self._options) else remaining:
            if downtime := plan.forbidden_downtime(machine, survey, self._options):
                raise CommandError(downtime)
        return [] if remaining[0].drained else self._judge(*forecasts)

    async def _forecast(self, machine: Machine) -> Forecast:
        forecast = await self._advisor.forecast(machine.nodes)
        for line in (f"{machine.name}: {each}" for each in forecast.warnings()):
            if line not in self._warned:
                report(line)
                self._warned.add(line)
        return forecast

    def _judge(self, *forecasts: Forecast) -> list[str]:
        """Rejects drains that would lose a pod or never end. Returns what they must wait for."""
        if self._options.force:
            return []
        if harms := [text for each in forecasts for text in each.describe(Fate.LOST, Fate.BLOCKED)]:
            raise CommandError(f"{summarize(harms)}: correct that, or add --force to drain anyway")
        return [text for each in forecasts for text in each.describe(Fate.DELAYED)]

    async def _take_turn(self, machine: Machine, lock: RunLock, execute: Execute) -> None:
        name, began_s = machine.name, self._clock.monotonic()
        position = len(self._selected) - len(self._remaining()) + 1
        report(f"[{position}/{len(self._selected)}] {name}")
        turn = self._turn_of(machine)
        left_out = None if turn else self._progress.turn
        if turn is None or not await self._has_run_before(turn):
            turn = await self._prepare(machine, turn or Turn(name), lock)
            await self._run_command(turn, lock, execute)
            await self._watch.await_return(turn, is_expecting=True)
        await self._wait(partial(self._uncordon, machine), f"{name} to be uncordoned")
        await self._wait(self._watch.refresh, "the API server")
        # Pods that have waited for the machine start only now, and one without a probe is ready until it crashes.
        settle_s = max(SETTLE_MIN_S, self._options.settle_s if self._options.drain else 0.0)
        await self._await_workloads(turn.baseline, settle_s)
        await self._wait(partial(self._report_failed_jobs, turn), "the API server")
        self._last_baseline = turn.baseline
        self._progress.done.append(name)
        self._progress.pending.remove(name)
        self._progress.turn = left_out
        await self._save(lock)
        report(f"  {name} is done after {self._clock.monotonic() - began_s:.0f} s")

    async def _has_run_before(self, turn: Turn) -> bool:
        """Whether the command of an interrupted run is known to have had its effect. If not, it runs again."""
        if turn.phase in ("preparing", "failed"):
            return False
        await self._watch.await_return(turn, is_expecting=False)
        machine, options = self._watch.machine(turn.machine), self._options
        if plan.unmet_expectations(machine, turn.boot_id, turn.version, options):
            return False
        # An upgrade alone proves nothing: the command may have had further steps.
        return turn.phase == "returning" or options.expect_reboot

    async def _prepare(self, machine: Machine, turn: Turn, lock: RunLock) -> Turn:
        """Returns when the machine may go down."""
        counts: list[Baseline] = []

        async def count() -> None:
            counts.append(await read_baseline(self._client, machine.nodes))

        await self._wait(count, "the API server")
        await self._watch.await_health(machine.name)
        if self._last_baseline:
            # A workload that has failed since the last machine must not become the new normal, also for a later run.
            self._progress.turn = Turn(machine.name, self._last_baseline)
            await self._await_workloads(self._last_baseline)
        await self._wait(count, "the API server")
        # Only what was ready both times counts, because a pod in a crash loop is ready for moments.
        first, second = counts
        for workload in (each for each in second if each in first):
            steady = min(first[workload], second[workload])
            turn.baseline[workload] = max(steady, turn.baseline.get(workload, steady))
        self._progress.turn = turn
        await self._save(lock)
        if self._options.drain:
            await self._drain(machine)
            await self._watch.await_health(machine.name)  # a drain can take minutes
        return turn

    async def _drain(self, machine: Machine) -> None:
        """The plan is made again after the cordon: earlier drains have moved pods here, and now no more arrive."""
        forecast = Forecast()

        async def replan() -> list[str]:
            nonlocal forecast
            forecast = await self._forecast(machine)
            jobs = [] if self._options.force else forecast.describe(Fate.MUST_FINISH)
            if delays := self._judge(forecast) + jobs:
                await self._clock.sleep(REPLAN_S)
            return delays

        report(f"  draining {machine.name}")
        await self._wait(partial(drain.cordon, self._client, machine.nodes), f"{machine.name} to be cordoned")
        try:
            await self._wait(replan, "Jobs and disruption budgets")
        except CommandError:
            if forecast.describe(Fate.MUST_FINISH):
                report("  to wait longer for a Job, raise --timeout; to let it fail, add --force")
            raise
        await self._wait(
            partial(drain.evict, self._client, machine.nodes, forecast), f"the pods to leave {machine.name}"
        )

    async def _run_command(self, turn: Turn, lock: RunLock, execute: Execute) -> None:
        machine = self._watch.machine(turn.machine)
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
            if code := await execute(command):
                await self._require_reboot(turn, code)
        except CommandError:
            turn.phase = "failed"
            raise
        turn.phase = "returning"

    async def _require_reboot(self, turn: Turn, code: int) -> None:
        """Accepts the failure of a command only if the machine's reboot has cut its connection."""
        failure = f"the command for {turn.machine} exited with code {code}"
        if code != SSH_DISCONNECTED or not self._options.expect_reboot:
            raise CommandError(failure)
        report(f"  {failure}: the reboot has cut the connection, or ssh could not connect")
        try:
            await self._watch.await_departure(turn)
        except CommandError as error:
            raise CommandError(f"{failure}, and the machine has not rebooted: check that ssh can log in") from error

    async def _await_workloads(self, baseline: Baseline, settle_s: float = 0.0) -> None:
        limit_s = self._options.timeout_s
        await await_workloads(self._client, self._clock, self._advisor, baseline, limit_s=limit_s, settle_s=settle_s)

    async def _report_failed_jobs(self, turn: Turn) -> None:
        """The run goes on, because no wait or repair brings such a Job back."""
        for failure in await find_failed_jobs(self._client, turn.baseline):
            report(f"  warning: {failure}")

    async def _uncordon(self, machine: Machine) -> None:
        for node in await drain.uncordon(self._client, machine.nodes):
            report(f"  {node} stays cordoned, because somebody else has cordoned it")

    async def _save(self, lock: RunLock) -> None:
        await self._wait(partial(lock.save, self._progress), "the API server")

    async def _wait(self, check: Check, goal: str) -> None:
        await wait_until(check, self._clock, goal=goal, limit_s=self._options.timeout_s)

    async def _undo_cordon(self, lock: RunLock) -> bool:
        """Uncordon the current machine unless it is down. Returns whether it is uncordoned."""
        turn = self._progress.turn
        if turn is None:
            return True
        try:
            machine = self._watch.machine(turn.machine)
            if turn.phase != "preparing" and machine.drained:
                report(f"  uncordoning {machine.name} after its next heartbeat")
                await self._watch.await_sign_of_life(machine.name)
        except CommandError:
            return False
        # A run that has taken over the lock relies on the cordon.
        has_lock = await self._clean_up(partial(lock.save, self._progress))
        return has_lock and await self._clean_up(partial(self._uncordon, machine))

    def _report_stop(self, *, is_uncordoned: bool) -> None:
        """Says what state each machine is in."""
        if not self._remaining():
            return
        report("the run has stopped; the same command continues it:")
        for machine in self._selected:
            state = "done" if machine.name in self._progress.done else "not begun"
            if turn := self._turn_of(machine):
                state = _PHASES[turn.phase]
                state += "; it may still be cordoned" if self._options.drain and not is_uncordoned else ""
            problems = (self._watch.survey.machine(machine.name) or machine).outages()
            report(f"  {machine.name}: {state}" + (f" ({summarize(problems)})" if problems else ""))

    async def _clean_up(self, step: Check) -> bool:
        """Returns whether it succeeded. Its failure must not hide the one that has ended the run."""
        with suppress(CommandError):
            await wait_until(step, self._clock, goal="the API server", limit_s=BRIEF_S)
            return True
        return False
