"""Calls one webhook within the remaining time, and processes its response: the decision, warnings, annotations and
patch."""

import uuid
from dataclasses import dataclass
from typing import Any, Protocol

import orjson

from kajitori.api.errors import BadRequest, StatusError
from kajitori.api.meta import Object
from kajitori.apiserver.admission.evaluation_context import EvaluationContext
from kajitori.apiserver.admission.metrics import DENIED, INTERNAL, PENDING, CallLabels
from kajitori.apiserver.admission.webhook_configurations import Hook
from kajitori.apiserver.admission.webhook_review import (
    BadResponse,
    denial,
    evaluation,
    patch_of,
    read_response,
    review_version,
)
from kajitori.apiserver.admission.webhook_users import WebhookUsers
from kajitori.configuration.section import duration_s
from kajitori.kit.clock import Clock

_REQUEST_S = 34.0
"""The longest time that a write may take, whatever the client allows. Upstream has the same limit."""
_UNAVAILABLE = 503
"""The status code under which upstream counts webhooks without a usable response."""


class CallFailed(Exception):
    """The webhook could not be called. The message has its address and the reason."""


class Caller(Protocol):
    async def call(self, client_config: Object, body: bytes, timeout_s: float) -> bytes:
        """Posts to a webhook and returns the response body. Raises CallFailed."""

    def as_users(self, users: WebhookUsers) -> Caller:
        """A caller that authenticates to webhooks as these users."""


class WebhookCallError(Exception):
    """The webhook gave no usable response. failurePolicy decides whether that is ignored."""


class Deadline:
    """The deadline of the request. `ends_s` is on the monotonic clock; 0 starts the timeout now."""

    def __init__(self, clock: Clock, timeout: str, ends_s: float = 0.0) -> None:
        self._clock = clock
        self.ends_s = ends_s or clock.monotonic() + min(duration_s(timeout) or _REQUEST_S, _REQUEST_S)

    @property
    def passed(self) -> bool:
        return self._clock.monotonic() >= self.ends_s

    def at_most(self, timeout_s: float) -> float:
        """The timeout for a call, which is sent to the webhook: `timeout_s`, or the remaining time if that is less."""
        left_s = self.ends_s - self._clock.monotonic()
        return timeout_s if left_s >= timeout_s else max(left_s, 0.001)


@dataclass(frozen=True, slots=True)
class Response:
    """A webhook's response. `patch` is empty for a validating webhook."""

    response: Object
    patch: list[Any]


async def ask(hook: Hook, inputs: EvaluationContext, caller: Caller, deadline: Deadline, *, mutating: bool) -> Response:
    """Calls the webhook. Raises StatusError for a denial, and WebhookCallError if there is no usable response."""
    metrics, clock, asked = inputs.around.metrics, inputs.around.clock, asked_of(hook, inputs, mutating=mutating)
    if inputs.request.dry_run and hook.has_side_effects:
        metrics.rejected(asked, INTERNAL, 0)
        raise BadRequest(f'admission webhook "{hook.name}" does not support dry run')
    began_s = clock.monotonic()
    try:
        response = await _ask(hook, inputs, caller, deadline, mutating=mutating)
    except WebhookCallError:
        metrics.responded(asked, clock.monotonic() - began_s, _UNAVAILABLE, rejected=not hook.may_fail)
        if hook.may_fail:
            metrics.failed_open(asked)
        else:
            metrics.rejected(asked, PENDING, _UNAVAILABLE)
        raise
    except StatusError as denied:
        metrics.responded(asked, clock.monotonic() - began_s, denied.status_code, rejected=True)
        metrics.rejected(asked, DENIED, denied.status_code)
        raise
    metrics.responded(asked, clock.monotonic() - began_s, 200, rejected=False)
    return response


def asked_of(hook: Hook, inputs: EvaluationContext, *, mutating: bool) -> CallLabels:
    return CallLabels(hook.name, "admit" if mutating else "validating", str(inputs.request.operation))


async def _ask(
    hook: Hook, inputs: EvaluationContext, caller: Caller, deadline: Deadline, *, mutating: bool
) -> Response:
    request = inputs.request
    uid = str(uuid.uuid4())
    try:
        version = review_version(hook.review_versions)
        body = orjson.dumps(evaluation(inputs.asked, inputs.object, inputs.old, uid, version))
        responded = await caller.call(hook.client, body, deadline.at_most(hook.timeout_s))
        response = read_response(responded, uid, version, mutating=mutating)
    except CallFailed as error:
        raise WebhookCallError(f"failed to call webhook: {error}") from error
    except BadResponse as error:
        raise WebhookCallError(str(error)) from error
    for key, value in (response.get("auditAnnotations") or {}).items():
        request.annotations[f"{hook.name}/{key}"] = str(value)
    request.warnings += [str(warning) for warning in response.get("warnings") or ()]
    if not response.get("allowed"):
        raise denial(hook.name, response)
    try:
        return Response(response, patch_of(response, version) if mutating else [])
    except BadResponse as error:
        raise WebhookCallError(str(error)) from error
