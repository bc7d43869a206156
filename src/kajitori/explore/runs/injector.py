"""Stands between the API server and its clients in one run: records the writes, and injects the fault."""

import asyncio
from collections.abc import Collection, Coroutine
from contextlib import suppress
from dataclasses import replace
from typing import Any
from urllib.parse import quote
from weakref import WeakSet

import orjson

from kajitori.api.difference import difference
from kajitori.api.errors import Expired, InternalError, NotFound, StatusError
from kajitori.api.meta import Object, is_deleting
from kajitori.apiserver.http.disruption import INJECTED, TOO_OLD, OpenWatch, drop_connection, expired_watch
from kajitori.apiserver.http.protocol import Application, HttpConnection
from kajitori.apiserver.requests.info import RequestInfo, is_long_running, request_info
from kajitori.apiserver.requests.negotiation import decode_body
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.response import JSON, Response
from kajitori.apiserver.requests.responses import status_response
from kajitori.apiserver.requests.types import Request
from kajitori.explore.runs.activity import POLL_S, SETTLE_S, Activity
from kajitori.explore.runs.clusters import Cluster
from kajitori.explore.runs.outdated import OutdatedReads, accepts_any_state, outdate_object
from kajitori.explore.runs.recorder import Recorder
from kajitori.explore.verdict.keys import Key
from kajitori.explore.verdict.loops import Attempt
from kajitori.explore.verdict.points import (
    ANY_NAME,
    FaultPoint,
    FaultType,
    Write,
    WriteLog,
    is_write,
    write_of,
)
from kajitori.kit.clock import Clock, within
from kajitori.storage.interface import Storage

STEP_DELAY_MAX_S = 8.0
"""The longest that a write of the test waits for the operator. Some clients give up after 10 s."""
SETTLE_MAX_S = 1.0
_BEFORE_WRITE = (FaultType.REJECT, FaultType.CONFLICT, FaultType.LAG)


class Injector:
    """`certificate` identifies the operator, in DER. Every other client is the test."""

    def __init__(
        self,
        point: FaultPoint | None,
        certificate: bytes,
        clock: Clock,
        activity: Activity,
        idle_s: float,
        storage: Storage,
    ) -> None:
        self._fault = point.fault if point else None
        self.operator_log = WriteLog(None if self._fault in (FaultType.MISS, FaultType.DRIFT) else point)
        self.test_log = WriteLog(point if self._fault is FaultType.MISS else None)
        self.recorder = Recorder(storage)
        self.has_connected = False
        self.has_overtaken = False
        """See `Outcome`."""
        self._killed: asyncio.Future[int] = asyncio.Future()
        """Done from the fault point until the next process starts. No request of the operator is served meanwhile."""
        self.sighted = asyncio.Event()
        """Cleared while the operator misses changes."""
        self.sighted.set()
        self.read_resources: set[str] = set()
        self.leases: set[tuple[str, str]] = set()
        """The name and namespace of each Lease that the operator has written."""
        self._certificate = certificate
        self._clock = clock
        self._activity = activity
        self._idle_s = idle_s
        self._storage = storage
        self._cluster: Cluster | None = None
        self._requested: set[tuple[str, str]] = set()
        self._connections: WeakSet[HttpConnection] = WeakSet()
        self._reads = OutdatedReads(activity)
        self._lists_any_state = False
        self._stale_revision = 0
        self._steps_before_stale = 0
        self._unseen: set[str] = set()
        """The paths of the objects that the test has written since it last waited for the operator."""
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

    def list_outdated_inputs(self) -> set[str]:
        """The cached resources that the test has updated since the STALE point. Empty if no others are cached.

        A parent that was deleted or created does not count. The usual defense there is a uid precondition on the
        cached child, and it holds only if that child is as old as the parent.
        """
        steps = self.test_log.writes[self._steps_before_stale :]
        written = {step.resource.split("/")[0] for step in steps if step.verb in ("update", "patch")}
        cached = set(self._reads.backdated_lists)
        return set() if cached <= written else cached & written

    async def restart_in_the_past(self, within_s: float, resources: Collection[str] | None = None) -> None:
        """Kill the operator. Until the next one is idle, it sees `resources`, or else all, as they were before the
        STALE point."""
        lists_before = self._reads.backdated_lists.total()
        self._reads.rewind(self._stale_revision, resources)
        self._kill()
        await self._activity.wait_until(lambda: self._reads.backdated_lists.total() > lists_before, within_s)
        await self._activity.wait_until(lambda: self._activity.is_quiet(self._idle_s), 4 * self._idle_s)
        await self._catch_up_after(0.0)

    def _kill(self) -> None:
        self._activity.is_starting = True
        if not self._killed.done():
            self._killed.set_result(0)

    async def _catch_up_after(self, delay_s: float) -> None:
        await self._activity.sleep(delay_s)
        self._activity.touch()
        self._reads.catch_up()

    def expect_new_process(self) -> asyncio.Future[int]:
        """Returns a future that is done when the new process is to be killed."""
        self._abort_connections()
        self._requested.clear()
        self._killed = asyncio.Future()
        return self._killed

    def close(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._abort_connections()
        self.sighted.set()

    def _abort_connections(self) -> None:
        for connection in list(self._connections):
            connection.abort()

    def around(self, application: Application) -> Application:
        def respond(request: Request) -> Coroutine[Any, Any, Response]:
            info = request_info(request.method, request.path, request.query)
            if request.certificate == self._certificate:
                return self._serve_operator(application, request, info)
            if self._cluster is not None and _is_persistent_write(request, info):
                return self._serve_step(application, request, info)
            return application(request)

        return respond

    # The operator's requests

    async def _serve_operator(self, application: Application, request: Request, info: RequestInfo) -> Response:
        if isinstance(request.connection, HttpConnection):
            self._connections.add(request.connection)
        self.has_connected = True
        if self._killed.done():
            return await drop_connection(request)
        if info.resource == "leases":
            if request.method != "GET":
                self.leases.add((_identify(request, info)[0].name, info.namespace))
            return await application(request)
        if not self.sighted.is_set():
            await self.sighted.wait()
            if info.verb == "watch" and request.query.get("resourceVersion") not in ("", "0"):
                return expired_watch()
        self._note_request(info)
        if _is_persistent_write(request, info):
            return await self._serve_write(application, request, info)
        self._lists_any_state |= accepts_any_state(request, info)
        response = await application(self._reads.backdate(request, info))
        if info.verb == "watch" and response.source is not None:
            response.source = OpenWatch(request, info, response, self._clock, self._reads.watches)
            self._reads.hold_if_backdated(response.source)
        return response

    def _note_request(self, info: RequestInfo) -> None:
        if (info.verb, info.path) not in self._requested:
            self._requested.add((info.verb, info.path))
            self._activity.touch()
        if info.resource and info.verb in ("get", "list", "watch"):
            self.read_resources.add(info.resource)
            self._activity.is_starting = False

    async def _serve_write(self, application: Application, request: Request, info: RequestInfo) -> Response:
        write, path = _identify(request, info)
        if self._fault is FaultType.STALE and self.operator_log.is_next(write):
            await self._wait_for_controllers()
        before = await self._read(path)
        revision = await self._storage.revision()
        possible = self._list_possible_faults(request, info)
        log = self.operator_log
        is_due = self._fault in _BEFORE_WRITE and self._fault in (FaultType.REJECT, *possible) and log.is_next(write)
        if is_due and await _would_change(application, request, info, before) and log.is_next(write):
            log.record(write)
            response = await self._inject_before_write(application, request, info)
            await self._record_attempt(write, info, revision, has_effect=response.status < 300)
            return response
        response = await application(request)
        is_unchanged = info.verb != "create" and before is not None and before == await self._read(path)
        has_effect = response.status < 300 and not is_unchanged
        await self._record_attempt(write, info, revision, has_effect=has_effect)
        if not has_effect:
            return response
        fault = log.record(write, possible, can_inject=self._fault not in _BEFORE_WRITE)
        if fault is FaultType.STALE:
            self._stale_revision = revision
            self._steps_before_stale = len(self.test_log.writes)
        if fault is FaultType.KILL:
            self._kill()
            await self._clock.sleep(POLL_S)  # the process must end without seeing an error
        return await drop_connection(request) if fault in (FaultType.KILL, FaultType.LOSE) else response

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
        conditions = {
            FaultType.CONFLICT: info.verb in ("update", "patch") and _has_resource_version(request),
            FaultType.LAG: bool(self._reads.watches_of(info)),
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
            self._timer = asyncio.create_task(self._catch_up_after(self._idle_s))
        return await application(request)

    async def _read(self, path: str) -> Object | None:
        if not path or self._cluster is None:
            return None
        status, _, body = await self._cluster.client.raw("GET", quote(path))
        return orjson.loads(body) if status == 200 else None

    # The test's writes

    async def _serve_step(self, application: Application, request: Request, info: RequestInfo) -> Response:
        """The operator sees each state of an object before the test changes it again, unless it is to miss one."""
        write, path = _identify(request, info)
        path = path.removesuffix(f"/{info.subresource}")
        is_fault_point = self.test_log.record(write) is not None
        if self.sighted.is_set() and (is_fault_point or path in self._unseen):
            try:
                await within(self._clock, STEP_DELAY_MAX_S, self._activity.wait_until_idle(self._idle_s))
            except TimeoutError:
                self.has_overtaken = True
            self._unseen.clear()
        if path:
            self._unseen.add(path)
        if is_fault_point:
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
        self._requested.clear()
        self._activity.is_starting = True
        self.sighted.set()


def _is_persistent_write(request: Request, info: RequestInfo) -> bool:
    return is_write(info) and not is_long_running(info) and not request.query.get("dryRun")


def _has_resource_version(request: Request) -> bool:
    media = request.headers.get("content-type", "")
    if request.method == "PATCH":
        media = "application/yaml" if "yaml" in media else JSON
    with suppress(StatusError, LookupError, TypeError):
        body = decode_body(request.body, media)
        if isinstance(body, list):
            return any(operation["path"] == "/metadata/resourceVersion" for operation in body)
        return bool(body["metadata"]["resourceVersion"])
    return False


def _identify(request: Request, info: RequestInfo) -> tuple[Write, str]:
    """The write, and the path of its object if it has a name."""
    if info.name:
        return write_of(info, ""), request.path
    name = ""
    with suppress(StatusError, LookupError, TypeError):  # the server reports a malformed body
        name = str(decode_body(request.body, request.headers.get("content-type", ""))["metadata"]["name"] or "")
    write = write_of(info, name)
    return write, "" if write.name == ANY_NAME else f"{request.path.rstrip('/')}/{name}"


async def _would_change(application: Application, request: Request, info: RequestInfo, before: Object | None) -> bool:
    if info.verb in ("create", "deletecollection"):
        return before is None
    if info.verb == "delete":
        return before is not None and not is_deleting(before)
    headers = {**request.headers, "accept": JSON, "accept-encoding": ""}
    response = await application(replace(request, query=Query(f"dryRun=All&{request.query.text}"), headers=headers))
    return response.status < 300 and bool(difference(before or {}, orjson.loads(response.body or b"{}")))
