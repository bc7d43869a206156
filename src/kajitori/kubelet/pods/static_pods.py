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
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path

from kajitori.api.errors import AlreadyExists, NotFound, StatusError
from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object, annotations_of, is_deleting, key_of, name_of, namespace_of, uid_of
from kajitori.api.objects.pods import is_static
from kajitori.api.well_known import ANNOTATION_MIRROR_POD
from kajitori.client.interface import Client, Disconnected, WatchEventType
from kajitori.kit.clock import Clock, within
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node_files import STATIC_PODS
from kajitori.kubelet.plugins.paths import node_files
from kajitori.kubelet.pods.manifest_url import ManifestUrl
from kajitori.kubelet.pods.static_manifest import FILE_BYTES_MAX, BadManifest, static_pod
from kajitori.kubelet.pods.worker import PodWorker

logger = logging.getLogger(__name__)

LOOK_EVERY_S, NODE_LOOK_S = 20.0, 2.0

Key = tuple[str, str]
"""Namespace and name."""


ListFiles = Callable[[], list[Path]]


def manifest_files(config: KubeletConfig) -> ListFiles | None:
    """Those of `staticPodPath`, or else those that are mounted into the node's usual directory."""
    if (path := config.static_pod_path) is not None:
        return lambda: sorted(path.iterdir()) if path.is_dir() else [path]
    if (files := node_files(config)) is not None and files.has_mounts(STATIC_PODS):
        return lambda: files.mounted_entries(STATIC_PODS)
    return None


class StaticPods:
    def __init__(
        self,
        list_files: ListFiles | None,
        page: ManifestUrl | None,
        node_name: str,
        client: Client,
        clock: Clock,
        workers: Mapping[str, PodWorker],
        start: Callable[[Object], PodWorker],
        node: Callable[[], Object | None],
    ) -> None:
        """`workers` are those of all pods, by uid; `start` starts a new one. Without files and a page, this only
        removes the mirrors that an earlier agent left."""
        self._list_files = list_files
        self._page = page
        self._node_name = node_name
        self._client = client
        self._clock = clock
        self._workers = workers
        self._start = start
        self._node = node
        self._read: dict[Path, tuple[tuple[int, int], Object | None]] = {}
        """Each file's time and size, and the pod that it described last."""
        self._own: set[str] = set()
        self._mirrors: dict[Key, Object] = {}
        self._changed = asyncio.Event()

    async def run(self) -> None:
        """Runs until cancelled."""
        while True:
            self._changed.clear()
            if self._page is not None:
                await self._page.refresh()
            self.sync()
            try:
                await self._mirror()
            except (StatusError, Disconnected) as error:
                logger.info("cannot sync mirror pods: %s", error)
            if self._list_files is None and self._page is None and not self._mirrors:
                await self._changed.wait()
            else:
                # A mirror belongs to the Node, which may not be registered yet.
                wait_s = LOOK_EVERY_S if self._node() else NODE_LOOK_S
                with contextlib.suppress(TimeoutError):
                    await within(self._clock, wait_s, self._changed.wait())
            # Several changes often come together, and a change that is undone at once must not make this loop spin.
            await self._clock.sleep(1.0)

    def changed(self) -> None:
        """Call this when a pod of this node has ended, or a mirror was changed."""
        self._changed.set()

    def mirrored(self, kind: WatchEventType, mirror: Object) -> None:
        key = namespace_of(mirror), name_of(mirror)
        if kind is WatchEventType.DELETED:
            self._mirrors.pop(key, None)
        else:
            self._mirrors[key] = mirror
            # Any user can write the annotation, and must not get the status of another pod by naming its uid.
            worker = self._workers.get(annotations_of(mirror)[ANNOTATION_MIRROR_POD])
            if worker is not None and is_static(worker.state.pod) and key_of(worker.state.pod) == key_of(mirror):
                worker.mirrored(mirror)
        self.changed()

    def sync(self) -> None:
        """Start the pods that the files and the page describe, and end those that they no longer do."""
        wanted = {uid_of(pod): pod for pod in (*self._of_files(), *self._of_page())}
        for uid in self._own - wanted.keys():
            if worker := self._workers.get(uid):
                worker.remove()
        taken = {(namespace_of(w.state.pod), name_of(w.state.pod)) for w in self._workers.values()}
        for uid, pod in wanted.items():
            key = namespace_of(pod), name_of(pod)
            if uid not in self._workers and key not in taken:
                taken.add(key)
                self._start(pod)
        self._own = (self._own | wanted.keys()) & self._workers.keys()

    def _of_page(self) -> Iterable[Object]:
        return self._page.pods if self._page is not None else ()

    def _of_files(self) -> Iterator[Object]:
        if self._list_files is None:
            return
        files = [file for file in self._list_files() if file.is_file() and not file.name.startswith(".")]
        self._read = {file: known for file, known in self._read.items() if file in files}
        for file in files:
            status = file.stat()
            signature, (known, pod) = (status.st_mtime_ns, status.st_size), self._read.get(file, ((0, 0), None))
            if signature != known:
                try:
                    if status.st_size > FILE_BYTES_MAX:
                        raise BadManifest(f"larger than {FILE_BYTES_MAX} bytes")
                    pod = static_pod(file.read_bytes(), file, self._node_name)
                except (BadManifest, OSError) as error:
                    # A file that is being written, or has a mistake in it, must not end a running pod.
                    logger.warning("static pod %s: %s", file, error)
                self._read[file] = signature, pod
            if pod is not None:
                yield pod

    async def _mirror(self) -> None:
        said = (*(pod for _, pod in self._read.values() if pod is not None), *self._of_page())
        wanted = {(namespace_of(pod), name_of(pod)): pod for pod in said}
        for key, mirror in list(self._mirrors.items()):
            pod = wanted.get(key)
            if pod is None or is_deleting(mirror) or annotations_of(mirror)[ANNOTATION_MIRROR_POD] != uid_of(pod):
                try:
                    await self._client.delete(POD, key[1], key[0], grace_period_s=0, uid=uid_of(mirror))
                except NotFound:
                    self._mirrors.pop(key, None)
        node = self._node()
        for key, pod in wanted.items():
            if key not in self._mirrors and node is not None and uid_of(pod) in self._workers:
                try:
                    await self._client.create(POD, mirror_of(pod, node))
                except AlreadyExists:
                    continue


def mirror_of(pod: Object, node: Object) -> Object:
    owner = {"apiVersion": "v1", "kind": "Node", "name": name_of(node), "uid": uid_of(node), "controller": True}
    metadata = {key: value for key, value in pod["metadata"].items() if key != "uid"}
    metadata["annotations"] = {**metadata["annotations"], ANNOTATION_MIRROR_POD: uid_of(pod)}
    metadata["ownerReferences"] = [owner]
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod["spec"]}
