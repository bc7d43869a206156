"""Stands between the API server and the test: lets each write wait for its checkpoint, or stops the test there."""

import asyncio
from collections import Counter
from collections.abc import Coroutine
from contextlib import suppress
from typing import Any

import orjson

from kajitori.api.meta import Object
from kajitori.apiserver.http.disruption import drop_connection
from kajitori.apiserver.http.protocol import Application
from kajitori.apiserver.requests.info import RequestInfo, request_info
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import Request
from kajitori.explore.runs.activity import list_objects
from kajitori.explore.runs.checkpoints import Checkpoints
from kajitori.explore.runs.clusters import Cluster
from kajitori.explore.runs.gate import Gate
from kajitori.explore.runs.injector import Injector
from kajitori.explore.runs.steps import Parent, StepHistory
from kajitori.explore.runs.writes import identify, is_persistent_write, read_object
from kajitori.explore.verdict.checkpoints import Step
from kajitori.explore.verdict.keys import Key
from kajitori.explore.verdict.plans import Plan
from kajitori.explore.verdict.points import ANY_NAME, FaultType


class Batch:
    """Recognizes writes that the test sends in one go, as `kubectl apply -f` does. They share one checkpoint."""

    def __init__(self) -> None:
        self._last: Step | None = None
        self._read_paths: set[str] = set()
        """Up to two of those since the last write."""

    def note_read(self, info: RequestInfo) -> None:
        # kubectl reads the Namespace of each object that it does not find.
        if info.resource not in ("", "namespaces") and len(self._read_paths) < 2:
            self._read_paths.add(info.path)

    def add(self, step: Step, path: str) -> bool:
        """Returns whether the step is like the last one, and the test has read nothing but its object since."""
        last = self._last
        has_looked_around = bool(self._read_paths - {path})
        self._last = step
        self._read_paths.clear()
        is_alike = last is not None and (last.write.verb, last.namespace) == (step.write.verb, step.namespace)
        if last is not None and step.is_deletion and last.write.resource != step.write.resource:
            # It could remove what a finalizer of the last object has left behind.
            return False
        return is_alike and not has_looked_around


class Pacer:
    def __init__(
        self, plan: Plan, gate: Gate, injector: Injector, history: StepHistory, checkpoints: Checkpoints
    ) -> None:
        self.has_overtaken = False
        self.is_parallel = False
        """See `Outcome` for both."""
        self.is_stopped = False
        """Whether the test's writes are no longer served."""
        self.stopped_step: Step | None = None
        """The write at the plan's stop."""
        self._plan = plan
        self._gate = gate
        self._injector = injector
        self._history = history
        self._checkpoints = checkpoints
        self._cluster: Cluster | None = None
        self._batch = Batch()
        self._unseen: set[str] = set()
        """The paths of the objects that the test has written since it last waited for the operator."""
        self._waits: set[asyncio.Task[None]] = set()
        self._waiting_namespaces = Counter[str]()
        self._closed = asyncio.Event()

    def activate(self, cluster: Cluster) -> None:
        """The setup is over."""
        self._cluster = cluster

    def stop(self) -> None:
        self.is_stopped = True
        for wait in self._waits:
            wait.cancel()

    def close(self) -> None:
        self.stop()
        self._closed.set()

    async def finish_checkpoints(self) -> None:
        """A test may end while one of its writes is waiting."""
        if self._waits:
            await asyncio.wait(self._waits)

    def around(self, application: Application) -> Application:
        def respond(request: Request) -> Coroutine[Any, Any, Response]:
            if self._cluster is not None and not self._gate.is_operator(request):
                info = request_info(request.method, request.path, request.query)
                if is_persistent_write(request, info):
                    return self._serve_step(self._cluster, application, request, info)
                if request.method == "GET":
                    self._batch.note_read(info)
            return application(request)

        return respond

    async def _serve_step(
        self, cluster: Cluster, application: Application, request: Request, info: RequestInfo
    ) -> Response:
        write, path = identify(request, info)
        path = path.removesuffix(f"/{info.subresource}")
        step = Step(write, info.namespace)
        is_in_batch = self._batch.add(step, path)
        if not self.is_stopped and self._is_at_stop(step):
            self.stopped_step = step
            self.stop()
        if not self.is_stopped and self._injector.sighted.is_set():
            await self._hold(step, self._wait_for_operator(cluster, step, path, is_in_batch=is_in_batch))
        if self.is_stopped:
            await self._closed.wait()
            return await drop_connection(request)
        if path:
            self._unseen.add(path)
        if not is_in_batch:
            self._history.phase += 1
        return await self._record_step(cluster, application, request, info, step, path)

    def _is_at_stop(self, step: Step) -> bool:
        plan = self._plan
        if plan.stop is None or plan.baseline is None:
            return False
        return plan.baseline.positions.locate_steps(self._history.steps, step.namespace) == plan.stop

    async def _hold(self, step: Step, work: Coroutine[Any, Any, None]) -> None:
        """The work goes on if the client gives up, so that the checkpoint is still taken."""
        if step.namespace and (+self._waiting_namespaces).keys() - {"", step.namespace}:
            self.is_parallel = True
        wait = asyncio.create_task(work)
        self._waits.add(wait)
        wait.add_done_callback(self._waits.discard)
        self._waiting_namespaces[step.namespace] += 1
        try:
            await asyncio.wait((wait,))
        finally:
            self._waiting_namespaces[step.namespace] -= 1
        if not wait.cancelled():
            wait.result()

    async def _wait_for_operator(self, cluster: Cluster, step: Step, path: str, *, is_in_batch: bool) -> None:
        """The operator sees each state of an object before the test changes it again, unless it is to miss one."""
        has_to_wait = path in self._unseen or self._injector.test_log.is_next(step.write)
        if has_to_wait:
            self.has_overtaken |= not await self._checkpoints.wait_until_idle()
            self._unseen.clear()
        await self._checkpoints.visit(cluster, step, has_waited=has_to_wait, is_in_batch=is_in_batch)

    async def _record_step(
        self, cluster: Cluster, application: Application, request: Request, info: RequestInfo, step: Step, path: str
    ) -> Response:
        """A write that fails or changes nothing is left out, because the number of retries depends on timing."""
        history = self._history
        before = await read_object(cluster, path) if info.verb != "create" else None
        point = self._plan.point
        objects_before = list_objects(cluster.server) if point and point.fault is FaultType.OUTAGE else []
        history.steps.append(step)
        response = await application(request)
        if response.status < 300:
            self._note_object(cluster, info, step, response, objects_before)
        if response.status >= 300 or (before is not None and before == await read_object(cluster, path)):
            history.steps[:] = [each for each in history.steps if each is not step]
        return response

    def _note_object(
        self, cluster: Cluster, info: RequestInfo, step: Step, response: Response, objects_before: list[Object]
    ) -> None:
        resource = cluster.server.registry.by_path(info.group, info.version, info.resource)
        if resource is None or info.subresource:
            return
        name = step.write.name
        if name == ANY_NAME:
            with suppress(orjson.JSONDecodeError, LookupError):  # a built-in kind may come as Protobuf
                name = orjson.loads(response.body)["metadata"]["name"]
        key = Key(resource.kind, info.namespace, name)
        if response.status == 201:
            self._history.add_object(Parent(resource, key, objects_before))
        else:
            self._history.note_update(key)
