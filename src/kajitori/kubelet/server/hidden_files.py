"""Serves `/hiddenFiles/<namespace>/<pod>/<container>`, for `pods/NAME/log/hidden`."""

import asyncio
from http import HTTPStatus

import orjson

from kajitori.api.objects.hidden_files import NAMES_MAX
from kajitori.kit.clock import Clock, within
from kajitori.kit.http_messages import Failure, Request, Response
from kajitori.kit.shielding import shielded
from kajitori.kubelet.pods.worker import PodWorker
from kajitori.kubelet.runtime.interface import ContainerRecord
from kajitori.kubelet.server.lookup import Lookup
from kajitori.kubelet.server.node_view import NodeView
from kajitori.kubelet.volumes.hidden_files import Hidden, find_hidden
from kajitori.kubelet.volumes.image import ImageMountFailed

_WAIT_MAX_S = 10.0


class HiddenFiles:
    """Mounts one image at a time, read-only, for as long as its search takes."""

    def __init__(self, node: NodeView, lookup: Lookup, clock: Clock) -> None:
        self._node = node
        self._lookup = lookup
        self._clock = clock
        self._search: asyncio.Task[Hidden] | None = None

    async def respond(self, request: Request, rest: list[str]) -> Response:
        """Raises Failure."""
        names = request.query.get("name") or []
        if len(rest) != 3 or not 0 < len(names) <= NAMES_MAX or any("\0" in name for name in names):
            raise Failure(HTTPStatus.BAD_REQUEST, f"give a container, and 1 to {NAMES_MAX} names")
        worker = await self._lookup.worker(rest[0], rest[1])
        record = worker.state.latest(rest[2])
        if record is None:
            raise Failure(HTTPStatus.BAD_REQUEST, f"container {rest[2]} has not been created")

        try:
            hidden = await within(self._clock, _WAIT_MAX_S, self._search_in_turn(worker, record, names))
        except (ImageMountFailed, OSError) as error:
            raise Failure(HTTPStatus.SERVICE_UNAVAILABLE, f"cannot read the image: {error!r}") from None
        return Response(orjson.dumps({"items": hidden.paths, "complete": hidden.is_complete}), "application/json")

    async def _search_in_turn(self, worker: PodWorker, record: ContainerRecord, names: list[str]) -> Hidden:
        while self._search is not None and not self._search.done():
            await asyncio.wait([self._search])
        self._search = asyncio.create_task(self._mount_and_search(worker, record, names))
        # A request that is given up must still unmount the image.
        return await shielded(self._search)

    async def _mount_and_search(self, worker: PodWorker, record: ContainerRecord, names: list[str]) -> Hidden:
        # Its tag may name a newer image by now.
        image = await self._node.runtime.image(record.image_ref)
        if image is None:
            raise ImageMountFailed("the node no longer has it")
        mounter, view = worker.image_mounter, self._node.config.root_dir / "image-view"
        if view.exists():  # an earlier agent has died during a search
            await mounter.unmount(view)
        try:
            await mounter.mount(image.id, view)
            return await asyncio.to_thread(find_hidden, view, record.mounts, names)
        finally:
            await mounter.unmount(view)
