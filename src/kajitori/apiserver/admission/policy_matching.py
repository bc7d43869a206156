"""Determines which policies apply to a request, with their bindings and parameters."""

from collections.abc import AsyncIterator, Iterable
from dataclasses import dataclass, replace
from typing import Any

from kajitori.api.errors import StatusError
from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.apiserver.admission.evaluation_context import (
    AdmissionDependencies,
    EvaluationContext,
    evaluation_context_of,
    namespace_of,
)
from kajitori.apiserver.admission.matching import namespace_of_request
from kajitori.apiserver.admission.policy_params import BadConfiguration, kind_of_params, params_of
from kajitori.apiserver.admission.policy_source import Binding, Policy
from kajitori.apiserver.requests.interfaces import AdmissionRequest


@dataclass(frozen=True, slots=True)
class PolicyEvaluation[T]:
    """One evaluation of a policy: with one binding and one parameter object. If `error` is set, it cannot be evaluated;
    without a binding, this holds for all bindings."""

    policy: Policy[T]
    binding: Binding | None
    version: Resource | None = None
    params: Object | None = None
    error: str = ""


class Matching[T]:
    """Matches one request against all policies. Its objects are converted to each version only once."""

    def __init__(self, around: AdmissionDependencies, request: AdmissionRequest) -> None:
        self._around = around
        self._request = request
        self._scenes: dict[str, EvaluationContext] = {}
        self._responses: dict[Any, Any] = {}
        self._namespace: Object | None = None

    async def evaluations(self, policies: Iterable[Policy[T]]) -> AsyncIterator[PolicyEvaluation[T]]:
        self._namespace = await namespace_of(self._around.objects, self._request)
        for policy in policies:
            try:
                version = policy.criteria.version_of(self._request, self._namespace)
            except StatusError as error:
                yield PolicyEvaluation(policy, None, error=f"failed to configure policy: {error.message}")
                continue
            if version is None:
                continue
            try:
                params = kind_of_params(self._around, policy.param_kind)
            except BadConfiguration as error:
                yield PolicyEvaluation(policy, None, error=f"failed to configure policy: {error}")
                continue
            for binding in policy.bindings:
                async for evaluation in self._bound(policy, binding, version, params):
                    yield evaluation

    async def _bound(
        self, policy: Policy[T], binding: Binding, version: Resource, kind: Resource | None
    ) -> AsyncIterator[PolicyEvaluation[T]]:
        try:
            if binding.criteria is not None and binding.criteria.version_of(self._request, self._namespace) is None:
                return
            namespace = namespace_of_request(self._request)
            for params in await params_of(self._around, kind, binding.spec.get("paramRef"), namespace):
                yield PolicyEvaluation(policy, binding, version, params)
        except StatusError as error:
            yield PolicyEvaluation(policy, binding, error=f"failed to configure binding: {error.message}")
        except BadConfiguration as error:
            yield PolicyEvaluation(policy, binding, error=f"failed to configure binding: {error}")

    async def inputs(self, evaluation: PolicyEvaluation[T], *, fresh: bool = False) -> EvaluationContext:
        """The data for the policy's expressions. Set `fresh` if the request's object has changed since the last call.

        Raises StatusError if the object cannot be converted.
        """
        assert evaluation.version is not None
        if fresh:
            self._scenes.clear()
        found = self._scenes.get(evaluation.version.api_version)
        if found is None:
            found = await evaluation_context_of(self._around, self._request, evaluation.version, self._namespace)
            found.responses = self._responses
            self._scenes[evaluation.version.api_version] = found
        return replace(found, params=evaluation.params)
