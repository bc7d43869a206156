"""Evaluates checks on the state of the cluster at one moment."""

import re
import unicodedata
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import orjson

from kajitori.api.cel.errors import Absent, EvaluationError
from kajitori.api.errors import NotFound
from kajitori.api.kinds import core
from kajitori.api.kinds.authorization import SUBJECT_ACCESS_REVIEW
from kajitori.client.interface import Client
from kajitori.kit.clock import Clock, within
from kajitori.kit.translations import Message
from kajitori.learn.course import sentences
from kajitori.learn.course.expressions import KINDS, Expression
from kajitori.learn.course.lesson import Lesson
from kajitori.learn.course.observations import MISSING, Reading, observe
from kajitori.learn.course.steps import Check, LiveText, Query, in_language
from kajitori.learn.course.variables import Terminals, read_variables
from kajitori.learn.traffic.responses import Response
from kajitori.learn.traffic.routing import destination
from kajitori.why.explanation import WhyError
from kajitori.why.facts.rbac import ACCOUNT_PREFIX, Request

_REQUEST_S = 10
_COUNTER = re.compile(r"(?<=[0-9]) ?([台個つ件回本番]|ノード|nodes?|pods?|replicas?|times?)?(です)?[。.]?$")
"""The words that a learner may write after a number."""


@dataclass(frozen=True, slots=True)
class Verdict:
    """`error` is a mistake of the lesson's author."""

    is_met: bool
    error: str = ""


class Moment:
    """One read of the cluster. Each request is sent once. Methods raise StatusError, Disconnected and WhyError."""

    def __init__(self, client: Client, lesson: Lesson, variables: dict[str, Any]) -> None:
        self._client, self._namespace, self._setup = client, lesson.namespace, lesson.setup
        self.variables = variables
        self._sent: dict[tuple[str, str], Sequence[Response] | None] = {}

    async def judge(self, query: Query) -> Verdict:
        for each in query.for_each_url():
            if not (verdict := await self._judge_one(each)).is_met:
                return verdict
        return Verdict(True)

    async def _judge_one(self, query: Query) -> Verdict:
        value, error = await self._evaluate(query)
        if value is not MISSING and not isinstance(value, bool):
            error = Message(t"{query.expression.source}: the result is not true or false")
        return Verdict(value is True, error)

    async def judge_input(self, query: Query, entered: str) -> Verdict:
        value, error = await self._evaluate(query)
        given = {_normal(entered), _COUNTER.sub("", _normal(entered))}
        return Verdict(bool(given & _accepted_inputs(value)), error)

    async def answer(self, query: Query) -> str:
        """An input that is accepted now, or ""."""
        value, _ = await self._evaluate(query)
        return min(_accepted_inputs(value), default="")

    def fill(self, text: LiveText, language: str) -> str:
        return in_language(text, language).text(self.variables) if text else ""

    async def describe(self, check: Check, language: str) -> str:
        """One sentence about what keeps the check from being met; empty if there is nothing to name."""
        if check.found and all(each.has_values(self.variables) for each in check.found.values()):
            return self.fill(check.found, language)
        if not check.query.further_urls:
            return await self._describe_one(check.query, language)
        for each in check.query.for_each_url():
            if each.url and not (await self._judge_one(each)).is_met:
                sentence = await self._describe_one(each, language)
                return sentence and sentences.say(
                    "of url", language, url=each.url.text(self.variables), sentence=sentence
                )
        return ""

    async def _describe_one(self, query: Query, language: str) -> str:
        responses = await self._send(query)
        if query.url and responses is None:
            lacking = [each for each in query.url.expressions.values() if each.text(self.variables) is None]
            readings = observe(lacking[0], self.variables) if lacking else [Reading("pods", (query.sender,), MISSING)]
        else:
            readings = observe(query.expression, await self._scope(query))
        context = sentences.Context(language, self.variables, self._setup, query.access, responses or (), query.sender)
        return sentences.describe(readings, context)

    async def _evaluate(self, query: Query) -> tuple[Any, str]:
        """The value, or MISSING with any error that is not the learner's."""
        if query.url and await self._send(query) is None:
            return MISSING, ""
        try:
            return query.expression.value(await self._scope(query)), ""
        except Absent:  # the learner has not created it yet
            return MISSING, ""
        except EvaluationError as error:
            return MISSING, f"{query.expression.source}: {error}"

    async def _scope(self, query: Query) -> dict[str, Any]:
        responses = await self._send(query) or ()
        own: dict[str, Any] = {"responses": [{"status": r.status, "body": r.body, "pod": r.pod} for r in responses]}
        if query.access:
            own["allowed"] = await _is_allowed(self._client, self._namespace, query.access)
        return self.variables | own

    async def _send(self, query: Query) -> Sequence[Response] | None:
        """None without a URL, or while a part of it or its sender does not exist."""
        if not (query.url and query.url.has_values(self.variables)):
            return None
        url = query.url.text(self.variables)
        if (url, query.sender) not in self._sent:
            try:
                sender = await self._client.get(core.POD, query.sender, self._namespace) if query.sender else None
            except NotFound:
                return None
            found = await destination(self._client, url, self._namespace, source=sender)
            self._sent[url, query.sender] = found.responses
        return self._sent[url, query.sender]


async def read_moment(
    client: Client, lesson: Lesson, expressions: Sequence[Expression], terminals: Terminals
) -> Moment:
    """Raises StatusError and Disconnected."""
    return Moment(client, lesson, await read_variables(client, lesson, expressions, terminals))


async def check_all_steps(client: Client, clock: Clock, lesson: Lesson, terminals: Terminals) -> list[list[bool]]:
    """Whether each check of a timed lesson is met, from one read of the objects. Raises StatusError and
    Disconnected."""
    expressions = [each for step in lesson.steps for _, each in step.placed_expressions()]
    moment = await read_moment(client, lesson, expressions, terminals)

    async def is_met(check: Check) -> bool:
        try:
            return (await within(clock, _REQUEST_S, moment.judge(check.query))).is_met
        except TimeoutError, WhyError:  # one broken task must not cost the points of the others
            return False

    return [[await is_met(check) for check in step.checks] for step in lesson.steps]


async def _is_allowed(client: Client, namespace: str, access: Mapping[str, str]) -> bool:
    qualified, _, subresource = access["resource"].partition("/")
    resource, _, group = qualified.partition(".")
    group = KINDS[resource].group if qualified in KINDS else group
    request = Request(f"{ACCOUNT_PREFIX}{namespace}:{access['serviceAccount']}", access["verb"], group, resource)
    attributes = {
        "namespace": access.get("namespace", namespace),
        "verb": request.verb,
        "group": group,
        "resource": resource,
        "subresource": subresource,
    }
    spec = {"user": request.user, "groups": request.all_groups, "resourceAttributes": attributes}
    review = await client.create(SUBJECT_ACCESS_REVIEW, {"metadata": {}, "spec": spec})
    return bool(review["status"]["allowed"])


def _accepted_inputs(value: object) -> set[str]:
    if value is MISSING:
        return set()
    accepted = value if isinstance(value, list) else [value]
    return {_normal(each if isinstance(each, str) else orjson.dumps(each).decode()) for each in accepted} - {""}


def _normal(text: str) -> str:
    """A Japanese input method may produce full-width letters and digits, and YAML shows some values in quotes."""
    return unicodedata.normalize("NFKC", text).strip().strip("\"'").casefold()
