"""Takes the checkpoints of one run. A write of the test waits meanwhile.

A run without faults waits until the operator is idle. A run with a fault knows which objects to expect, and goes on as
soon as they are there. If they are not, it waits for the whole time of a recovery, because an operator may be late.
"""

from collections.abc import Awaitable
from dataclasses import replace
from enum import Enum

from kajitori.explore.runs.activity import POLL_S, list_objects
from kajitori.explore.runs.clusters import Cluster
from kajitori.explore.runs.hot_loops import watch_for_hot_loops
from kajitori.explore.runs.injector import Injector
from kajitori.explore.runs.options import BASELINE_IDLE_FACTOR, OUT_OF_TIME, START_S, STILL_BUSY, RunOptions
from kajitori.explore.runs.programs import Programs
from kajitori.explore.runs.steps import StepHistory
from kajitori.explore.verdict.checkpoints import Checkpoint, Step
from kajitori.explore.verdict.keys import key_of
from kajitori.explore.verdict.loops import HOT_S, Loop
from kajitori.explore.verdict.plans import Plan
from kajitori.kit.clock import within

STEP_DELAY_MAX_S = 8.0
"""The longest that a write of the test waits for an operator that is not late. Some clients give up after 10 s."""
HARMLESS_DELAY_S = 4.0
"""A test may fail because of a longer wait for a checkpoint. The most impatient clients give up after 5 s."""
CHECKPOINTS_MAX = 80
"""Further writes of the test get none. The second half is reserved for deletions, which remove the evidence."""
PAUSE_S = 2 * POLL_S
"""The objects are compared with the expected ones whenever they have not changed for this long."""
OVERLOAD_FACTOR = 3
"""On an overloaded machine, a wait for recovery takes at most this many times as long."""


class Waited(Enum):
    """How a wait for a recovery has ended. Each value is the report's words on why a difference proves nothing."""

    SETTLED = ""
    """The operator is idle, so the objects can be judged."""
    STILL_BUSY = STILL_BUSY
    OUT_OF_TIME = OUT_OF_TIME


class Checkpoints:
    def __init__(
        self, plan: Plan, options: RunOptions, programs: Programs, injector: Injector, history: StepHistory
    ) -> None:
        self.taken: list[Checkpoint] = []
        self.hot_loops: list[Loop] = []
        self.crash_loop = ""
        self.was_delayed = False
        """See `Outcome`."""
        self.has_left_operator_behind = False
        """Whether the test went on although the objects were not as expected."""
        self.extra_time_s = 0.0
        """What the waits add to the time limit of the test."""
        self._plan = plan
        self._options = options
        self._programs = programs
        self._activity = programs.activity
        self._injector = injector
        self._history = history
        self._visits = 0
        self._has_differed = False
        self._was_idle_since_fault = False

    async def wait_until_idle(self) -> bool:
        """Returns False if the operator is still busy when the test has to go on."""
        is_idle = await self._finish_within(STEP_DELAY_MAX_S, self._activity.wait_until_idle(self._options.idle_s))
        self._was_idle_since_fault |= is_idle and self._injector.reached is not None
        return is_idle

    async def visit(self, cluster: Cluster, step: Step, *, has_waited: bool, is_in_batch: bool) -> None:
        """Take the checkpoint before the step, if there is one. `has_waited` is whether the step has already waited
        for the operator."""
        if self._has_differed or self._visits >= (CHECKPOINTS_MAX if step.is_deletion else CHECKPOINTS_MAX // 2):
            return
        if self._plan.point is None:
            is_settled = has_waited or self._activity.is_quiet(self._options.idle_s)
            may_wait = self._plan.is_patient and not is_in_batch
            if is_settled or (may_wait and self._may_have_work(step)):
                await self._visit_without_fault(cluster, step, is_settled=is_settled)
        elif self._plan.baseline is not None and self._plan.baseline.can_compare(self._locate(step)):
            await self._visit_with_fault(cluster, step, has_waited=has_waited)

    def _may_have_work(self, step: Step) -> bool:
        """False while the test only prepares the cluster. An operator may not even start before it has its CRDs."""
        written = {each.write.plural for each in self._history.steps}
        return step.is_deletion or bool(self._injector.operator_log.writes or written & self._injector.read_resources)

    async def _visit_without_fault(self, cluster: Cluster, step: Step, *, is_settled: bool) -> None:
        self._visits += 1
        if self._plan.is_patient and (step.is_deletion or not is_settled):
            # A deletion ends the operator's work for good, as the end of the test does.
            idle_s = self._options.idle_s * (BASELINE_IDLE_FACTOR if step.is_deletion else 1)
            self.was_delayed = True
            await self._spend_extra_time(STEP_DELAY_MAX_S, self._activity.wait_until_idle(idle_s))
        await self._look_for_hot_loops(step)
        self.taken.append(await self.take(cluster, self._locate(step)))

    async def _visit_with_fault(self, cluster: Cluster, step: Step, *, has_waited: bool) -> None:
        def is_expected() -> bool:
            return self.is_expected(cluster, self._locate(step))

        self._visits += 1
        if self._plan.is_patient and not has_waited:
            await self._spend_extra_time(STEP_DELAY_MAX_S, self._keep_pace(cluster, step))
        if self._injector.reached is None:
            return
        if self._plan.is_patient and not self._has_shown_fault(step):
            await self._wait_for_restart()
        if not self._has_shown_fault(step):
            # The objects may be right only because the operator has not looked at them yet.
            self.has_left_operator_behind = True
            return
        await self._look_for_hot_loops(step)
        await self._look_for_crash_loop(step)
        undecided = ""
        if not is_expected():
            if not self._plan.is_patient:
                self.has_left_operator_behind = True
                return
            undecided = (await self._wait_for_recovery(cluster, step)).value
            self._has_differed = not is_expected()
        place = replace(self._locate(step), has_differed=self._has_differed, undecided=undecided)
        self.taken.append(await self.take(cluster, place))

    def _has_shown_fault(self, step: Step) -> bool:
        """A restarted operator can spoil objects that were already right. So it has to become idle once before a
        deletion removes them. After another write, a later checkpoint can still show that."""
        return self._was_idle_since_fault or not (step.is_deletion or self._activity.is_starting)

    async def _keep_pace(self, cluster: Cluster, step: Step) -> None:
        """Let the operator get as far as it does without faults."""

        def needs_idle_operator() -> bool:
            return step.is_deletion and self._injector.reached is not None and not self._was_idle_since_fault

        if not needs_idle_operator():
            await self._activity.wait_until_idle(
                PAUSE_S, is_done=lambda: self.is_expected(cluster, self._locate(step)), patience_s=self._options.idle_s
            )
        if needs_idle_operator():
            await self.wait_until_idle()

    async def _wait_for_restart(self) -> None:
        """An operator that is never idle has shown what it does once it has been running for a while."""
        working_s = STEP_DELAY_MAX_S + self._options.idle_s

        async def wait() -> None:
            if await self._activity.wait_until_idle(0.0, START_S):
                await self._activity.wait_until_idle(self._options.idle_s, working_s)
                self._was_idle_since_fault = True

        self.was_delayed = True
        await self._spend_extra_time(OVERLOAD_FACTOR * (START_S + working_s), wait())

    async def _wait_for_recovery(self, cluster: Cluster, step: Step) -> Waited:
        """Give the operator its time for a recovery, or less if the objects become as expected."""
        recovery_s = self._options.choose_recovery_s(may_retry=self._injector.may_retry())

        def is_expected() -> bool:
            return self.is_expected(cluster, self._locate(step))

        async def wait() -> None:
            # The time for a recovery counts only once a restarted operator is running.
            await self._activity.wait_until_idle(idle_s=0.0, within_s=START_S)
            await self._activity.wait_until_idle(idle_s=PAUSE_S, within_s=recovery_s, is_done=is_expected)

        # On an overloaded machine these waits take longer, but the test's write cannot wait for ever.
        self.was_delayed = True
        if not await self._spend_extra_time(START_S + OVERLOAD_FACTOR * recovery_s, wait()):
            return Waited.OUT_OF_TIME

        # An operator that still writes may yet reach the expected state.
        if not self._activity.is_quiet(min(self._options.idle_s, recovery_s)):
            return Waited.STILL_BUSY
        return Waited.SETTLED

    async def _look_for_hot_loops(self, step: Step) -> None:
        """A deletion would end the loop before the end of the run can show it."""

        async def watch() -> None:
            attempts = self._injector.recorder.attempts
            self.hot_loops += await watch_for_hot_loops(attempts, self._activity, self._programs.clock)

        if step.is_deletion and not self.hot_loops:
            await self._spend_extra_time(OVERLOAD_FACTOR * HOT_S, watch())

    async def _look_for_crash_loop(self, step: Step) -> None:
        operator = self._programs.operator
        may_wait = step.is_deletion and self._plan.is_patient
        if may_wait and not self.crash_loop and not operator.is_stable() and operator.exit_codes[-1]:
            recovery_s = self._options.choose_recovery_s()
            self.was_delayed = True
            if await self._spend_extra_time(OVERLOAD_FACTOR * recovery_s, operator.wait_until_stable(recovery_s)):
                self.crash_loop = operator.describe_crash_loop()

    async def _spend_extra_time(self, limit_s: float, wait: Awaitable[object]) -> bool:
        """Returns whether the wait ended in time."""
        clock = self._programs.clock
        began_s = clock.monotonic()
        self.extra_time_s += limit_s
        try:
            return await self._finish_within(limit_s, wait)
        finally:
            waited_s = clock.monotonic() - began_s
            self.extra_time_s -= limit_s - waited_s
            self.was_delayed |= self._plan.is_patient and waited_s > HARMLESS_DELAY_S

    async def _finish_within(self, limit_s: float, wait: Awaitable[object]) -> bool:
        try:
            await within(self._programs.clock, limit_s, wait)
        except TimeoutError:
            return False
        return True

    def _locate(self, step: Step) -> Checkpoint:
        return Checkpoint(steps=tuple(self._history.steps), next_write=step.write, namespace=step.namespace)

    def is_expected(self, cluster: Cluster, place: Checkpoint) -> bool:
        """Whether the current objects are those that the runs without faults have at this place."""
        assert self._plan.baseline is not None
        return not self._plan.baseline.expectations.compare(replace(place, objects=list_objects(cluster.server)))

    async def take(self, cluster: Cluster, place: Checkpoint) -> Checkpoint:
        """`place` with the current objects."""
        objects = list_objects(cluster.server)
        children = []
        if self._plan.point is None:
            found = self._injector.recorder.list_children(cluster.server.registry, objects)
            children = [Step(child.deletion, key_of(child.obj).namespace) for child in found]
        revision = await self._programs.storage.revision()
        return replace(place, objects=objects, children=children, revision=revision, elapsed_s=self._programs.elapsed_s)
