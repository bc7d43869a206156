"""Evaluates a step on the state of the cluster."""

import unicodedata
from collections.abc import Iterable, Sequence
from http import HTTPStatus
from typing import Any

import orjson

from kajitori.api.cel.errors import EvaluationError
from kajitori.api.kinds import core
from kajitori.api.meta import Object, is_deleting, name_of
from kajitori.api.objects.pods import is_ready
from kajitori.client.interface import Client
from kajitori.client.verbs import error_of
from kajitori.client.wire import WireResponse
from kajitori.learn.course.expressions import KINDS, Expression
from kajitori.learn.course.lesson import Check, Lesson, Step
from kajitori.learn.traffic.routing import destination

ETCD_PATH = "/etcd/members"
CACHED = "0"
"""The resourceVersion of reads that the API server serves from memory, also while etcd has no quorum."""
_ABSENT = ("no such key", "index out of bounds")
"""Errors that only mean that the learner has not created something yet."""


async def check_step(client: Client, lesson: Lesson, step: Step, remembered: object, inputs: Sequence[str]) -> Object:
    """`inputs` has the learner's text for each check. The result has `remembered` for the next step.
    Raises StatusError, Disconnected and WhyError."""
    expressions = (each for _, each in step.placed_expressions())
    variables = await _variables(client, lesson.namespace, expressions) | {"remembered": remembered}
    results = []
    for number, check in enumerate(step.checks):
        if check.url:
            responses = (await destination(client, check.url, lesson.namespace)).responses
            variables["responses"] = [{"status": each.status, "body": each.body, "pod": each.pod} for each in responses]
        results.append(_result(check, variables, inputs[number] if number < len(inputs) else ""))
    is_done, error = all(each["met"] for each in results), ""
    if is_done and step.remember:
        try:
            remembered = step.remember.value(variables)
        except EvaluationError as failure:
            is_done, error = False, f"remember: {failure}"
    errors = [each for each in (*(result["error"] for result in results), error) if each]
    about = {"solution": step.solution.text(variables), "remembered": remembered}
    return {"met": [each["met"] for each in results], "done": is_done, "errors": errors, **about}


def _result(check: Check, variables: Object, entered: str) -> Object:
    try:
        value = check.expression.value(variables)
    except EvaluationError as error:
        return {"met": False, "error": "" if str(error).startswith(_ABSENT) else f"{check.expression.source}: {error}"}
    if check.is_input:
        accepted = value if isinstance(value, list) else [value]
        texts = {_normal(each if isinstance(each, str) else orjson.dumps(each).decode()) for each in accepted}
        return {"met": _normal(entered) in texts - {""}, "error": ""}
    if not isinstance(value, bool):
        return {"met": False, "error": f"{check.expression.source}: the result is not true or false"}
    return {"met": value, "error": ""}


def _normal(text: str) -> str:
    """A Japanese input method may produce full-width letters and digits, and YAML shows some values in quotes."""
    return unicodedata.normalize("NFKC", text).strip().strip("\"'").casefold()


async def _variables(client: Client, namespace: str, expressions: Iterable[Expression]) -> dict[str, Any]:
    """Only what the expressions use is read."""
    used = {name for each in expressions for name in each.program.uses}
    found: dict[str, Any] = {}
    for name in KINDS.keys() & (used | {"pods"} if "readyPods" in used else used):
        kind = KINDS[name]
        listed = await client.list(kind, namespace if kind.namespaced else None, resource_version=CACHED)
        found[name] = {name_of(each): each for each in sorted(listed.items, key=name_of)}
    found["readyPods"] = [
        pod for pod in found.get(core.POD.plural, {}).values() if is_ready(pod) and not is_deleting(pod)
    ]
    if "etcd" in used:
        found["etcd"] = await etcd_members(client) or {}
    return found


async def etcd_members(client: Client) -> Object | None:
    """None if the API server has no embedded etcd. Raises StatusError and Disconnected."""
    status, headers, body = await client.raw("GET", ETCD_PATH)
    if status == HTTPStatus.NOT_FOUND:
        return None
    if status != HTTPStatus.OK:
        raise error_of(WireResponse(status, headers, body))
    found: Object = orjson.loads(body)
    return found
