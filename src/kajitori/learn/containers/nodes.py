"""Decides which pods have containers, and runs a kubelet for each healthy node with such pods."""

import asyncio
import logging
from collections import deque
from collections.abc import Callable, Iterator, MutableMapping, Sequence
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from kajitori.api.errors import BadRequest, ServiceUnavailable
from kajitori.api.kinds.core import CONFIG_MAP, NAMESPACE, NODE, PERSISTENT_VOLUME, POD
from kajitori.api.meta import Object, annotations_of, labels_of, name_of, namespace_of, uid_of
from kajitori.api.objects.components import WHOLE_NODE, is_component_pod, no_container_message, stopped_on
from kajitori.api.objects.machines import SIMULATED
from kajitori.api.objects.pods import containers_of, is_terminal, node_name
from kajitori.api.resource import Resource
from kajitori.client.cache import Cache
from kajitori.client.events import EventRecorder
from kajitori.client.interface import Client, WatchEventType
from kajitori.kit.cache import BoundedCache
from kajitori.kit.clock import Clock
from kajitori.kit.http_messages import Failure
from kajitori.kit.translations import Message
from kajitori.kubelet.pods.state import reported_containers
from kajitori.kubelet.server.log_runs import log_record
from kajitori.learn.containers.container import Container
from kajitori.learn.containers.docker.host import Host
from kajitori.learn.containers.engines import Engines
from kajitori.learn.containers.gaps import GAPS, wanted_nodes
from kajitori.learn.containers.image_store import ImageStore, Place, full_name
from kajitori.learn.containers.images import Registry
from kajitori.learn.containers.kubelet import PlaygroundKubelet
from kajitori.learn.containers.network import Fabric, PodNetwork, TerminalNetwork
from kajitori.learn.containers.notices import Notices
from kajitori.learn.containers.runtime import PlaygroundRuntime, Shared
from kajitori.learn.containers.volumes import Disks
from kajitori.learn.course.classroom import LABEL as LESSON
from kajitori.learn.course.classroom import PLACEHOLDERS
from kajitori.learn.shell.call import Machine
from kajitori.learn.shell.engine import Engine
from kajitori.learn.shell.filesystem import Mount
from kajitori.learn.shell.other_clusters import NODE_NAME, needs_port_mapping, node_names
from kajitori.learn.shell.streams import Write
from kajitori.learn.traffic import application
from kajitori.sim import behaviour
from kajitori.sim.node import failure_of

_DECISIONS_MAX = 4096
_NOT_SAVED = Message("; logs are not saved when the page is loaded again")
_SCRIPTS = (behaviour.RUNS_FOR, application.RESPONSE, application.DEPENDENCY)
logger = logging.getLogger(__name__)
_SCRIPT_WRITES_MAX = 200
"""The oldest are dropped."""


class ContainerNodes:
    """The `Containers` of terminals, and the `Neighbour` of `sim`. `saved` is for `Disks`."""

    def __init__(
        self,
        fabric: Fabric,
        client: Client,
        cache: Cache,
        clock: Clock,
        engine: Engine,
        engines: Engines,
        images: Registry,
        saved: MutableMapping[str, str],
    ) -> None:
        self._objects, self._client, self._cache = fabric.objects, client, cache
        self.on_note: Write = lambda text: None
        self._events = EventRecorder(client, clock, "playground")
        self.notices = Notices(self._events, lambda text: self.on_note(text))
        store, disks = ImageStore(images, saved, self._retry_pulls), Disks(clock, self.notices, saved)
        self._shared = Shared(clock, engine, engines, images, store, fabric, disks, self.notices)
        self._host = Host(self._shared)
        self.programs = self._host.programs
        self.context_alias = ""
        self.terminals: list[Machine] = []
        self.script_writes: deque[Object] = deque(maxlen=_SCRIPT_WRITES_MAX)
        fabric.on_unmapped_port = self._explain_node_port
        self.shared_folders = disks.shared_folders
        self.hosts_file = Mount(fabric.hosts_file, "file")
        self._scripted: BoundedCache[str, bool] = BoundedCache(_DECISIONS_MAX)
        self._needed: set[str] = set()
        self._runtimes: dict[str, PlaygroundRuntime] = {}
        self._kubelets: dict[str, tuple[PlaygroundKubelet, asyncio.Task[None]]] = {}
        self._changed = asyncio.Event()

    def is_scripted(self, pod: Object) -> bool:
        """Whether `sim` reports the pod from rules, without containers. The first decision stays, unless an image
        is changed to a lesson's placeholder."""
        if is_component_pod(pod):
            return False
        known = self._scripted.get(uid_of(pod))
        if known is None or (not known and pod["metadata"].get("generation", 1) > 1 and self._has_placeholder(pod)):
            known = self._scripted[uid_of(pod)] = self._has_placeholder(pod) or self._decide(pod)
            if known and not pod["status"].get("startTime") and not self.missing_images(pod):
                self.notices.report(pod, "scripted", self._placeholder(pod))
        if not known and node_name(pod) not in self._needed:
            self._needed.add(node_name(pod))
            self._changed.set()
        return known

    def _declared_placeholders(self, pod: Object) -> set[str] | None:
        """The full names that the pod's lesson declares; None without a lesson or a declaration."""
        namespace = self._objects.cached(NAMESPACE, namespace_of(pod))
        names = annotations_of(namespace).get(PLACEHOLDERS) if namespace else None
        return None if names is None else set(map(full_name, names.split()))

    def _unavailable_images(self, pod: Object) -> Iterator[str]:
        store = self._shared.images
        names = (each["image"] for each in containers_of(pod["spec"]))
        return (name for name in names if not (store.pullable(name) or store.content(Place.NODES, name)))

    def _has_placeholder(self, pod: Object) -> bool:
        if not (declared := self._declared_placeholders(pod)):
            return False
        return any(full_name(name) in declared for name in self._unavailable_images(pod))

    def missing_images(self, pod: Object) -> tuple[str, ...]:
        if (declared := self._declared_placeholders(pod)) is None:
            return ()
        return tuple(name for name in self._unavailable_images(pod) if full_name(name) not in declared)

    def _unknown_images(self, pod: Object) -> list[str]:
        return [each["image"] for each in containers_of(pod["spec"]) if not self._shared.images.knows(each["image"])]

    def _placeholder(self, pod: Object) -> str:
        return str((self._unknown_images(pod) or [pod["spec"]["containers"][0]["image"]])[0])

    def _decide(self, pod: Object) -> bool:
        if earlier := next((each["containerID"] for each in reported_containers(pod) if each.get("containerID")), ""):
            return bool(earlier.startswith(application.SCRIPTED_IMAGE))
        namespace = self._objects.cached(NAMESPACE, namespace_of(pod))
        # A lesson that does not declare its placeholders takes every unknown image for one.
        is_unknown = self._declared_placeholders(pod) is None and bool(self._unknown_images(pod))
        awaits_build = any(each.get("imagePullPolicy") == "Never" for each in pod["spec"]["containers"])
        is_example = is_unknown and not awaits_build and namespace and LESSON in labels_of(namespace)
        if annotations_of(pod).keys() & _SCRIPTS or is_example:
            return True
        rules = behaviour.read_rules(self._objects.cached(CONFIG_MAP, behaviour.NAME, behaviour.NAMESPACE))
        is_tool = any(each.get(field) for each in pod["spec"]["containers"] for field in ("command", "args", "stdin"))
        return any(rule.fits(pod) and (rule.labels or rule.image or is_unknown or not is_tool) for rule in rules)

    def assign_address(self, pod: Object) -> str:
        return self._shared.fabric.assign_address(pod)

    def _retry_pulls(self) -> None:
        for kubelet, _ in self._kubelets.values():
            kubelet.retry_pulls()

    def _explain_node_port(self, port: int) -> None:
        if needs_port_mapping(self.context_alias):
            self.notices.show_once("nodePort", self.context_alias, str(port))

    @property
    def _node_aliases(self) -> Sequence[str]:
        return node_names(self.context_alias) if self.context_alias else ()

    def node_named(self, name: str) -> str:
        is_alias = name in self._node_aliases and not self._objects.cached(NODE, name)
        return f"simulated-{self._node_aliases.index(name) + 1}" if is_alias else name

    def _report_gaps(self, resource: Resource, kind: WatchEventType, obj: Object, _old: Object | None) -> None:
        for gap in GAPS[resource](obj) if kind is not WatchEventType.DELETED else ():
            self.notices.report(obj, "gap", gap)

    def _check_new_pod(self, kind: WatchEventType, pod: Object, _old: Object | None) -> None:
        if kind is not WatchEventType.ADDED or pod["status"].get("startTime"):
            return
        for name in wanted_nodes(pod):
            if (name in self._node_aliases or NODE_NAME.fullmatch(name)) and not self._objects.cached(NODE, name):
                self.notices.report(pod, "node", name)
        for each in pod["spec"]["containers"]:
            if (image := Registry().find(each["image"])) and image.server.responses:
                self.explain(namespace_of(pod), "imitation", each["image"])

    async def run(self) -> None:
        def volume_changed(kind: WatchEventType, volume: Object, _old: Object | None) -> None:
            if kind is WatchEventType.DELETED:
                self._shared.disks.delete(uid_of(volume))

        self._cache.informer(NODE).subscribe(lambda *_: self._changed.set())
        self._cache.informer(PERSISTENT_VOLUME).subscribe(volume_changed)
        self._cache.informer(POD).subscribe(self._check_new_pod)
        for resource in GAPS:
            self._cache.informer(resource).subscribe(partial(self._report_gaps, resource))
        with TemporaryDirectory() as root:
            try:
                while await self._changed.wait():
                    self._changed.clear()
                    for name in sorted(self._needed):
                        await self._reconcile(name, Path(root, name))
            finally:
                for name in list(self._runtimes):
                    await self._stop(name, is_gone=True)
                await self._host.close()
                await self._events.close()

    async def _reconcile(self, name: str, root: Path) -> None:
        node = self._objects.cached(NODE, name)
        if node is None or failure_of(node):
            await self._stop(name, is_gone=node is None or WHOLE_NODE in stopped_on(node))
        elif name not in self._kubelets and SIMULATED in labels_of(node) and _is_complete(node):
            runtime = self._runtimes.setdefault(name, PlaygroundRuntime(node, self._shared))
            kubelet = PlaygroundKubelet(node, root, self._client, self._cache, runtime, self._shared, self.is_scripted)
            self._kubelets[name] = kubelet, asyncio.create_task(kubelet.run())
            self._kubelets[name][1].add_done_callback(_log_failure)

    async def _stop(self, name: str, *, is_gone: bool) -> None:
        """The containers of a node that has only failed keep running. Those of a stopped one are gone."""
        if name in self._kubelets:
            _, task = self._kubelets.pop(name)
            task.cancel()
            await asyncio.wait([task])
        if is_gone and (runtime := self._runtimes.pop(name, None)):
            for sandbox_id in list(runtime.boxes):
                await runtime.remove_sandbox(sandbox_id)

    def find(self, pod: Object, name: str, *, previous: bool = False) -> Container:
        """Raises StatusError."""
        if is_component_pod(pod):
            raise BadRequest(no_container_message(pod))
        if not (node := node_name(pod)):
            raise BadRequest(f"pod {name_of(pod)} does not have a host assigned")
        if self.is_scripted(pod):
            raise BadRequest(self.notices.text("scripted", self._placeholder(pod)))
        if (found := self._objects.cached(NODE, node)) is None or failure_of(found):
            raise ServiceUnavailable(f"error dialing backend: node {node} is unreachable")
        if (worker := self._kubelets[node][0].workers.get(uid_of(pod)) if node in self._kubelets else None) is None:
            raise BadRequest(f'container "{name}" in pod "{name_of(pod)}" is waiting to start: ContainerCreating')
        try:
            return self._runtimes[node].running[log_record(worker, name, previous=previous).id]
        except Failure as error:
            is_lost = is_terminal(pod) and not worker.state.sandboxes
            raise BadRequest(error.message + self.notices.translate(_NOT_SAVED) * is_lost) from None
        except KeyError:
            raise BadRequest(self.notices.translate(Message(t'container "{name}" is gone') + _NOT_SAVED)) from None

    async def stop_docker_containers(self) -> None:
        await self._host.close()

    def has_stale_status(self, pod: Object) -> bool:
        node = self._objects.cached(NODE, node_name(pod))
        if node is None or failure_of(node) or not application.has_containers(pod) or self.is_scripted(pod):
            return False
        runtime = self._runtimes.get(node_name(pod))
        return runtime is None or any(map(runtime.has_lost, pod["status"]["containerStatuses"]))

    def network_log(self, pod: Object) -> Object | None:
        """The response to `pods/log/network`; None unless a running node has the pod's sandbox."""
        node = self._objects.cached(NODE, node_name(pod))
        runtime = self._runtimes.get(node_name(pod)) if node and not failure_of(node) else None
        for box in runtime.boxes.values() if runtime else ():
            if box.record.uid == uid_of(pod) and box.record.ready:
                listening = self._shared.fabric.listeners_at(box.address)
                return box.failures.report() | ({} if listening is None else {"listening": listening})
        return None

    def running_on(self, node: str) -> Iterator[Container]:
        runtime = self._runtimes.get(node)
        return (each for each in (runtime.running.values() if runtime else ()) if each.is_running)

    def terminal_network(self, namespace: Callable[[], str]) -> TerminalNetwork:
        return TerminalNetwork(self._shared.fabric, namespace, lambda host: self.explain(namespace(), "inside", host))

    def explain(self, namespace: str, kind: str, *values: str) -> None:
        if not ((own := self._objects.cached(NAMESPACE, namespace)) and LESSON in labels_of(own)):
            self.notices.show_once(kind, *values)

    def pod_network(self, pod: Object) -> PodNetwork | None:
        return None if self.is_scripted(pod) else PodNetwork(self._shared.fabric, pod, pod["status"].get("podIP", ""))


def _is_complete(node: Object) -> bool:
    status = node["status"]
    has_resources = all({"cpu", "memory"} <= (status.get(field) or {}).keys() for field in ("capacity", "allocatable"))
    return has_resources and bool(status.get("addresses"))


def _log_failure(task: asyncio.Task[None]) -> None:
    if not task.cancelled():
        logger.error("a kubelet has ended", exc_info=task.exception())
