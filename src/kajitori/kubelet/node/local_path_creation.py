"""Creates the local-path volumes that do not wait for their first pod: clones, snapshots, and those with an
enforced size or several nodes (contract: `kajitori.api.local_path`)."""

import asyncio
from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import asynccontextmanager, suppress
from pathlib import Path

from kajitori.api import local_path
from kajitori.api.core import PERSISTENT_VOLUME
from kajitori.api.meta import Object, annotations_of, is_deleting, name_of, namespace_of
from kajitori.api.pod_claims import claims_of
from kajitori.api.quantity import value
from kajitori.client.events import WARNING, EventRecorder
from kajitori.client.interface import Client
from kajitori.kit.mounts import remove_tree
from kajitori.kit.tar import copy_tree
from kajitori.kubelet.command import run
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.pods.worker import PodWorker
from kajitori.kubelet.volumes.disk_image import create_image, locked, mount_image, unmount_image
from kajitori.kubelet.volumes.local_directory import create_directory, draft_of
from kajitori.kubelet.volumes.tree_copy import CopySpace, frozen, unchanged

COPIES_MAX = 4
"""Clones and snapshots that a node copies at a time; further ones wait."""


class LocalPathCreation:
    def __init__(
        self, client: Client, events: EventRecorder, config: KubeletConfig, workers: Mapping[str, PodWorker]
    ) -> None:
        self._client = client
        self._events = events
        self._config = config
        self._workers = workers
        self._space = CopySpace()
        self._copies = asyncio.Semaphore(COPIES_MAX)

    def concerns(self, volume: Object) -> bool:
        is_due = local_path.awaits_creation(volume, self._config.node_name) and not is_deleting(volume)
        return is_due and local_path.is_created_in_advance(volume)

    async def look(self, volume: Object) -> None:
        try:
            await create_directory(self._client, volume, lambda draft: self._fill(volume, draft))
        except OSError as error:
            with suppress(OSError):
                await asyncio.to_thread(remove_tree, draft_of(volume))
            await self._report(volume, error)
            raise
        for worker in self._users(volume):
            worker.objects_changed()

    async def _report(self, volume: Object, error: OSError) -> None:
        if local_path.is_snapshot(volume):
            failure = {local_path.FAILURE_ANNOTATION: str(error)}
            await self._client.patch(PERSISTENT_VOLUME, name_of(volume), {"metadata": {"annotations": failure}})
            return
        message = f"cannot create volume {name_of(volume)}: {error}"
        reference = volume["spec"].get("claimRef") or {}
        claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": reference}
        self._events.event(claim if reference else volume, WARNING, "ProvisioningFailed", message)
        for worker in self._users(volume):
            worker.tell(WARNING, "FailedMount", message)

    def _users(self, volume: Object) -> Iterator[PodWorker]:
        reference = volume["spec"].get("claimRef") or {}
        for worker in self._workers.values():
            pod = worker.state.pod
            if namespace_of(pod) == reference.get("namespace") and reference.get("name") in _claim_names(pod):
                yield worker

    async def _fill(self, volume: Object, draft: Path) -> None:
        notes, is_sized = annotations_of(volume), local_path.is_sized(volume)
        if is_sized:
            await create_image(draft, value(volume["spec"]["capacity"]["storage"]))
        async with self._opened(draft, name_of(volume), is_sized=is_sized) as target:
            _open_to_all(target)
            if source := notes.get(local_path.SOURCE_ANNOTATION):
                is_source_sized = local_path.SIZED_SOURCE_ANNOTATION in notes
                opened = self._opened(Path(source), f"{name_of(volume)}.source", is_sized=is_source_sized)
                async with (
                    self._copies,
                    opened as origin,
                    self._space.reserved(origin, draft),
                    _steady(volume, Path(source), origin),
                ):
                    await copy_tree(origin, target)
        await run("sync", "--file-system", str(draft))

    @asynccontextmanager
    async def _opened(self, directory: Path, name: str, *, is_sized: bool) -> AsyncIterator[Path]:
        """The directory with a volume's files. An image is mounted for the time, where a purge would find it."""
        if not is_sized:
            yield directory
            return
        target = self._config.root_dir / "local-path" / name
        await unmount_image(target)
        await mount_image(directory, target)
        try:
            yield target
        finally:
            await unmount_image(target)
            await asyncio.to_thread(target.rmdir)


@asynccontextmanager
async def _steady(volume: Object, directory: Path, files: Path) -> AsyncIterator[None]:
    """Makes a copy of `files` show one point in time, if the new volume requires that. `directory` is the source's."""
    if annotations_of(volume).get(local_path.SNAPSHOT_ANNOTATION) != local_path.CONSISTENT:
        yield
    elif files == directory:
        async with unchanged(files):
            yield
    else:
        async with locked(directory), frozen(files):
            yield


def _claim_names(pod: Object) -> set[str]:
    return {name for _, name in claims_of(pod)}


def _open_to_all(directory: Path) -> None:
    """Also removes `lost+found`: databases refuse to initialise a directory that is not empty."""
    directory.chmod(0o777)
    with suppress(FileNotFoundError):
        (directory / "lost+found").rmdir()
