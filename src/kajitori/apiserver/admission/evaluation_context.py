"""The data that expressions can use: the request, in the version that the matching rule names, and its environment."""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from kajitori.api.errors import NotFound
from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.api.registry import Registry
from kajitori.api.resource import Resource
from kajitori.apiserver.admission.matching import is_namespace, namespace_of_request
from kajitori.apiserver.admission.metrics import AdmissionMetrics
from kajitori.apiserver.admission.versions import Versions, shown_in
from kajitori.apiserver.admission.webhook_review import admission_request
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Authorizer, Objects, Operation
from kajitori.apiserver.worker_group import WorkerGroup
from kajitori.kit.clock import Clock
from kajitori.kit.computation import compute
from kajitori.kit.shares import SharedSlots


class CostlyExpressions:
    """Runs the expressions that are too costly for the event loop in threads, one at a time for each namespace.

    Two run at most, because each thread competes with the event loop for the GIL. The seats of priority and fairness
    bound the number of those that wait."""

    def __init__(self) -> None:
        self._threads = SharedSlots(each=1, spare=1)
        self._unfinished: Counter[tuple[str, str]] = Counter()

    def has(self, namespace: str, source: str) -> bool:
        """Whether the expression is proving costly in this namespace, so that a try on the event loop is a waste."""
        return (namespace, source) in self._unfinished

    async def run[T](self, namespace: str, source: str, evaluate: Callable[[], T]) -> T:
        self._unfinished[namespace, source] += 1
        try:
            await self._threads.acquire(namespace)
            try:
                return await compute(evaluate)
            finally:
                self._threads.release(namespace)
        finally:
            self._unfinished -= Counter([(namespace, source)])


@dataclass(frozen=True, slots=True)
class AdmissionDependencies:
    """The components of the server that webhooks and policies use. `versions` and `registry` have the same kinds."""

    objects: Objects
    authorizer: Authorizer
    registry: Registry
    versions: Versions
    clock: Clock
    worker_group: WorkerGroup | None = None
    metrics: AdmissionMetrics = field(init=False)
    costly: CostlyExpressions = field(init=False, default_factory=CostlyExpressions)

    def __post_init__(self) -> None:
        object.__setattr__(self, "metrics", AdmissionMetrics(self.clock.monotonic))


@dataclass(slots=True)
class EvaluationContext:
    """The data for evaluating one rule on one request. `asked` is the AdmissionRequest without its objects."""

    request: AdmissionRequest
    version: Resource
    asked: Object
    object: Object | None
    old: Object | None
    namespace: Object | None
    around: AdmissionDependencies
    responses: dict[Any, Any]
    """Authorization checks that were already resolved."""
    params: Object | None = None


async def evaluation_context_of(
    around: AdmissionDependencies, request: AdmissionRequest, version: Resource, namespace: Object | None
) -> EvaluationContext:
    """Raises StatusError if the objects cannot be converted to this version."""
    obj, old = await shown_in(request, version)
    return EvaluationContext(request, version, admission_request(request, version), obj, old, namespace, around, {})


async def namespace_of(objects: Objects, request: AdmissionRequest) -> Object | None:
    """The request's Namespace, from the store if it is not in memory."""
    name = namespace_of_request(request)
    if not name or (is_namespace(request) and request.operation is Operation.CREATE):
        return None
    found = objects.cached(core.NAMESPACE, name)
    if found is not None:
        return found
    try:
        return await objects.get(core.NAMESPACE, name)
    except NotFound:
        return None
