"""GET /loadedImages?name=NAME: the archive of an image that was loaded into this node, for the cluster's other nodes.

Images from a registry are not given: each node gets them there, with the credentials of the pod that wants them.
"""

import asyncio
from contextlib import aclosing
from http import HTTPStatus
from pathlib import Path

from kajitori.kit.clock import Clock, within
from kajitori.kit.http_messages import ChunkedBody, Failure, Request
from kajitori.kubelet.images.loaded import LIMIT_S, CtrFailed, exported, find_loaded

PATH = "loadedImages"
AT_ONCE = 2
"""More requests are rejected; the others' nodes ask again later."""


class LoadedImages:
    def __init__(self, socket: Path, clock: Clock) -> None:
        self._socket = socket
        self._clock = clock
        self._given = 0

    async def respond(self, request: Request, writer: asyncio.StreamWriter) -> None:
        """Raises Failure before the first byte. An archive that breaks off has no last chunk."""
        if request.method != "GET":
            raise Failure(HTTPStatus.METHOD_NOT_ALLOWED, "405: Method Not Allowed")
        name = (request.query.get("name") or [""])[0]
        if self._given >= AT_ONCE:
            raise Failure(
                HTTPStatus.SERVICE_UNAVAILABLE,
                f"{AT_ONCE} images are already being copied from this node: try again later",
            )
        self._given += 1
        try:
            if (found := await find_loaded(self._socket, name)) is None:
                raise Failure(HTTPStatus.NOT_FOUND, f"no image {name!r} was loaded here")
            await within(self._clock, LIMIT_S, self._give(found, writer))
        except CtrFailed as error:
            raise Failure(HTTPStatus.INTERNAL_SERVER_ERROR, str(error)) from None
        except TimeoutError:
            raise ConnectionError(f"the transfer of {name} did not finish within {LIMIT_S:g} s") from None
        finally:
            self._given -= 1

    async def _give(self, name: str, writer: asyncio.StreamWriter) -> None:
        body = ChunkedBody(writer)
        try:
            async with aclosing(exported(self._socket, name)) as pieces:
                await body.begin("application/x-tar")
                async for piece in pieces:
                    await body.send(piece)
        except CtrFailed as error:
            raise ConnectionError(str(error)) from error  # the head is sent; only a broken body shows the error
        await body.end()
