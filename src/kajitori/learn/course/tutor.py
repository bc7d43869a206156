"""Follows a learner through a step, and says what is met, what is there instead, and what to do about a mistake.

A step with `start` is done only within one try. A try begins when the cluster is in the step's starting state, and
ends when a check with `during` stops being true.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from enum import StrEnum
from typing import Any

from kajitori.api.cel.errors import EvaluationError
from kajitori.api.errors import BadRequest, StatusError
from kajitori.api.meta import Object
from kajitori.client.interface import Client, Disconnected
from kajitori.kit.clock import Clock
from kajitori.learn.course.checks import Moment, Verdict, read_moment
from kajitori.learn.course.lesson import Lesson
from kajitori.learn.course.sentences import say
from kajitori.learn.course.steps import Check, Mistake, Start, in_language
from kajitori.learn.course.variables import Terminals
from kajitori.why.explanation import WhyError

SAMPLE_S = 0.5
CONFIRM_S = 0.2
"""Objects are read one kind after another, so a violation counts only if a second read shows it too."""
UNATTENDED_S = 600
"""How long a step is followed after the page has last asked about it."""


class Phase(StrEnum):
    WAITING = "waiting"
    """The cluster has not been in the starting state yet."""
    RUNNING = "running"
    FAILED = "failed"
    """An invariant was violated, and the starting state has not returned."""


@dataclass(slots=True)
class Try:
    """`before` is what the step's start has remembered. `violated` has the numbers of the checks that ended this
    try, and `violated_earlier` those that ended the one before it."""

    phase: Phase = Phase.WAITING
    before: Any = None
    violated: list[int] = field(default_factory=list)
    violated_earlier: list[int] = field(default_factory=list)

    @staticmethod
    def of(record: Object) -> Try:
        """Reads what the page has kept across a reload. Raises BadRequest."""
        try:
            return Try(
                Phase(record["phase"]), record["before"], list(record["violated"]), list(record["violated_earlier"])
            )
        except LookupError, ValueError, TypeError:
            raise BadRequest("the saved record of this step is damaged: start the lesson again") from None


@dataclass(frozen=True, slots=True, kw_only=True)
class StepResult:
    met: list[bool]
    saw: list[str]
    """For each check, a sentence about what is there instead, or ""."""
    is_done: bool
    adviser: Mistake | Start | None
    """The mistake that shows, or else the start after a try has failed or before one has begun."""
    advice: str
    observed: dict[str, str]
    """By language; empty until the step is done."""
    errors: list[str]
    """Mistakes of the lesson's author."""
    solution: str
    remembered: object
    """For the next step."""


class Tutor:
    """One step of one run of a lesson. Methods raise StatusError, Disconnected and WhyError."""

    def __init__(self, client: Client, clock: Clock, lesson: Lesson, number: int, terminals: Terminals) -> None:
        self._client, self._clock, self._lesson, self._terminals = client, clock, lesson, terminals
        self.step = lesson.steps[number]
        self._expressions = [each for _, each in self.step.placed_expressions()]
        self._try = Try() if self.step.start else Try(Phase.RUNNING)
        self._turn = asyncio.Lock()
        self._follower: asyncio.Task[None] | None = None
        self._asked_s = 0.0
        self.remembered: object = None
        """What earlier steps have remembered."""

    @property
    def record(self) -> Object | None:
        """The state of the try, for `resume`; None if the step has no tries."""
        return asdict(self._try) if self.step.start else None

    def resume(self, record: Object) -> None:
        if self.step.start:
            self._try = Try.of(record)

    def stop(self) -> None:
        if self._follower:
            self._follower.cancel()
            self._follower = None

    async def look(self) -> Moment:
        """Reads the cluster, and begins or ends the try."""
        async with self._turn:
            moment = await self._read()
            if self.step.start and self._try.phase is not Phase.RUNNING:
                await self._begin(self.step.start, moment)
            elif await self._violated(moment):
                await self._clock.sleep(CONFIRM_S)
                moment = await self._read()
                if violated := await self._violated(moment):
                    self._try = Try(Phase.FAILED, self._try.before, violated)
            return moment

    async def check(self, inputs: Sequence[str], language: str) -> StepResult:
        """`inputs` has the learner's text for each check. Until the step is done, it is followed between calls."""
        self._asked_s = self._clock.monotonic()
        if self.step.start and (self._follower is None or self._follower.done()):
            self._follower = asyncio.create_task(self._follow())
        moment = await self.look()
        verdicts, saw = await self._judge_checks(moment, inputs, language)
        errors = [each.error for each in verdicts if each.error]
        is_done = self._try.phase is Phase.RUNNING and all(each.is_met for each in verdicts)
        remembered = self.remembered
        if is_done and self.step.remember:
            try:
                remembered = self.step.remember.value(moment.variables)
            except EvaluationError as failure:
                is_done = False
                errors.append(f"remember: {failure}")
        if is_done:
            self.stop()
        else:
            errors += dict.fromkeys(message for each in self._expressions for message in each.unknown_fields)
        adviser = None if is_done else await self._find_adviser(moment, errors)
        return StepResult(
            met=[each.is_met for each in verdicts],
            saw=saw,
            is_done=is_done,
            adviser=adviser,
            advice=self._advise(adviser, moment, language) if adviser else "",
            observed={each: moment.fill(self.step.observed, each) for each in self.step.observed if is_done},
            errors=errors,
            solution=self.step.solution.text(moment.variables),
            remembered=remembered,
        )

    async def _follow(self) -> None:
        """The page asks only while it shows the step, and an outage may be shorter than its pauses."""
        while self._clock.monotonic() < self._asked_s + UNATTENDED_S:
            await self._clock.sleep(SAMPLE_S)
            with suppress(StatusError, Disconnected, WhyError):  # the page's next call reports it
                await self.look()

    async def _read(self) -> Moment:
        moment = await read_moment(self._client, self._lesson, self._expressions, self._terminals)
        moment.variables |= {"remembered": self.remembered, "before": self._try.before}
        return moment

    async def _violated(self, moment: Moment) -> list[int]:
        invariants = ((number, each) for number, each in enumerate(self.step.checks) if each.is_invariant)
        return [number for number, check in invariants if not (await moment.judge(check.query)).is_met]

    async def _begin(self, start: Start, moment: Moment) -> None:
        if not (await moment.judge(start.when)).is_met:
            return
        with suppress(EvaluationError):  # what it reads does not exist yet
            moment.variables["before"] = start.remember.value(moment.variables) if start.remember else None
            if not await self._violated(moment):
                self._try = Try(Phase.RUNNING, moment.variables["before"], violated_earlier=self._try.violated)
        moment.variables["before"] = self._try.before

    async def _judge_checks(
        self, moment: Moment, inputs: Sequence[str], language: str
    ) -> tuple[list[Verdict], list[str]]:
        verdicts: list[Verdict] = []
        saw: list[str] = []
        is_prepared = True
        for number, check in enumerate(self.step.checks):
            if check.is_input:
                entered = inputs[number] if number < len(inputs) else ""
                verdict, sentence = await _judge_answer(moment, check, entered, language, is_prepared=is_prepared)
            else:
                verdict, sentence = await self._judge_state(moment, number, check, language)
                is_prepared &= verdict.is_met
            verdicts.append(verdict)
            saw.append("" if sentence in saw else sentence)
        return verdicts, saw

    async def _judge_state(self, moment: Moment, number: int, check: Check, language: str) -> tuple[Verdict, str]:
        if number in self._try.violated:
            return Verdict(False), say("violated", language)
        compares_with_start = "before" in check.query.expression.program.uses
        if (check.is_invariant or compares_with_start) and self._try.phase is Phase.WAITING:
            return Verdict(False), ""
        verdict = await moment.judge(check.query)
        sentence = "" if verdict.is_met else await moment.describe(check, language)
        if sentence and compares_with_start and self._try.violated_earlier:
            # The learner remembers changes of the last try, which are now part of the starting state.
            sentence = say("since new try", language, sentence=sentence)
        return verdict, sentence

    def _advise(self, adviser: Mistake | Start, moment: Moment, language: str) -> str:
        if isinstance(adviser, Mistake) or self._try.phase is not Phase.RUNNING:
            return moment.fill(adviser.advice, language)
        # The starting state may return by itself, before the learner has read why the try ended.
        texts = [each.text for number, each in enumerate(self.step.checks) if number in self._try.violated_earlier]
        return say("new try", language, check=in_language(texts[0], language)) if texts else ""

    async def _find_adviser(self, moment: Moment, errors: list[str]) -> Mistake | Start | None:
        """Adds the mistakes in their expressions to `errors`."""
        for mistake in self.step.mistakes:
            if mistake.when:
                verdict = await moment.judge(mistake.when)
                if verdict.is_met:
                    return mistake
                errors.extend(filter(None, [verdict.error]))
        if not self.step.start or (self._try.phase is Phase.RUNNING and not self._try.violated_earlier):
            return None
        errors.extend(filter(None, [(await moment.judge(self.step.start.when)).error]))
        return self.step.start


async def _judge_answer(
    moment: Moment, check: Check, entered: str, language: str, *, is_prepared: bool
) -> tuple[Verdict, str]:
    """`is_prepared` says whether the checks above it are met."""
    verdict = await moment.judge_input(check.query, entered)
    if not is_prepared:
        # The question is about the state after the work, so an answer from before it is not right.
        return Verdict(False, verdict.error), say("too early", language) if entered else ""
    if verdict.is_met:
        return verdict, ""
    # What the expression reads would give the answer away, unless there is none now.
    if await moment.answer(check.query):
        return verdict, moment.fill(check.found, language)
    return verdict, await moment.describe(check, language)
