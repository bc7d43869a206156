"""Keeps a mirror pod for each of Kajitori's components on a node. The pods only report: nothing is run from them."""

import asyncio
import logging
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple

from kajitori import __version__
from kajitori.api.errors import NotFound, StatusError
from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object, ObjectKey, annotations_of, condition_of, is_deleting, key_of, name_of, uid_of
from kajitori.api.objects.components import (
    NAMESPACE,
    PROCESS,
    STALLED,
    STOPPED_MESSAGE,
    component_labels,
    is_component_pod,
)
from kajitori.api.objects.machines import internal_ips
from kajitori.api.objects.pods import SOURCE
from kajitori.api.times import timestamp
from kajitori.api.well_known import ANNOTATION_MIRROR_POD
from kajitori.client.informer import Informer
from kajitori.client.interface import Client, Disconnected, WatchEventType
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock, within
from kajitori.kubelet.pods.static_manifest import HASH
from kajitori.kubelet.pods.static_pods import mirror_of
from kajitori.kubelet.runtime.log_lines import LogEntry

logger = logging.getLogger(__name__)

PAUSE_S = 0.25
"""The pause after each sync. It lets the cache see the writes, and prevents a busy loop if someone undoes them."""
RETRY = Backoff(initial_s=1.0, max_s=60.0)


class Run(NamedTuple):
    """The latest run of a component. `started_s` is in seconds since the epoch."""

    started_s: float = 0.0
    restarts: int = 0
    is_running: bool = False
    is_ready: bool = False
    is_stopped: bool = False
    """Whether a user has stopped it."""
    stall: str = ""
    """Why its process does not respond now."""
    last_stall: str = ""
    """The stall for which its process was last killed."""
    killed_s: float = 0.0
    pids: tuple[int, ...] = ()
    """Its processes, unless it shares them with other components."""


class LogQuery(NamedTuple):
    tail_lines: int | None = None
    follow: bool = False
    before_s: float | None = None


@dataclass(frozen=True, slots=True)
class MirroredComponent:
    name: str
    process: str
    observe: Callable[[], Run]
    read_log: Callable[[LogQuery], AsyncGenerator[list[LogEntry]]]
    metrics_port: int = 0
    """The port at which Prometheus is asked to scrape the node; 0 for none."""

    def log_query(self, tail_lines: int | None, *, follow: bool, previous: bool) -> LogQuery:
        """Return the query for `kubectl logs`. Raises ValueError for `previous` if the component has never restarted.

        A component has one log for all its runs. `previous` selects the part before the latest start.
        """
        if not previous:
            return LogQuery(tail_lines, follow)
        run = self.observe()
        if not run.restarts:
            raise ValueError(f'previous terminated container "{self.name}" not found')
        return LogQuery(tail_lines, before_s=run.started_s)


def _image(component: MirroredComponent) -> str:
    """Return a placeholder image name. Its domain is reserved (RFC 2606), so no registry can serve it."""
    return f"kajitori.invalid/process/{component.name}:{__version__}"


def mirror_pod(component: MirroredComponent, node: Object) -> Object:
    """Build the mirror pod that represents a component on this node."""
    # Another image or port, or a new Node object changes the hash, so that the mirror pod is replaced.
    port = str(component.metrics_port or "")
    digest = sha256(f"{_image(component)} {uid_of(node)}{port}".encode()).hexdigest()[:32]
    scraping = {"prometheus.io/scrape": "true", "prometheus.io/port": port} if port else {}
    metadata = {
        "name": f"{component.name}-{name_of(node)}",
        "namespace": NAMESPACE,
        "uid": digest,
        "labels": component_labels(component.name),
        "annotations": {HASH: digest, SOURCE: "kajitori", PROCESS: component.process, **scraping},
    }
    # Without explicit zeros, the scheduler's scores would assume a default request.
    resources = {"requests": {"cpu": "0", "memory": "0"}}
    spec = {
        "nodeName": name_of(node),
        "hostNetwork": True,
        "priorityClassName": "system-node-critical",
        "terminationGracePeriodSeconds": 0,
        "tolerations": [{"operator": "Exists"}],
        "containers": [{"name": component.name, "image": _image(component), "resources": resources}],
    }
    return mirror_of({"metadata": metadata, "spec": spec}, node)


def _container_state(run: Run) -> Object:
    if run.is_running:
        return {"running": {"startedAt": timestamp(run.started_s)}}
    if run.is_stopped:
        return {"waiting": {"reason": "Stopped", "message": STOPPED_MESSAGE}}
    return {"waiting": {"reason": "NotRunning", "message": "the component is waiting to start: see its log"}}


def _last_state(run: Run) -> Object:
    if not run.last_stall:
        return {}
    ended = {"exitCode": 137, "reason": STALLED, "message": run.last_stall, "finishedAt": timestamp(run.killed_s)}
    return {"terminated": ended}


def mirror_status(component: MirroredComponent, pod: Object, node: Object, now_s: float) -> Object:
    """Return the status of a component's mirror pod. Unchanged conditions keep their transition times."""
    run = component.observe()
    is_ready = run.is_ready and not run.stall

    def condition(kind: str, holds: bool) -> Object:
        old = condition_of(pod, kind) or {}
        since = old.get("lastTransitionTime") if old.get("status") == str(holds) else None
        why = {"reason": STALLED, "message": run.stall} if run.stall and not holds else {}
        kept = {name: value for name, value in old.items() if name not in ("reason", "message")}
        return kept | why | {"type": kind, "status": str(holds), "lastTransitionTime": since or timestamp(now_s)}

    conditions = {"Initialized": True, "Ready": is_ready, "ContainersReady": is_ready, "PodScheduled": True}
    container = {
        "name": component.name,
        "image": _image(component),
        "imageID": "",
        "state": _container_state(run),
        "lastState": _last_state(run),
        "ready": is_ready,
        "started": run.is_running,
        "restartCount": run.restarts,
    }
    status = {
        "phase": "Running",
        "startTime": pod["metadata"]["creationTimestamp"],
        "conditions": [condition(kind, holds) for kind, holds in conditions.items()],
        "containerStatuses": [container],
    }
    if ips := _pod_ips(node):
        status |= {"hostIP": ips[0]["ip"], "hostIPs": ips, "podIP": ips[0]["ip"], "podIPs": ips}
    return status


def _pod_ips(node: Object) -> list[Object]:
    return [{"ip": address} for address in internal_ips(node)]


class ComponentPods:
    """Creates the mirror pods of a node's components, and keeps their status up to date.

    The informers `pods` and `nodes` must include this node and its pods. `pods_dir` is that of the node's kubelet.
    """

    def __init__(
        self,
        node_name: str,
        components: Sequence[MirroredComponent],
        client: Client,
        pods: Informer,
        nodes: Informer,
        clock: Clock,
        pods_dir: Path | None = None,
    ) -> None:
        self._node = ObjectKey("", node_name)
        self.components = {ObjectKey(NAMESPACE, f"{each.name}-{node_name}"): each for each in components}
        self._client = client
        self._pods = pods
        self._nodes = nodes
        self._clock = clock
        self._pods_dir = pods_dir
        self._changed = asyncio.Event()
        self.attempted = asyncio.Event()
        """Set after the first attempt to create the pods, which admission may reject."""

    def changed(self) -> None:
        """Call this when a component's `observe` may return something new."""
        self._changed.set()

    def owns(self, pod: Object) -> bool:
        return key_of(pod) in self.components and is_component_pod(pod)

    def mirrored(self) -> list[tuple[Object, MirroredComponent]]:
        """Return the mirror pods that exist, each with its component."""
        pods = ((self._pods.get(key), component) for key, component in self.components.items())
        return [(pod, component) for pod, component in pods if pod is not None and self.owns(pod)]

    def find(self, namespace: str, name: str) -> MirroredComponent | None:
        """Return the component that this pod mirrors; None for any other pod, even one with a component's name."""
        key = ObjectKey(namespace, name)
        pod = self._pods.get(key)
        return self.components[key] if pod is not None and self.owns(pod) else None

    async def run(self) -> None:
        """Runs until cancelled."""
        await self._pods.synced()
        subscribed = self._pods.subscribe(self._on_pod), self._nodes.subscribe(self._on_node)
        failures = 0
        try:
            while True:
                self._changed.clear()
                if (node := self._nodes.get(self._node)) is not None:
                    done = await asyncio.gather(*(self._try_sync(key, node) for key in self.components))
                    failures = 0 if all(done) else failures + 1
                    self.attempted.set()
                    await self._clock.sleep(PAUSE_S)
                # Wait for the next change. After a failure, retry when the backoff ends even without one.
                if failures:
                    with suppress(TimeoutError):
                        await within(self._clock, RETRY.delay_s(failures), self._changed.wait())
                else:
                    await self._changed.wait()
        finally:
            for unsubscribe in subscribed:
                unsubscribe()

    def _on_pod(self, _kind: WatchEventType, pod: Object, _old: Object | None) -> None:
        if key_of(pod) in self.components:
            self.changed()

    def _on_node(self, _kind: WatchEventType, node: Object, _old: Object | None) -> None:
        if key_of(node) == self._node:
            self.changed()

    async def _try_sync(self, key: ObjectKey, node: Object) -> bool:
        try:
            await self._sync(key, node)
        except (StatusError, Disconnected, OSError) as error:
            logger.info("cannot sync the mirror pod %s: %s; retrying", key, error)
            return False
        return True

    async def _sync(self, key: ObjectKey, node: Object) -> None:
        """Create a component's mirror pod, or update its status. An outdated one is deleted, and created next time."""
        component = self.components[key]
        wanted = mirror_pod(component, node)
        pod = self._pods.get(key) or await self._client.create(POD, wanted)
        # Somebody else's pod with this name is left alone.
        if not is_component_pod(pod):
            return
        digest = annotations_of(pod)[ANNOTATION_MIRROR_POD]
        is_outdated = digest != annotations_of(wanted)[HASH]
        if is_outdated and self._pods_dir and digest.isalnum():
            with suppress(OSError):
                (self._pods_dir / digest).rmdir()
        if is_outdated or is_deleting(pod):
            with suppress(NotFound):
                await self._client.delete(POD, key.name, key.namespace, grace_period_s=0, uid=uid_of(pod))
            return
        status = pod["status"] | mirror_status(component, pod, node, self._clock.now())
        if status != pod["status"]:
            await self._client.update(POD, pod | {"status": status}, subresource="status")
        if self._pods_dir:
            # As in upstream, every running pod has a directory, which agents check. This comes last, so that a full
            # disk does not hold up the status.
            (self._pods_dir / digest).mkdir(exist_ok=True)
