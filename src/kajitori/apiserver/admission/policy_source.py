"""Keeps the admission policies that have bindings, prepared for matching.

A policy is compiled when it first matches, and again after it has changed.
"""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import orjson

from kajitori.api.meta import Object, name_of, spec_of
from kajitori.api.resource import Resource
from kajitori.apiserver.admission.evaluation_context import AdmissionDependencies
from kajitori.apiserver.admission.matching import Criteria, is_review
from kajitori.apiserver.admission.plugin import kind_of
from kajitori.apiserver.admission.static_manifests import StaticManifests, Subscribe
from kajitori.apiserver.requests.interfaces import AdmissionRequest
from kajitori.kit.computation import compute

_GROUP = "admissionregistration.k8s.io"
_LARGE_BYTES = 16 * 1024
"""Specifications up to this size compile within a twentieth of a second, so they may do so on the event loop."""
_OF_POLICIES = {
    (_GROUP, "validatingadmissionpolicies"),
    (_GROUP, "validatingadmissionpolicybindings"),
    (_GROUP, "mutatingadmissionpolicies"),
    (_GROUP, "mutatingadmissionpolicybindings"),
}
"""Kinds to which only policies from files apply, so that a stored policy can always be removed."""


@dataclass(frozen=True, slots=True)
class Binding:
    """A binding of a policy. Its `criteria` further narrow those of the policy."""

    name: str
    spec: Object
    criteria: Criteria | None


class Policy[T]:
    """A policy with its bindings. `compiled` is the result of `compile` for its specification."""

    def __init__(self, document: Object, criteria: Criteria, compile: Callable[[Object], T]) -> None:
        self.name = name_of(document)
        self.spec: Object = spec_of(document)
        self.criteria = criteria
        self.bindings: list[Binding] = []
        self._compile = compile
        self._compiled: T | None = None

    @property
    def may_fail(self) -> bool:
        return self.spec.get("failurePolicy") == "Ignore"

    @property
    def param_kind(self) -> Object | None:
        return self.spec.get("paramKind")

    @property
    def compiled(self) -> T:
        if self._compiled is None:
            self._compiled = self._compile(self.spec)
        return self._compiled

    async def ready(self) -> T:
        """The compiled policy. A large one is compiled in another thread."""
        if self._compiled is None and len(orjson.dumps(self.spec)) > _LARGE_BYTES:
            await compute(lambda: self.compiled)
        return self.compiled


class PolicySource[T]:
    """The policies of one kind: those from the files in `directory`, and then the stored ones."""

    def __init__(
        self,
        around: AdmissionDependencies,
        policies: Resource,
        bindings: Resource,
        compile: Callable[[Object], T],
        directory: Path | None,
    ) -> None:
        self._manifests = StaticManifests(directory, (policies, bindings), around.clock)
        self._static = _Policies(around, policies, bindings, compile, self._manifests.subscribe)
        self._stored = _Policies(around, policies, bindings, compile, around.objects.subscribe)

    @property
    def idle(self) -> bool:
        """Whether only a change of stored objects can make a policy apply."""
        return self._manifests.directory is None and not self._stored.bound

    def candidates(self, request: AdmissionRequest) -> tuple[Policy[T], ...]:
        """The policies that may see the request."""
        if self.idle or is_review(request):
            return ()
        self._manifests.refresh()
        return self._static.bound + (() if kind_of(request) in _OF_POLICIES else self._stored.bound)


class _Policies[T]:
    """Follows the policies and bindings of one kind and origin. A binding cannot refer to a policy of another."""

    def __init__(
        self,
        around: AdmissionDependencies,
        policies: Resource,
        bindings: Resource,
        compile: Callable[[Object], T],
        subscribe: Subscribe,
    ) -> None:
        self._equivalents = around.versions.others
        self._compile = compile
        self._forget_metrics = partial(around.metrics.forget_policies, policies.kind.startswith("Mutating"))
        self._policies: dict[str, Policy[T]] = {}
        self._bindings: dict[str, Binding] = {}
        self._bound: tuple[Policy[T], ...] | None = ()
        subscribe(policies, self._policy_changed)
        subscribe(bindings, self._binding_changed)

    @property
    def bound(self) -> tuple[Policy[T], ...]:
        """The policies that have bindings. Both are sorted by name."""
        if self._bound is None:
            self._bound = self._put_together()
        return self._bound

    def _put_together(self) -> tuple[Policy[T], ...]:
        for policy in self._policies.values():
            policy.bindings = []
        for _, binding in sorted(self._bindings.items()):
            bound = self._policies.get(binding.spec.get("policyName", ""))
            if bound is not None:
                bound.bindings.append(binding)
        return tuple(policy for _, policy in sorted(self._policies.items()) if policy.bindings)

    def _policy_changed(self, event: str, document: Object) -> None:
        self._bound = None
        if event == "DELETED":
            self._policies.pop(name_of(document), None)
            self._forget_metrics(policy=name_of(document))
            return
        before = self._policies.get(name_of(document))
        if before is not None and before.spec == document.get("spec"):
            return  # only status or metadata changed, so the compiled policy stays valid
        constraints = spec_of(document).get("matchConstraints") or {}
        criteria = Criteria(constraints, "resourceRules", self._equivalents)
        self._policies[name_of(document)] = Policy(document, criteria, self._compile)

    def _binding_changed(self, event: str, document: Object) -> None:
        self._bound = None
        if event == "DELETED":
            self._bindings.pop(name_of(document), None)
            self._forget_metrics(policy_binding=name_of(document))
            return
        spec = spec_of(document)
        match = spec.get("matchResources")
        criteria = Criteria(match, "resourceRules", self._equivalents) if match is not None else None
        self._bindings[name_of(document)] = Binding(name_of(document), spec, criteria)
