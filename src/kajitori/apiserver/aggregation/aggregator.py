"""Keeps automatic APIServices, checks those behind a Service, and serves their requests and documents.

While every APIService is local, no timer runs and Services and endpoints are not watched.
"""

import asyncio
import contextlib
import logging
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path

from kajitori.api.errors import AlreadyExists, Conflict, NotFound, StatusError
from kajitori.api.kinds import core, discovery
from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION
from kajitori.api.kinds.apiregistration import API_SERVICE
from kajitori.api.meta import (
    Object,
    condition_is,
    condition_of,
    labels_of,
    name_of,
    namespace_of,
    set_condition,
    uid_of,
)
from kajitori.api.registry import Registry
from kajitori.api.times import timestamp
from kajitori.api.well_known import LABEL_SERVICE_NAME
from kajitori.apiserver.aggregation.availability import LOCAL, missing_parts
from kajitori.apiserver.aggregation.priorities import ALWAYS, ON_START, Priority, default_priority, name_of_version
from kajitori.apiserver.aggregation.proxying import Proxy
from kajitori.apiserver.aggregation.registration import Action, Step, built_in, of_definitions, plan, retired
from kajitori.apiserver.aggregation.remote import GroupVersion, Remote
from kajitori.apiserver.requests.group_index import GroupIndex
from kajitori.apiserver.requests.interfaces import Objects
from kajitori.apiserver.requests.types import Handler
from kajitori.apiserver.streams.service_addresses import ServiceAddresses
from kajitori.apiserver.streams.service_endpoints import ServiceEndpoints
from kajitori.client.idle_connections import IdleConnections
from kajitori.kit.clock import Clock
from kajitori.kit.exposition import Family, Sample
from kajitori.kit.series import Counter
from kajitori.storage.interface import StorageError

log = logging.getLogger(__name__)

_RETRY_S = 1.0
_IDLE_MAX = 64
"""Idle connections to other servers that are kept for the next request."""


class Aggregation:
    """`handlers` changes with the APIServices; pass it on as `Extension.group_handlers`."""

    def __init__(
        self,
        objects: Objects,
        registry: Registry,
        clock: Clock,
        endpoints: ServiceEndpoints,
        front_proxy: tuple[Path, Path],
    ) -> None:
        """`front_proxy` is the certificate and the key with which this server identifies itself to aggregated API
        servers."""
        self._objects = objects
        self._clock = clock
        self._addresses = ServiceAddresses(
            objects, endpoints, lambda tls: tls.load_cert_chain(*front_proxy), front_proxy
        )
        self._idle = IdleConnections(clock, _IDLE_MAX)
        self._own = list(dict.fromkeys((resource.group, resource.version) for resource in registry))
        self._services: dict[str, Object] = {}
        self.changes = 0
        """Grows with every change of an APIService."""
        self._remotes: dict[str, Remote] = {}
        self._lost = Counter(
            "aggregator_unavailable_apiservice_total", "APIServices that became unavailable.", "name reason"
        )
        self._work = asyncio.Event()
        self._changed_groups: set[str] | None = None
        """None stands for all groups, also in a process that registers nothing."""
        self._tasks: set[asyncio.Task[None]] = set()
        self._running = False
        self.handlers: dict[GroupVersion, Handler] = {}
        self._stop_looking: list[Callable[[], None]] = []
        self._crds_by_group = GroupIndex(objects, CUSTOM_RESOURCE_DEFINITION)
        self._services_by_group = GroupIndex(objects, API_SERVICE)
        self._unsubscribe = [
            self._crds_by_group.stop,
            self._services_by_group.stop,
            objects.subscribe(API_SERVICE, self._service_changed),
            objects.subscribe(CUSTOM_RESOURCE_DEFINITION, lambda _, crd: self._queue_group(crd)),
        ]

    def stop(self) -> None:
        for unsubscribe in (*self._unsubscribe, *self._stop_looking):
            unsubscribe()
        for task in self._tasks:
            task.cancel()
        self._idle.close()

    # Sources for discovery and OpenAPI

    def versions(self) -> Mapping[GroupVersion, Object]:
        """APIVersionDiscovery documents of the versions that are served elsewhere."""
        return {remote.group_version: remote.documents.discovery for remote in self._remotes.values()}

    def priority(self, group: str, version: str) -> Priority:
        service = self._services.get(name_of_version(group, version))
        if service is None:
            return default_priority(group, version)
        return service["spec"]["groupPriorityMinimum"], service["spec"]["versionPriority"]

    def openapi(self) -> list[tuple[str, Object]]:
        """ETag and document of every other server that has one, in a stable order."""
        found = ((name, self._remotes[name].documents) for name in sorted(self._remotes))
        return [(f"{name} {d.openapi_tag}", d.openapi) for name, d in found if d.openapi is not None]

    def openapi_v3(self) -> dict[str, Object]:
        return {
            "/".join(("apis", *remote.group_version)): remote.documents.openapi_v3
            for remote in self._remotes.values()
            if remote.documents.openapi_v3 is not None
        }

    # Metrics

    @property
    def families(self) -> tuple[Family, ...]:
        help = "1 while an APIService is not available."
        return Family("aggregator_unavailable_apiservice", "gauge", help, self._unavailable), self._lost.family

    def _unavailable(self) -> Iterator[Sample]:
        for name, service in self._services.items():
            yield {"name": name}, 0 if condition_is(service, "Available") else 1

    # The work

    def follow_remotes(self) -> None:
        """Checks the other servers and fetches their documents from now on, without registering APIServices."""
        self._running = True
        for remote in self._remotes.values():
            self._begin(remote)

    async def run(self) -> None:
        self.follow_remotes()
        started = False
        while True:
            try:
                if not started:
                    await self._do([*plan(built_in(self._own), self._services, ON_START), *retired(self._services)])
                    started = True
                await self._sync_changed_groups()
            except (StatusError, StorageError) as error:
                log.warning("APIServices: %s; retrying", error)
                self._changed_groups = None
                await self._clock.sleep(_RETRY_S)
                continue
            await self._work.wait()
            self._work.clear()

    def _queue_group(self, obj: Object) -> None:
        if self._changed_groups is not None:
            self._changed_groups.add(obj["spec"].get("group", ""))
        self._work.set()

    async def _sync_changed_groups(self) -> None:
        groups, self._changed_groups = self._changed_groups, set()
        if groups is None:
            groups = self._crds_by_group.groups() | self._services_by_group.groups()
        definitions = [each for group in sorted(groups) for each in self._crds_by_group.of(group)]
        services = {name_of(each): each for group in sorted(groups) for each in self._services_by_group.of(group)}
        await self._do(plan(of_definitions(definitions), services, ALWAYS))
        await self._mark_local_available(services)

    async def _do(self, steps: Iterable[Step]) -> None:
        await asyncio.gather(*(self._step(step) for step in steps))

    async def _step(self, step: Step) -> None:
        service = step.service
        name = name_of(service)
        with contextlib.suppress(AlreadyExists, Conflict, NotFound):
            if step.action is Action.CREATE:
                conditions: list[Object] = []
                set_condition(conditions, LOCAL, self._now())
                await self._objects.create(API_SERVICE, {**service, "status": {"conditions": conditions}})
            elif step.action is Action.DELETE:
                await self._objects.delete(API_SERVICE, name, uid=uid_of(service))
            else:
                await self._objects.update(API_SERVICE, name, "", lambda found: {**found, "spec": service["spec"]})

    async def _mark_local_available(self, names: Iterable[str]) -> None:
        for name in names:
            service = self._services.get(name)
            if service and service["spec"].get("service") is None and not _has_condition(service, LOCAL):
                await self._write(name, LOCAL)

    async def _write(self, name: str, condition: Object) -> None:
        """Writes nothing if the condition is there already."""

        def change(service: Object) -> Object:
            conditions = service.setdefault("status", {}).setdefault("conditions", [])
            set_condition(conditions, condition, self._now())
            return service

        with contextlib.suppress(NotFound):
            await self._objects.update(API_SERVICE, name, "", change)

    def _now(self) -> str:
        return timestamp(self._clock.now())

    # Changes of APIServices and of what they refer to

    def _service_changed(self, event: str, service: Object) -> None:
        name = name_of(service)
        self.changes += 1
        before = self._remotes.get(name)
        if event == "DELETED":
            self._services.pop(name, None)
            self._lost.remove(name=name)
            self._end(name)
        else:
            self._note_loss(name, service)
            self._services[name] = service
            if service["spec"].get("service") is None:
                self._end(name)
            elif before is None:
                self._add(name, service)
            elif before.spec != service["spec"]:
                before.spec = service["spec"]
                before.poke()
        self._queue_group(service)

    def _note_loss(self, name: str, service: Object) -> None:
        known = self._services.get(name)
        if known is not None and condition_is(known, "Available") and not condition_is(service, "Available"):
            self._lost.add(name, str((condition_of(service, "Available") or {}).get("reason") or ""))

    def _add(self, name: str, service: Object) -> None:
        spec = service["spec"]
        proxy = Proxy(name, self._objects, self._addresses, self._idle)
        remote = self._remotes[name] = Remote(name, spec, proxy, self._clock, self._missing, self._report)
        self.handlers[remote.group_version] = proxy
        if not self._stop_looking:
            self._stop_looking = [
                self._objects.subscribe(core.SERVICE, self._way_changed(name_of)),
                self._objects.subscribe(discovery.ENDPOINT_SLICE, self._way_changed(_service_of_slice)),
            ]
        if self._running:
            self._begin(remote)

    def _begin(self, remote: Remote) -> None:
        remote.task = asyncio.create_task(remote.run(), name=f"APIService {remote.name}")
        self._tasks.add(remote.task)
        remote.task.add_done_callback(self._tasks.discard)

    def _end(self, name: str) -> None:
        remote = self._remotes.pop(name, None)
        if remote is None:
            return
        self.handlers.pop(remote.group_version, None)
        if remote.task is not None:
            remote.task.cancel()
        if not self._remotes:
            for unsubscribe in self._stop_looking:
                unsubscribe()
            self._stop_looking = []

    def _way_changed(self, service_of: Callable[[Object], str]) -> Callable[[str, Object], None]:
        def changed(event: str, obj: Object) -> None:
            place = (namespace_of(obj), service_of(obj))
            for remote in self._remotes.values():
                reference = remote.spec["service"]
                if (reference["namespace"], reference["name"]) == place:
                    remote.poke()

        return changed

    # Callbacks of `Remote`

    async def _report(self, name: str, condition: Object) -> None:
        service = self._services.get(name)
        if service is None or not _has_condition(service, condition):
            await self._write(name, condition)

    def _missing(self, reference: Object) -> Object | None:
        namespace, name = reference["namespace"], reference["name"]
        slices = self._objects.cached_list(discovery.ENDPOINT_SLICE, namespace)
        ours = [each for each in slices if _service_of_slice(each) == name]
        return missing_parts(reference, self._objects.cached(core.SERVICE, name, namespace), ours)


def _has_condition(service: Object, condition: Object) -> bool:
    found = condition_of(service, "Available") or {}
    return all(found.get(key) == value for key, value in condition.items())


def _service_of_slice(endpoint_slice: Object) -> str:
    return str(labels_of(endpoint_slice).get(LABEL_SERVICE_NAME) or "")
