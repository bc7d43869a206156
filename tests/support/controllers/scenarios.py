"""Runs a scenario of `tests/controllers/faults/scenarios.yaml` in virtual time, with one fault."""

import asyncio
import random
import re
from contextlib import aclosing, asynccontextmanager
from contextvars import ContextVar
from dataclasses import replace
from fnmatch import fnmatchcase
from functools import cache

import orjson

from kajitori.api.errors import InternalError
from kajitori.api.kinds.core import POD
from kajitori.api.kinds.snapshot_definitions import definitions
from kajitori.api.meta import is_deleting, name_of, namespace_of, uid_of
from kajitori.api.patch.merge import apply as merge_patch
from kajitori.api.registry import Registry, built_in
from kajitori.api.times import timestamp
from kajitori.apiserver.customresources.kinds import kinds_of
from kajitori.apiserver.extension import ADMIN
from kajitori.apiserver.local_client import ServerWire
from kajitori.apiserver.requests.info import request_info
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.server import ApiServerConfig
from kajitori.client.events import EventRecorder
from kajitori.client.interface import Disconnected
from kajitori.client.service_accounts import ACTING
from kajitori.client.verbs import WireClient
from kajitori.client.wire import WireResponse
from kajitori.controllers.catalogue import LOOPS
from kajitori.controllers.daemonset.placement import node_of
from kajitori.controllers.discovery import DiscoveryController
from kajitori.controllers.run import ControllerManager
from kajitori.controllers.settings import Settings
from kajitori.explore.runs.outdated import outdate_object
from kajitori.explore.verdict.checkpoints import Checkpoint, Step
from kajitori.explore.verdict.outcome import Outcome
from kajitori.explore.verdict.points import FaultType, Write, WriteLog, is_write, write_of
from kajitori.scheduler.scheduler import NAME, Scheduler
from tests.support.controllers.transcripts import Transcript
from tools.harness.fakes.cluster import ControlPlane

CONTROLLERS = {loop.__name__: loop for loops in LOOPS.values() for loop in loops}
SCHEDULER = "Scheduler"
ROUNDS, ROUND_S = 6, 5.0
"""In each step, the kubelet acts this often and at this interval."""
WRITES_MAX = 2000
BLOCKED_S = 1200.0
LAG_S = 2.0
_WRITER = ContextVar("writer", default=SCHEDULER)
_SNAPSHOT_KINDS = [kind for definition in definitions() for kind in kinds_of(definition).served]
_ALWAYS_DISCOVERED = ("Namespace", "Pod", "Event", "CustomResourceDefinition", "APIService")


class Process(ServerWire):
    """The connection of the controllers, from their start until they are killed."""

    def __init__(self, run):
        super().__init__(run.plane.server, ADMIN, "controllers")
        self.killed = asyncio.Event()
        self._run = run
        self._one_write = asyncio.Lock()
        self._rejected_until_s = 0.0
        self._delayed_until_s = {}
        self._lags_until_s = {}
        """For each watched resource."""

    @asynccontextmanager
    async def stream(self, target, accept=""):
        resource = request_info("GET", target.partition("?")[0], Query("")).resource
        self._lags_until_s.setdefault(resource, 0.0)
        async with super().stream(target, accept) as (status, pieces), aclosing(self._delay(resource, pieces)) as late:
            yield status, late

    async def _delay(self, resource, pieces):
        async for piece in pieces:
            if (left_s := self._lags_until_s[resource] - self._run.clock.now()) > 0:
                await self._run.clock.sleep(left_s)
            yield piece

    async def request(self, method, target, body, headers):
        info = request_info(method, target.partition("?")[0], Query(""))
        if Query(target.partition("?")[2]).get("resourceVersion") == "0":
            self._run.outdated_reads.append(target)
        if info.resource and ACTING.get():
            self._run.accesses.add((ACTING.get(), info))
        if info.resource == "events" and method in ("POST", "PATCH"):
            self._run.transcript.add_event(orjson.loads(body))
            return WireResponse(200, {}, body)  # not stored: they are a third of all writes
        if not is_write(info):
            return await super().request(method, target, body, headers)
        document = orjson.loads(body)
        write = write_of(info, document.get("metadata", {}).get("name", ""))
        self._run.requests.append((_WRITER.get(), write, document))
        if len(self._run.requests) > WRITES_MAX:
            await asyncio.Future()  # a loop without a pause would stop the virtual time
        async with self._one_write:
            if self.killed.is_set():
                raise asyncio.CancelledError
            if error := self._run.blocked.get(_WRITER.get()) or (self._rejects(write) and InternalError("injected")):
                return WireResponse(error.code, {}, orjson.dumps(error.status()))
            before = self._run.get_target(info)
            possible = await self._inject_read_fault(info, write, document, before)
            response = await super().request(method, target, body, headers)
            if response.status >= 300:
                return response
            if write.verb != "deletecollection":
                after = self._run.get_target(info) if info.subresource == "scale" else orjson.loads(response.body)
                self._run.transcript.add_write(write.verb, document, before, after)
            fault = self._run.log.record(write, possible)
            if fault is FaultType.KILL:
                self.killed.set()
                raise asyncio.CancelledError
        if fault is FaultType.LOSE:
            raise Disconnected("injected")
        return response

    async def _inject_read_fault(self, info, write, document, before):
        """Returns the faults that are possible at this write."""
        run = self._run
        possible = [FaultType.LAG] if info.resource in self._lags_until_s else []
        version = document.get("metadata", {}).get("resourceVersion")
        if before and version == before["metadata"]["resourceVersion"]:
            possible.append(FaultType.CONFLICT)
        if run.log.is_next(write) and run.point.fault in possible:
            if run.point.fault is FaultType.LAG:
                self._lags_until_s[info.resource] = run.clock.now() + LAG_S
            else:
                run.log.record(write)
                await outdate_object(run.plane.server, info)
                assert run.get_target(info)["metadata"]["resourceVersion"] != version
        return possible

    def _rejects(self, write):
        run = self._run
        if run.rejects_all:
            if run.clock.now() < self._delayed_until_s.setdefault(write, run.clock.now() + run.rejection_s):
                return True
            del self._delayed_until_s[write]
        if run.log.is_next(write) and run.point.fault is FaultType.REJECT:
            run.log.record(write)
            self._rejected_until_s = run.clock.now() + run.rejection_s
            return True
        return write == run.log.reached and run.clock.now() < self._rejected_until_s


class Run:
    """`rejection_s` is the time for which the retries of a rejected write are rejected too. With `rejects_all`,
    every write is rejected at first. With `loses_lead`, the controllers do not lead while a step makes its changes."""

    def __init__(self, scenario, defaults, point=None, seed=0, rejection_s=0.0, rejects_all=False, loses_lead=False):
        self._loses_lead = loses_lead
        self._term = None
        self._may_lead = asyncio.Event()
        self.rejects_all = rejects_all
        self.point = point
        self.rejection_s = rejection_s
        self.log = WriteLog(point)
        self.requests = []
        """The controller, the write and the body of each attempt."""
        self.accesses = set()
        """The service account and the RequestInfo of each request."""
        self.outdated_reads = []
        self.blocked = {}
        """The error for all writes of a controller. The scenario then ends BLOCKED_S after the first one."""
        self.bystanders = {}
        """The objects by uid, as they were after the step that declared them."""
        self._scenario = scenario
        self._defaults = defaults
        self._kinds = _served_kinds(built_in(), tuple(scenario.get("discovery", ())))
        config = ApiServerConfig(bookmark_s=1e9)
        self.plane = ControlPlane(registry=Registry(self._kinds.values()), config=config, seed=seed)
        self.clock = self.plane.virtual
        self._objects = self.plane.server.objects
        self._used = {"pods"}
        self._manager = self._process = None
        self.transcript = Transcript(self.clock)

    async def play(self, restarts_at_end=False):
        outcome = Outcome(writes=self.log.writes, possible=self.log.possible)
        async with self.plane:
            supervisor = asyncio.create_task(self._supervise())
            try:
                for step in self._scenario["steps"]:
                    await self._take_step(step)
                    self.transcript.end_step(step)
                    if any(writer in self.blocked for writer, _, _ in self.requests):
                        await self.clock.advance(BLOCKED_S)
                        break
                    self._take_checkpoint(outcome)
                    outcome.failure = outcome.failure or self._check_bystanders(outcome.states[-1])
                assert not supervisor.done(), supervisor.exception()
                self.transcript.add_metrics(self._manager.context.metrics)
                if restarts_at_end:
                    self._process.killed.set()
                    await self.clock.advance(2)
                    self._take_checkpoint(outcome)
            finally:
                supervisor.cancel()
                await asyncio.gather(supervisor, return_exceptions=True)
        outcome.reached = self.log.reached
        return outcome

    def _take_checkpoint(self, outcome):
        steps = (*outcome.steps, Step(Write("update", "scenarios", "step")))
        outcome.checkpoints.append(Checkpoint(self._list_objects(), steps))

    def get_target(self, info):
        resource = next(
            each for each in self._kinds.values() if (each.group, each.plural) == (info.group, info.resource)
        )
        return self._objects.cached(resource, info.name, info.namespace if resource.namespaced else "")

    async def _supervise(self):
        while True:
            process = self._process = Process(self)
            tasks = [asyncio.create_task(each.run()) for each in self._make_components(WireClient(process))]
            try:
                await process.killed.wait()
            finally:
                for task in tasks:
                    task.cancel()
                await asyncio.gather(*tasks, return_exceptions=True)
            await self.clock.sleep(1)

    def _make_components(self, client):
        names = self._scenario["controllers"]
        loops = [_as_writer(name) for name in names if name != SCHEDULER]
        if "discovery" in self._scenario:
            loops.append(DiscoveryController)
        settings = Settings(**self._scenario.get("settings", {}))
        lead = self._lead if self._loses_lead else None
        manager = ControllerManager(client, self.clock, loops, lead=lead, rng=random.Random(0), settings=settings)
        self._manager = manager
        if SCHEDULER not in names:
            return [manager]
        return [manager, Scheduler(client, manager.cache, self.clock, EventRecorder(client, self.clock, NAME))]

    async def _lead(self, run_loops):
        while await self._may_lead.wait():
            self._term = asyncio.create_task(run_loops())
            await asyncio.gather(self._term, return_exceptions=True)

    async def _take_step(self, step):
        self._may_lead.clear()
        if self._term is not None:
            self._term.cancel()
            await self.clock.settle()
        for target, change in step.items():
            if target == "wait":
                self._may_lead.set()
                await self.clock.advance(change)
                continue
            obj = await self._apply(target.removeprefix("bystander "), change)
            if not isinstance(change, str):
                self.transcript.add_object(obj)
            await self.clock.settle()
            if target.startswith("bystander "):
                self.bystanders[uid_of(obj)] = None
        self._may_lead.set()
        for _ in range(ROUNDS):
            await self.clock.advance(ROUND_S)
            await self._act_as_kubelet(self._scenario.get("phase", "Running"))
        await self.clock.settle()

    def _find(self, target):
        """The kind, the metadata that the target names, and the oldest object that matches."""
        kind, path = target.split()
        resource = self._kinds[kind]
        self._used.add(resource.plural)
        namespace, _, name = path.rpartition("/")
        metadata = {"name": name, "namespace": namespace or "default"} if resource.namespaced else {"name": name}
        listed = self._objects.cached_list(resource, metadata.get("namespace", ""))
        found = [obj for obj in listed if fnmatchcase(name_of(obj), name) and not _has_ended(obj, name)]
        return resource, metadata, min(found, key=lambda obj: obj["metadata"]["creationTimestamp"], default=None)

    async def _apply(self, target, change):
        resource, metadata, obj = self._find(target)
        if isinstance(change, list):
            deletion, change = change
            await self._apply(target, deletion)
            obj = None
        if isinstance(change, str):
            policy = change.removeprefix("delete").strip() or "Background"
            where = (resource, name_of(obj), namespace_of(obj))
            return await self.plane.client.delete(*where, propagation=policy, grace_period_s=0)
        change = self._substitute(change)
        if obj is not None:
            return await self._patch(resource, obj, change)
        new = {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": metadata}
        return await self.plane.add(
            merge_patch(merge_patch(self._substitute(self._defaults.get(resource.kind, {})), new), change)
        )

    def _substitute(self, document):
        text = orjson.dumps(document).decode().replace("$now", timestamp(self.clock.now()))
        return orjson.loads(re.sub(r"\$(uid|name)\((.+?)\)", lambda m: self._find(m[2])[2]["metadata"][m[1]], text))

    async def _patch(self, resource, obj, change):
        return await self._objects.update(
            resource, name_of(obj), namespace_of(obj), lambda old: merge_patch(old, change)
        )

    async def _act_as_kubelet(self, phase):
        for pod in list(self._objects.cached_list(POD)):
            if pod["metadata"].get("deletionGracePeriodSeconds"):
                await self._patch(POD, pod, {"status": {"phase": "Failed"}})
                await self.plane.client.delete(POD, name_of(pod), namespace_of(pod), grace_period_s=0)
            elif pod["status"]["phase"] == "Pending" != phase and not is_deleting(pod):
                ready = {"type": "Ready", "status": "True", "lastTransitionTime": timestamp(self.clock.now())}
                status = {"phase": phase, "conditions": [ready]}
                await self._patch(POD, pod, {"spec": {"nodeName": node_of(pod) or "n1"}, "status": status})

    def _list_objects(self):
        used = self._used | {write.resource.partition("/")[0] for write in self.log.writes}
        return [obj for kind in self._kinds.values() if kind.plural in used for obj in self._objects.cached_list(kind)]

    def _check_bystanders(self, objects):
        present = {uid_of(obj): obj for obj in objects if not is_deleting(obj)}
        for uid, before in self.bystanders.items():
            if uid not in present or before not in (None, present[uid]):
                return f"a bystander was changed or deleted: {before} is now {present.get(uid)}"
            self.bystanders[uid] = present[uid]
        return ""


def _has_ended(obj, pattern):
    return "*" in pattern and obj["kind"] == "Pod" and obj["status"]["phase"] in ("Succeeded", "Failed")


@cache
def _as_writer(name):
    class Writer(CONTROLLERS[name]):
        async def run(self):
            _WRITER.set(name)
            await super().run()

    return Writer


def _served_kinds(resources, discovered):
    """With discovery, each served kind costs an informer."""
    kinds = {}
    for resource in (*resources, *_SNAPSHOT_KINDS):
        if not discovered or resource.kind in (*discovered, *_ALWAYS_DISCOVERED):
            kinds.setdefault(resource.kind, resource)
    for kind, resource in kinds.items():
        if resource.group == "certificates.k8s.io":  # so that scenarios need no keys
            kinds[kind] = replace(resource, validate=None, validate_update=None, revalidate=None)
    return kinds
