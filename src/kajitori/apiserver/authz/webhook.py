"""Authorizes requests by a webhook, with a SubjectAccessReview (authorization.k8s.io/v1).

`authorize` only uses cached responses, and returns Verdict.ASK if there is none; `ask` sends the request.
"""

import logging
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Protocol

from kajitori.api.errors import StatusError
from kajitori.api.meta import Object
from kajitori.api.selectors import parse_field_selector, parse_label_selector
from kajitori.apiserver.external.remote import RemoteError, Responses
from kajitori.apiserver.requests.interfaces import Attributes, Verdict
from kajitori.kit.clock import Clock

log = logging.getLogger(__name__)

Response = tuple[Verdict, str]
AUTHORIZED_S, UNAUTHORIZED_S = 300.0, 30.0
_REMEMBERED_CHARS_MAX = 10_000
"""Responses to longer requests are not cached, because clients choose their length."""


class Caller(Protocol):
    async def post(self, document: Object) -> Object:
        """Sends a review and returns the response. Raises RemoteError."""


Condition = Callable[[Object], bool]
"""A match condition over a SubjectAccessReview's spec. Raises ValueError if it cannot be evaluated."""


@dataclass(frozen=True, slots=True, kw_only=True)
class WebhookPolicy:
    """`on_failure` is the verdict if the webhook does not respond. Zero seconds disable caching."""

    name: str = "webhook"
    on_failure: Verdict = Verdict.NO_OPINION
    authorized_s: float = AUTHORIZED_S
    unauthorized_s: float = UNAUTHORIZED_S
    conditions: Sequence[Condition] = ()


class WebhookAuthorizer:
    def __init__(self, caller: Caller, clock: Clock, policy: WebhookPolicy) -> None:
        self._caller = caller
        self._policy = policy
        self._responses: Responses[Response] = Responses(clock)

    def authorize(self, attributes: Attributes) -> Response:
        if self._policy.conditions:
            excused = self._excused(review_spec(attributes))
            if excused is not None:
                return excused
        known = self._responses.known(attributes_key(attributes))
        return known if known is not None else (Verdict.ASK, "")

    async def ask(self, attributes: Attributes) -> Response:
        spec = review_spec(attributes)

        async def post() -> tuple[Response, float]:
            response = await self._post(spec)
            policy = self._policy
            holds_s = policy.authorized_s if response[0] is Verdict.ALLOW else policy.unauthorized_s
            return response, holds_s if _length(attributes) <= _REMEMBERED_CHARS_MAX else 0.0

        try:
            return await self._responses.of(attributes_key(attributes), post)
        except RemoteError as error:
            log.warning("the authorization webhook %s did not respond: %s", self._policy.name, error)
            return self._policy.on_failure, ""

    def _excused(self, spec: Object) -> Response | None:
        """The verdict if a match condition excludes the request from the webhook, or fails; None if the webhook must
        decide."""
        failed = False
        for condition in self._policy.conditions:
            try:
                if not condition(spec):
                    return Verdict.NO_OPINION, ""
            except ValueError as error:
                log.warning("a match condition of the authorization webhook %s failed: %s", self._policy.name, error)
                failed = True
        return (self._policy.on_failure, "") if failed else None

    async def _post(self, spec: Object) -> Response:
        review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": spec}
        response = await self._caller.post(review)
        status = response.get("status")
        if not isinstance(status, dict):
            raise RemoteError("the response has no status")
        reason = str(status.get("reason") or "")
        if status.get("denied") is True:
            return Verdict.DENY, reason
        return (Verdict.ALLOW if status.get("allowed") is True else Verdict.NO_OPINION), reason


def attributes_key(asked: Attributes) -> tuple[object, ...]:
    """The cache key: everything that the webhook receives."""
    user = asked.user
    extra = tuple(sorted((key, tuple(values)) for key, values in user.extra.items()))
    return (
        user.name,
        user.uid,
        user.groups,
        extra,
        asked.verb,
        asked.group,
        asked.version,
        asked.resource,
        asked.subresource,
        asked.namespace,
        asked.name,
        asked.path,
        asked.label_selector,
        asked.field_selector,
    )


def _length(asked: Attributes) -> int:
    texts = (asked.namespace, asked.name, asked.path, asked.group, asked.version, asked.resource, asked.subresource)
    return sum(map(len, (*texts, asked.verb, asked.label_selector, asked.field_selector)))


def review_spec(asked: Attributes) -> Object:
    """The spec of a SubjectAccessReview."""
    user = asked.user
    spec: Object = {"user": user.name}
    if asked.is_resource:
        fields = ("namespace", "verb", "group", "version", "resource", "subresource", "name")
        reported: Object = {field: value for field in fields if (value := getattr(asked, field))}
        if labels := _label_requirements(asked.label_selector):
            reported["labelSelector"] = {"requirements": labels}
        if selected := _field_requirements(asked.field_selector):
            reported["fieldSelector"] = {"requirements": selected}
        spec["resourceAttributes"] = reported
    else:
        spec["nonResourceAttributes"] = {"path": asked.path, "verb": asked.verb}
    if user.groups:
        spec["groups"] = list(user.groups)
    if user.extra:
        spec["extra"] = {key: list(values) for key, values in user.extra.items()}
    if user.uid:
        spec["uid"] = user.uid
    return spec


# An unreadable selector is left out. The webhook then decides about a larger set of objects, never a smaller one.


def _field_requirements(text: str) -> list[Object]:
    try:
        requirements = parse_field_selector(text).requirements if text else ()
    except StatusError:
        return []
    return [{"key": r.field, "operator": "In" if r.equal else "NotIn", "values": [r.value]} for r in requirements]


def _label_requirements(text: str) -> list[Object]:
    try:
        requirements = parse_label_selector(text).requirements if text else ()
    except StatusError:
        return []
    return [
        {"key": r.key, "operator": r.operator, **({"values": list(r.values)} if r.values else {})}
        for r in requirements
        if r.operator in ("In", "NotIn", "Exists", "DoesNotExist")
    ]
