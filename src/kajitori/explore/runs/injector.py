"""Stands between the API server and its clients in one run: records the writes, and injects the fault."""

import asyncio
from collections.abc import Collection, Coroutine
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from kajitori.api.errors import Expired, InternalError, NotFound
from kajitori.api.meta import Object, is_deleting
from kajitori.apiserver.http.disruption import INJECTED, TOO_OLD, OpenWatch, drop_connection, expired_watch
from kajitori.apiserver.http.protocol import Application
from kajitori.apiserver.requests.info import RequestInfo, request_info
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.responses import status_response
from kajitori.apiserver.requests.types import Request
from kajitori.explore.runs.activity import POLL_S, SETTLE_S, Activity
from kajitori.explore.runs.clusters import Cluster
from kajitori.explore.runs.gate import Gate
from kajitori.explore.runs.outdated import OutdatedReads, accepts_any_state, outdate_object
from kajitori.explore.runs.recorder import Recorder
from kajitori.explore.runs.steps import Parent, StepHistory
from kajitori.explore.runs.writes import (
    describe_content,
    has_resource_version,
    identify,
    is_persistent_write,
    preview_content,
    read_metadata,
    read_object,
)
from kajitori.explore.verdict.contents import Content
from kajitori.explore.verdict.keys import Key
from kajitori.explore.verdict.loops import Attempt
from kajitori.explore.verdict.plans import Plan
from kajitori.explore.verdict.points import RETRIED_FAULTS, FaultType, Write, WriteContext, WriteLog
from kajitori.kit.clock import Clock
from kajitori.storage.interface import Storage

SETTLE_MAX_S = 1.0
_BEFORE_WRITE = (FaultType.REJECT, FaultType.CONFLICT, FaultType.LAG)
_KILLING = (FaultType.KILL, FaultType.OUTAGE)
_WITHOUT_RESPONSE = (*_KILLING, FaultType.LOSE)


@dataclass(frozen=True, slots=True)
class _PendingWrite:
    """A write of the operator, with the state of the cluster before it is served."""

    request: Request
    info: RequestInfo
    write: Write
    path: str
    before: Object | None
    revision: int
    possible: Collection[FaultType]
    """The faults that not every write allows, but this one does."""


class Injector:
    def __init__(
        self,
        plan: Plan,
        gate: Gate,
        clock: Clock,
        activity: Activity,
        idle_s: float,
        storage: Storage,
        history: StepHistory,
    ) -> None:
        point = plan.point
        self._fault = point.fault if point else None
        self.operator_log = WriteLog(
            None if self._fault in (FaultType.MISS, FaultType.DRIFT) else point,
            plan.baseline.fingerprints if plan.baseline else None,
        )
        self.test_log = WriteLog(point if self._fault is FaultType.MISS else None)
        self.recorder = Recorder(storage)
        self.steps_before_fault = 0
        self.lag = range(0)
        """See `Outcome`."""
        self.parent: Parent | None = None
        """The object that OUTAGE has to delete."""
        self.sighted = asyncio.Event()
        """Cleared while the operator misses changes."""
        self.sighted.set()
        self.read_resources: set[str] = set()
        self._gate = gate
        self._clock = clock
        self._activity = activity
        self._idle_s = idle_s
        self._storage = storage
        self._history = history
        self._cluster: Cluster | None = None
        self._reads = OutdatedReads(activity)
        self._lists_any_state = False
        self._stale_revision = 0
        self._steps_before_stale = 0
        self._missed_path = ""
        self._timer: asyncio.Task[None] | None = None

    def activate(self, cluster: Cluster) -> None:
        """Begin to record."""
        self._cluster = cluster

    @property
    def reached(self) -> Write | None:
        """The write at which the fault was injected."""
        if self._fault is FaultType.STALE and not self._reads.backdated_lists:
            return None
        return self.operator_log.reached or self.test_log.reached

    def may_retry(self) -> bool:
        """Whether the operator has seen an error."""
        return self._fault in RETRIED_FAULTS and self.reached is not None

    def list_outdated_inputs(self) -> set[str]:
        """The cached resources that the test has updated since the STALE point. Empty if no others are cached.

        A parent that was deleted or created does not count. The usual defense there is a uid precondition on the
        cached child, and it holds only if that child is as old as the parent.
        """
        steps = self.test_log.writes[self._steps_before_stale :]
        written = {step.plural for step in steps if step.verb in ("update", "patch")}
        cached = set(self._reads.backdated_lists)
        return set() if cached <= written else cached & written

    async def restart_in_the_past(self, within_s: float, resources: Collection[str] | None = None) -> None:
        """Kill the operator. Until the next one is idle, it sees `resources`, or else all, as they were before the
        STALE point."""
        lists_before = self._reads.backdated_lists.total()
        self._reads.rewind(self._stale_revision, resources)
        self.steps_before_fault = len(self._history.steps)
        self._kill()
        await self._activity.wait_until(lambda: self._reads.backdated_lists.total() > lists_before, within_s)
        await self._activity.wait_until(lambda: self._activity.is_quiet(self._idle_s), 4 * self._idle_s)
        await self._catch_up_after(0.0)

    def _kill(self) -> None:
        self._activity.is_starting = True
        self._gate.kill()

    async def _catch_up_after(self, delay_s: float) -> None:
        await self._activity.sleep(delay_s)
        self._activity.touch()
        self._reads.catch_up()

    def close(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self.sighted.set()

    def around(self, application: Application) -> Application:
        def respond(request: Request) -> Coroutine[Any, Any, Response]:
            info = request_info(request.method, request.path, request.query)
            if self._gate.is_operator(request):
                return self._serve_operator(application, request, info)
            if self._cluster is not None and is_persistent_write(request, info):
                return self._serve_step(application, request, info)
            return application(request)

        return respond

    # The operator's requests

    async def _serve_operator(self, application: Application, request: Request, info: RequestInfo) -> Response:
        if info.resource == "leases":
            return await application(request)
        if not self.sighted.is_set():
            await self.sighted.wait()
            if info.verb == "watch" and request.query.get("resourceVersion") not in ("", "0"):
                return expired_watch()
        self._note_request(info)
        if is_persistent_write(request, info):
            return await self._serve_write(application, request, info)
        self._lists_any_state |= accepts_any_state(request, info)
        response = await application(self._reads.backdate(request, info))
        if info.verb == "watch" and response.source is not None:
            response.source = OpenWatch(request, info, response, self._clock, self._reads.watches)
            self._reads.hold_if_backdated(response.source)
        return response

    def _note_request(self, info: RequestInfo) -> None:
        if (info.verb, info.path) not in self._gate.requested:
            self._gate.requested.add((info.verb, info.path))
            self._activity.touch()
        if info.resource and info.verb in ("get", "list", "watch"):
            self.read_resources.add(info.resource)
            self._activity.is_starting = False

    async def _serve_write(self, application: Application, request: Request, info: RequestInfo) -> Response:
        """Serve a write of the operator. If it is the fault point, inject the fault before or after it."""
        write, path = identify(request, info)
        if self._fault is FaultType.STALE and self.operator_log.is_next(write):
            await self._wait_for_controllers()
        before = await read_object(self._cluster, path)
        revision = await self._storage.revision()
        pending = _PendingWrite(request, info, write, path, before, revision, self._list_possible_faults(request, info))

        content = await self._preview_fault_point(application, pending)
        if content is not None:
            return await self._serve_after_fault(application, pending, content)
        return await self._serve_before_fault(application, pending)

    async def _preview_fault_point(self, application: Application, pending: _PendingWrite) -> Content | None:
        """Return what a write would change, if the run's fault must come before this write."""
        # Any write can be rejected. A conflict needs a precondition, and a lag needs a watch.
        is_possible = self._fault is FaultType.REJECT or self._fault in pending.possible
        if self._fault not in _BEFORE_WRITE or not is_possible or not self.operator_log.is_next(pending.write):
            return None

        # A fault point is a write with a certain effect, and only a dry run shows that in advance.
        content = await preview_content(application, pending.request, pending.info, pending.before)
        is_point = content is not None and self.operator_log.is_next(pending.write, content)
        return content if is_point else None

    async def _serve_after_fault(self, application: Application, pending: _PendingWrite, content: Content) -> Response:
        """The write is recorded first, because the fault may keep it from having its effect."""
        self._record_write(pending.write, (), self._describe_context(pending.info, content), can_inject=True)
        response = await self._inject_before_write(application, pending.request, pending.info)
        await self._record_attempt(pending.write, pending.info, pending.revision, has_effect=response.status < 300)
        return response

    async def _serve_before_fault(self, application: Application, pending: _PendingWrite) -> Response:
        """Serve and record a write as usual. Only its effect shows whether a fault must follow it."""
        request, info, write, before = pending.request, pending.info, pending.write, pending.before
        response = await application(request)
        after = await read_object(self._cluster, pending.path) if info.verb != "create" else None
        has_effect = response.status < 300 and (after is None or after != before)
        await self._record_attempt(write, info, pending.revision, has_effect=has_effect)
        if not has_effect:  # such a write is no fault point
            return response

        # A run without faults describes every write, because the fault points are chosen from it.
        is_baseline = self._fault is None
        content: Content = frozenset()
        if is_baseline or self.operator_log.needs_content(write):
            content = describe_content(request, info, before, after)
        possible = list(pending.possible)
        if is_baseline and self._tests_clean_up(request, info, write, before, after):
            possible.append(FaultType.OUTAGE)
        context = self._describe_context(info, content)
        fault = self._record_write(write, possible, context, can_inject=self._fault not in _BEFORE_WRITE)
        if fault is None:
            return response

        await self._inject_after_write(fault, info, pending.revision)
        return await drop_connection(request) if fault in _WITHOUT_RESPONSE else response

    def _describe_context(self, info: RequestInfo, content: Content = frozenset()) -> WriteContext:
        return WriteContext(content, info.namespace, len(self._history.steps), self._history.phase)

    def _record_write(
        self, write: Write, possible: Collection[FaultType], context: WriteContext, *, can_inject: bool
    ) -> FaultType | None:
        fault = self.operator_log.record(write, possible, context, can_inject=can_inject)
        if fault is not None:
            self.steps_before_fault = context.steps
        return fault

    async def _inject_after_write(self, fault: FaultType, info: RequestInfo, revision_before: int) -> None:
        if fault is FaultType.STALE:
            self._stale_revision = revision_before
            self._steps_before_stale = len(self.test_log.writes)
        if fault is FaultType.DELAY:
            await self._hold_response()
        if fault is FaultType.OUTAGE:
            self.parent = self._choose_parent(info)
        if fault in _KILLING:
            self._kill()
            await self._clock.sleep(POLL_S)  # the process must end without seeing an error

    async def _hold_response(self) -> None:
        """The operator's watches go on, so its other controllers act on the write before the writer does."""
        self._activity.is_behind = True
        # The timer ends the fault even if the operator gives up on its request.
        self._timer = asyncio.create_task(self._catch_up_after(self._idle_s))
        await asyncio.wait((self._timer,))

    def _choose_parent(self, info: RequestInfo) -> Parent | None:
        if self._cluster is None:
            return None
        return self._history.choose_parent(self._cluster.server, self.read_resources, info.namespace)

    def _tests_clean_up(
        self, request: Request, info: RequestInfo, write: Write, before: Object | None, after: Object | None
    ) -> bool:
        """Whether deleting the parent after this write leaves work for the operator: the write adds a finalizer, or it
        is to an object that the garbage collector would not delete."""
        if info.verb == "create":
            is_owned = bool(read_metadata(request, "ownerReferences"))
        elif after is not None and not is_deleting(after):
            is_owned = bool(after["metadata"].get("ownerReferences"))
        else:
            return False
        adds_finalizer = len(_list_finalizers(after)) > len(_list_finalizers(before))
        if is_owned and not adds_finalizer:
            return False
        parent = self._choose_parent(info)
        if parent is None:
            return False
        return adds_finalizer or (parent.resource.plural, parent.key.name) != (info.resource, write.name)

    async def _wait_for_controllers(self) -> None:
        """The state before a write includes the consequences of earlier ones, such as the removal of a deleted
        StatefulSet's pods. Otherwise a race would decide which state the operator sees again."""
        await self._activity.wait_until(lambda: self._activity.is_quiet(SETTLE_S), SETTLE_MAX_S)

    async def _record_attempt(self, write: Write, info: RequestInfo, revision_before: int, *, has_effect: bool) -> None:
        resource = (
            self._cluster.server.registry.by_path(info.group, info.version, info.resource) if self._cluster else None
        )
        key = Key(resource.kind if resource else info.resource, info.namespace, write.name)
        await self.recorder.record_attempt(Attempt(write, key, self._clock.monotonic(), has_effect), revision_before)

    def _list_possible_faults(self, request: Request, info: RequestInfo) -> list[FaultType]:
        is_watched = bool(self._reads.watches_of(info))
        conditions = {
            FaultType.CONFLICT: info.verb in ("update", "patch") and has_resource_version(request),
            FaultType.LAG: is_watched,
            FaultType.DELAY: is_watched,
            FaultType.STALE: self._lists_any_state,
        }
        return [fault for fault, is_met in conditions.items() if is_met]

    async def _inject_before_write(self, application: Application, request: Request, info: RequestInfo) -> Response:
        assert self._cluster is not None
        self._activity.touch()
        if self._fault is FaultType.REJECT:
            return status_response(InternalError(INJECTED), request.headers.get("accept", ""))
        if self._fault is FaultType.CONFLICT:
            with suppress(NotFound):
                await outdate_object(self._cluster.server, info)
        else:
            for watch in self._reads.watches_of(info):
                self._reads.hold(watch)
            self._timer = asyncio.create_task(self._end_lag(await self._storage.revision()))
        return await application(request)

    async def _end_lag(self, revision_before: int) -> None:
        await self._catch_up_after(self._idle_s)
        self.lag = range(revision_before + 1, await self._storage.revision() + 1)

    # The test's writes

    async def _serve_step(self, application: Application, request: Request, info: RequestInfo) -> Response:
        write, path = identify(request, info)
        path = path.removesuffix(f"/{info.subresource}")
        is_fault_point = self.test_log.record(write, (), self._describe_context(info)) is not None
        if is_fault_point:
            self.steps_before_fault = len(self._history.steps)
            self._hide_changes(path)
        await self.recorder.record_step()
        response = await application(request)
        if not self.sighted.is_set():
            is_overwritten = path == self._missed_path and not is_fault_point
            self._show_changes_after(0.0 if is_overwritten else 2 * self._idle_s)
        return response

    def _hide_changes(self, path: str) -> None:
        """The operator has to list again, and gets no response until `_show_changes`."""
        self._missed_path = path
        self.sighted.clear()
        for watch in list(self._reads.watches):
            watch.fail(Expired(TOO_OLD))
        self._show_changes_after(2 * self._idle_s)

    def _show_changes_after(self, delay_s: float) -> None:
        """There must be a time limit, because the test may be waiting for the operator."""
        if self._timer is not None:
            self._timer.cancel()
        self._timer = asyncio.create_task(self._show_changes(delay_s))

    async def _show_changes(self, delay_s: float) -> None:
        await self._activity.sleep(delay_s)
        self._gate.requested.clear()
        self._activity.is_starting = True
        self.sighted.set()


def _list_finalizers(obj: Object | None) -> list[str]:
    return (obj["metadata"].get("finalizers") or []) if obj else []
