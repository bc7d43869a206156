"""POST /checkpoint/<namespace>/<pod>/<container>: an archive of a running container, for forensics.

Many runtimes cannot do it: containerd learned it in version 2, and needs criu. Their rejection is passed on.
"""

import json
import re
from http import HTTPStatus
from pathlib import Path

from kajitori.api.meta import name_of, namespace_of
from kajitori.api.times import timestamp
from kajitori.kit.clock import Clock
from kajitori.kit.http_messages import Failure, Request, Response
from kajitori.kubelet.pods.state import container_named
from kajitori.kubelet.runtime.interface import ContainerState, RuntimeFailure
from kajitori.kubelet.server.lookup import Lookup
from kajitori.kubelet.server.node_view import NodeView

_NUMBER = re.compile(r"[+-]?[0-9]{1,18}")


class Checkpoints:
    def __init__(self, node: NodeView, lookup: Lookup, clock: Clock) -> None:
        self._node = node
        self._lookup = lookup
        self._clock = clock

    async def respond(self, request: Request, rest: list[str]) -> Response:
        if len(rest) != 3:
            raise Failure(HTTPStatus.NOT_FOUND, "404: Page Not Found")
        if request.method != "POST":
            raise Failure(HTTPStatus.METHOD_NOT_ALLOWED, "405: Method Not Allowed")
        namespace, name, container = rest
        state = (await self._lookup.worker(namespace, name)).state
        if container_named(state.spec, container) is None:
            raise Failure(HTTPStatus.NOT_FOUND, f"container {container} does not exist")
        limit = (request.query.get("timeout") or ["0"])[-1]
        if not _NUMBER.fullmatch(limit):
            raise Failure(HTTPStatus.NOT_FOUND, "cannot parse value of timeout parameter")
        record = state.latest(container)
        try:
            if record is None or record.state is not ContainerState.RUNNING:
                raise RuntimeFailure(f"container {container} not found")
            if int(limit) < 0:
                raise RuntimeFailure("CheckpointContainer requires the timeout value to be > 0")
            archive = self._archive(f"{name_of(state.pod)}_{namespace_of(state.pod)}-{container}")
            await self._node.runtime.checkpoint(record.id, archive, int(limit))
        except RuntimeFailure as error:
            message = f"checkpointing of {namespace}/{name}/{container} failed ({error})"
            raise Failure(HTTPStatus.INTERNAL_SERVER_ERROR, message) from None
        return Response(json.dumps({"items": [str(archive)]}).encode(), "application/json")

    def _archive(self, subject: str) -> Path:
        folder = self._node.config.root_dir / "checkpoints"
        folder.mkdir(mode=0o700, exist_ok=True)
        return folder / f"checkpoint-{subject}-{timestamp(self._clock.now())}.tar"
