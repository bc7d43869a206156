"""Evaluates admission expressions: provides their variables and resolves their authorization checks."""

import asyncio
from collections.abc import Mapping
from typing import Any

from kajitori.api.cel.costs import CALL_LIMIT
from kajitori.api.cel.errors import EVENT_LOOP_COST_MAX, SoftLimitReached
from kajitori.api.cel.library.authorizer import AuthorizationPending, Query, Response, Responses, decided
from kajitori.api.cel.library.authorizer import Authorizer as AuthorizerValue
from kajitori.api.expressions.compiled import Expression
from kajitori.api.expressions.declarations import (
    AUTHORIZER,
    NAMESPACE,
    OBJECT,
    OLD_OBJECT,
    PARAMS,
    REQUEST,
    REQUEST_RESOURCE,
)
from kajitori.api.expressions.evaluation import Evaluation, Outcome
from kajitori.api.meta import Object, spec_of, status_of
from kajitori.apiserver.admission.evaluation_context import EvaluationContext
from kajitori.apiserver.requests.interfaces import Attributes, User, Verdict
from kajitori.apiserver.requests.interfaces import decided as verdict_of

_LEAST = 100
"""The least cost that is counted for each expression on the event loop, because there may be thousands of them."""
_WITH_AUTHORIZER_COST_MAX = 400_000
"""The limit on the event loop into which one authorization check fits. Its cost is high, but it takes no time."""
_NAMESPACE_METADATA = (
    "name",
    "generateName",
    "namespace",
    "uid",
    "resourceVersion",
    "generation",
    "creationTimestamp",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "labels",
    "annotations",
    "finalizers",
)


class Evaluator:
    """Evaluates expressions within a budget. If one needs an authorization check, the check is made, its response
    stored in the scene, and the expression evaluated again. Expensive expressions run in another thread."""

    def __init__(self, inputs: EvaluationContext, own: Mapping[str, Expression], budget: int) -> None:
        self._inputs = inputs
        self._responses: Responses = inputs.responses
        self._evaluation = Evaluation(_seen(inputs), own, budget)
        self._spent = 0
        self._variables_authorize = any(AUTHORIZER in each.source for each in own.values())

    async def of(self, expression: Expression) -> Outcome:
        """Evaluates an expression. Raises OutOfBudget."""
        if self._inputs.around.costly.has(self._inputs.request.namespace, expression.source):
            return await self._of_dear(expression)
        may_authorize = self._variables_authorize or AUTHORIZER in expression.source
        self._evaluation.limit = _WITH_AUTHORIZER_COST_MAX if may_authorize else EVENT_LOOP_COST_MAX
        work_before = self._evaluation.work
        try:
            outcome = await decided(lambda: self._evaluation.of(expression), self._responses, self._ask)
        except SoftLimitReached:
            outcome = await self._of_dear(expression)
        else:
            self._spent += max(self._evaluation.cost + self._evaluation.work - work_before, _LEAST)
        if self._spent > EVENT_LOOP_COST_MAX:
            self._spent = 0
            await asyncio.sleep(0)  # lets other tasks run, without a delay
        return outcome

    async def _of_dear(self, expression: Expression) -> Outcome:
        self._evaluation.limit = CALL_LIMIT
        costly, namespace = self._inputs.around.costly, self._inputs.request.namespace
        while True:
            try:
                return await costly.run(namespace, expression.source, lambda: self._evaluation.of(expression))
            except AuthorizationPending as waiting:
                self._responses[waiting.query] = await self._ask(waiting.query)

    async def _ask(self, query: Query) -> Response:
        verdict, reason = await verdict_of(
            self._inputs.around.authorizer, _attributes(self._inputs.request.user, query)
        )
        return Response(verdict is Verdict.ALLOW, reason)


def _seen(inputs: EvaluationContext) -> dict[str, Any]:
    authorizer = AuthorizerValue(inputs.responses)
    return {
        OBJECT: inputs.object,
        OLD_OBJECT: inputs.old,
        REQUEST: inputs.asked,
        PARAMS: inputs.params,
        NAMESPACE: _shown(inputs.namespace) if inputs.request.namespace else None,
        AUTHORIZER: authorizer,
        REQUEST_RESOURCE: authorizer.resource(_query(inputs)),
    }


def _shown(namespace: Object | None) -> Object | None:
    """The part of a Namespace that expressions can see."""
    if namespace is None:
        return None
    metadata = namespace["metadata"]
    kept = {name: metadata[name] for name in _NAMESPACE_METADATA if name in metadata}
    return {"metadata": kept, "spec": spec_of(namespace), "status": status_of(namespace)}


def _query(inputs: EvaluationContext) -> Query:
    request = inputs.request
    resource = request.resource
    return Query(
        group=resource.group,
        resource=resource.plural,
        subresource=request.subresource,
        namespace=request.namespace,
        name=request.name,
    )


def _attributes(user: User, query: Query) -> Attributes:
    if query.service_account is not None:
        namespace, name = query.service_account
        groups = ("system:serviceaccounts", f"system:serviceaccounts:{namespace}", "system:authenticated")
        user = User(f"system:serviceaccount:{namespace}:{name}", groups)
    if query.path:
        return Attributes(user, query.verb, path=query.path)
    return Attributes(
        user,
        query.verb,
        query.group,
        "*",
        query.resource,
        query.subresource,
        query.namespace,
        query.name,
        label_selector=query.label_selector,
        field_selector=query.field_selector,
    )
