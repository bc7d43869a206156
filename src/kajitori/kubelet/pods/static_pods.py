"""Static pods, which a node runs without the API server, from files in a directory ("Create static Pods" in the
documentation).

They need no API server: kubeadm starts the API server itself as one. The content of a file is hashed into the pod's
uid, so that a restarted agent finds its pod again, and a changed file makes another pod, which waits for the old one to
end. The API gets a mirror of each pod, for everybody to see; a mirror that is deleted is made again, and nothing else
happens.
"""

import asyncio
import contextlib
import logging
import os
from collections.abc import Awaitable, Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from kajitori.api.errors import AlreadyExists, NotFound
from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object, ObjectKey, annotations_of, is_deleting, key_of, name_of, uid_of
from kajitori.api.objects.pods import SOURCE, is_static
from kajitori.api.well_known import ANNOTATION_MIRROR_POD
from kajitori.client.interface import Client, Disconnected, WatchEventType
from kajitori.kit.clock import Clock, within
from kajitori.kit.duty import Duty, Problems
from kajitori.kit.inotify import DirectoryWatch
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node_files import STATIC_PODS
from kajitori.kubelet.plugins.paths import node_files
from kajitori.kubelet.pods.manifest_url import PAGE_SOURCE, ManifestUrl
from kajitori.kubelet.pods.static_manifest import FILE_BYTES_MAX, FILE_SOURCE, BadManifest, static_pod
from kajitori.kubelet.pods.worker import PodWorker

logger = logging.getLogger(__name__)

CHECK_INTERVAL_S, NODE_CHECK_INTERVAL_S, GATHER_S = 20.0, 2.0, 1.0


@dataclass(slots=True)
class _Manifest:
    """A file's content when it was read last."""

    time_and_size: tuple[int, int] = (0, 0)
    pod: Object | None = None


ListFiles = Callable[[], list[Path]]


def manifest_files(config: KubeletConfig) -> ListFiles | None:
    """Return a function that lists the static pod manifests, or None if the node has no directory for them.

    They are in the node's own directory, and in those places that the user has configured.
    """
    configured, own = _configured_files(config), config.manifests_dir
    if own is None:
        return configured

    def list_files() -> list[Path]:
        files = configured() if configured else []
        # The shell shows a mounted manifest on an empty file of the same name.
        mounted = node_files(config)
        return [
            *files,
            *(each for each in sorted(own.glob("*")) if not (mounted and mounted.mounted(STATIC_PODS / each.name))),
        ]

    return list_files


def _configured_files(config: KubeletConfig) -> ListFiles | None:
    """These are in `staticPodPath`, or else among the files that are mounted into the default manifest directory."""
    if (path := config.static_pod_path) is not None:
        return lambda: sorted(path.iterdir()) if path.is_dir() else [path]
    if (files := node_files(config)) is not None and files.has_mounts(STATIC_PODS):
        return lambda: files.mounted_entries(STATIC_PODS)
    return None


class StaticPods:
    """Runs the static pods from manifest files and a URL, and keeps their mirror pods in the API."""

    def __init__(
        self,
        list_files: ListFiles | None,
        manifest_url: ManifestUrl | None,
        node_name: str,
        client: Client,
        clock: Clock,
        workers: Mapping[str, PodWorker],
        start: Callable[[Object], PodWorker],
        node: Callable[[], Object | None],
        end_earlier_versions: Callable[[Collection[Object]], Awaitable[None]],
        watched_dir: Path | None = None,
        problems: Problems | None = None,
    ) -> None:
        """Set up the sync, which `run` starts.

        `workers` has the workers of all pods by uid, and `start` starts a new one. `end_earlier_versions` stops what is
        left of older pods with the same names as the given ones. Without files and a URL, only leftover mirror pods are
        removed. A change in `watched_dir` is noticed at once.
        """
        self._syncing = Duty("static pods", logger, clock, problems)
        self._reading = Duty("static pod manifest", logger, clock, problems)
        self._fetching = Duty("static pods of", logger, clock, problems)
        self._mirroring = Duty("mirror pod", logger, clock, problems)
        self._watched_dir = watched_dir
        self._list_files = list_files
        self._manifest_url = manifest_url
        self._node_name = node_name
        self._client = client
        self._clock = clock
        self._workers = workers
        self._start = start
        self._node = node
        self._end_earlier_versions = end_earlier_versions
        self._read: dict[Path, _Manifest] = {}
        self._started_uids: set[str] = set()
        self._mirrors: dict[ObjectKey, Object] = {}
        self._wanted: dict[str, Object] = {}
        """The pods that the manifest files and the manifest URL describe, by uid."""
        self.files_read = asyncio.Event()
        """Set when the pods of the files have their workers."""
        self._has_started_url_pods = manifest_url is None
        """Whether the pods of the manifest URL have their workers. Without a URL, there are none to wait for."""
        self._has_read_files = False
        self._pods_changed = asyncio.Event()
        self._mirrors_changed = asyncio.Event()

    async def run(self) -> None:
        """Runs until cancelled. The files wait neither for the manifest URL nor for the API server."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._keep_pods(), name="static pods")
            group.create_task(self._keep_mirrors(), name="mirror pods")
            if self._watched_dir is not None:
                group.create_task(self._watch_files(self._watched_dir), name="static pod files")
            if self._manifest_url is not None:
                group.create_task(self._follow_url(self._manifest_url), name="static pod URL")

    async def _keep_pods(self) -> None:
        while True:
            self._pods_changed.clear()
            with self._syncing.attempt() as attempt:
                await self._sync()
            self.files_read.set()  # also after a failure, because the node's other pods wait for this
            is_polled = self._list_files is not None or attempt.has_failed
            await self._wait(self._pods_changed, CHECK_INTERVAL_S if is_polled else None)

    async def _watch_files(self, directory: Path) -> None:
        """Without a free inotify instance, only the periodic check remains."""
        with contextlib.suppress(OSError):
            directory.mkdir(mode=0o755, exist_ok=True)  # noqa: ASYNC240 - once, at the start
            with DirectoryWatch(directory) as watch:
                while True:
                    self._pods_changed.set()
                    await watch.wait()

    async def _follow_url(self, manifest_url: ManifestUrl) -> None:
        while True:
            with self._fetching.attempt(manifest_url.shown_url):
                await manifest_url.refresh()
            self._pods_changed.set()
            await self._clock.sleep(CHECK_INTERVAL_S)

    async def _keep_mirrors(self) -> None:
        await self.files_read.wait()
        while True:
            self._mirrors_changed.clear()
            await self._mirror()
            # A mirror belongs to the Node, which may not be registered yet.
            again_s = CHECK_INTERVAL_S if self._node() else NODE_CHECK_INTERVAL_S
            has_static_pods = self._wanted or self._mirrors  # without any, there is nothing to check periodically
            await self._wait(self._mirrors_changed, again_s if has_static_pods else None)

    async def _wait(self, changed: asyncio.Event, limit_s: float | None) -> None:
        """Wait until `changed` is set, or for `limit_s` at most (None: without limit), and then pause briefly."""
        with contextlib.suppress(TimeoutError):
            if limit_s is None:
                await changed.wait()
            else:
                await within(self._clock, limit_s, changed.wait())
        # Several changes often come together, and a change that is undone at once must not make a loop spin.
        await self._clock.sleep(GATHER_S)

    def changed(self) -> None:
        """Call this when a pod of this node has ended."""
        self._pods_changed.set()

    def is_awaited(self, source: str) -> bool:
        """Whether the static pods of this source have not been started yet, so that theirs are no orphans."""
        if source == PAGE_SOURCE:
            return not self._has_started_url_pods
        return source == FILE_SOURCE and not self._has_read_files

    def mirrored(self, kind: WatchEventType, mirror: Object) -> None:
        """Record a watch event of a mirror pod, and pass the mirror to the worker of its static pod."""
        key = key_of(mirror)
        if kind is WatchEventType.DELETED:
            self._mirrors.pop(key, None)
        else:
            self._mirrors[key] = mirror
            self._pass_to_worker(mirror)
        self._mirrors_changed.set()

    def _pass_to_worker(self, mirror: Object) -> None:
        # Any user can write the annotation, and must not get the status of another pod by naming its uid.
        worker = self._workers.get(annotations_of(mirror)[ANNOTATION_MIRROR_POD])
        if worker is not None and is_static(worker.state.pod) and key_of(worker.state.pod) == key_of(mirror):
            worker.mirrored(mirror)

    async def _sync(self) -> None:
        """Start the pods that the manifest files and the manifest URL describe, and end the other static pods."""
        # Checked together with `wanted`: the URL may be read during the await below, and its pods would then count as
        # started although `wanted` lacks them.
        is_url_read = self._manifest_url is None or self._manifest_url.was_read
        wanted = {uid_of(pod): pod for pod in (*self._of_files(), *self._of_url())}
        self._has_read_files = True
        for uid in self._started_uids - wanted.keys():
            if worker := self._workers.get(uid):
                worker.remove()
        if wanted.keys() - self._workers.keys():
            await self._end_earlier_versions(wanted.values())
        # A new version waits for the end of the old one, which may hold its ports and files.
        taken = {key_of(worker.state.pod) for worker in self._workers.values()}
        for uid, pod in wanted.items():
            if uid not in self._workers and key_of(pod) not in taken:
                taken.add(key_of(pod))
                self._start(pod)
                # After a restart, the API may list the mirror first, and no further event of it will come.
                if mirror := self._mirrors.get(key_of(pod)):
                    self._pass_to_worker(mirror)
        # Remember the static pods that have a worker: the wanted ones, and removed ones that are still ending.
        # `_workers` alone would not do, because it also has the pods from the API server.
        self._started_uids = (self._started_uids | wanted.keys()) & self._workers.keys()
        self._wanted, self._has_started_url_pods = wanted, is_url_read
        self._mirrors_changed.set()

    def _of_url(self) -> Iterable[Object]:
        return self._manifest_url.pods if self._manifest_url is not None else ()

    def _of_files(self) -> Iterator[Object]:
        """Yield the pods of the manifest files. A file is parsed again only if its time or size has changed."""
        if self._list_files is None:
            return
        files = [file for file in self._list_files() if file.is_file() and not file.name.startswith(".")]
        self._read = {file: known for file, known in self._read.items() if file in files}
        self._reading.retain(set(map(str, files)))
        for file in files:
            manifest = self._read.setdefault(file, _Manifest())
            with contextlib.suppress(FileNotFoundError):  # the next sync ends its pod
                self._refresh(manifest, file, file.stat())
            if manifest.pod is not None:
                yield manifest.pod

    def _refresh(self, manifest: _Manifest, file: Path, status: os.stat_result) -> None:
        if manifest.time_and_size == (status.st_mtime_ns, status.st_size):
            return
        manifest.time_and_size = status.st_mtime_ns, status.st_size
        # A file that is being written, or has a mistake in it, must not end a running pod.
        with self._reading.attempt(str(file), is_final=True):
            if status.st_size > FILE_BYTES_MAX:
                raise BadManifest(f"larger than {FILE_BYTES_MAX} bytes")
            manifest.pod = static_pod(file.read_bytes(), file, self._node_name)

    async def _mirror(self) -> None:
        wanted = {key_of(pod): pod for pod in self._wanted.values()}
        items = {f"{key.namespace}/{key.name}": key for key in (*self._mirrors, *wanted)}
        self._mirroring.retain(items)
        for item, key in items.items():
            # An outage of the API server is no problem of this node.
            with self._mirroring.attempt(item), contextlib.suppress(Disconnected):
                await self._sync_mirror(key, wanted.get(key))

    async def _sync_mirror(self, key: ObjectKey, pod: Object | None) -> None:
        """Delete a mirror that does not match its static pod, or create a missing one."""
        if (mirror := self._mirrors.get(key)) is not None:
            # The source has not been read yet, and may still describe this mirror's pod.
            if pod is None and self.is_awaited(annotations_of(mirror).get(SOURCE, "")):
                return
            if pod is None or is_deleting(mirror) or annotations_of(mirror)[ANNOTATION_MIRROR_POD] != uid_of(pod):
                try:
                    await self._client.delete(POD, key.name, key.namespace, grace_period_s=0, uid=uid_of(mirror))
                except NotFound:
                    self._mirrors.pop(key, None)

        node = self._node()
        if pod is not None and node is not None and key not in self._mirrors and uid_of(pod) in self._workers:
            with contextlib.suppress(AlreadyExists):
                await self._client.create(POD, mirror_of(pod, node))


def mirror_of(pod: Object, node: Object) -> Object:
    """Build the mirror pod that shows a static pod in the API. The Node owns it; an annotation has the pod's uid."""
    owner = {"apiVersion": "v1", "kind": "Node", "name": name_of(node), "uid": uid_of(node), "controller": True}
    metadata = {key: value for key, value in pod["metadata"].items() if key != "uid"}
    metadata["annotations"] = {**metadata["annotations"], ANNOTATION_MIRROR_POD: uid_of(pod)}
    metadata["ownerReferences"] = [owner]
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod["spec"]}
