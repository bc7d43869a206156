"""The machine's own logs, `/logs/...`: directories as pages with links, files unchanged.

Everything below `root` is shown to callers that may `get` the node's `log` subresource. A path cannot lead above
`root`, but symbolic links are followed, as by upstream's file server.
"""

import asyncio
import os
import stat
from collections.abc import AsyncIterator
from http import HTTPStatus
from pathlib import Path, PurePosixPath
from typing import BinaryIO
from urllib.parse import quote, unquote

from kajitori.kit.http_messages import Failure, Response

SYSTEM_LOGS = Path("/var/log")
CHUNK_BYTES = 64 * 1024


def located(root: Path, request_path: str) -> Path:
    """The file that a request's path, `/logs/<file>`, stands for."""
    parts: list[str] = []
    for part in PurePosixPath(unquote(request_path)).parts[2:]:
        if part == "..":
            parts = parts[:-1]
        else:
            parts.append(part)
    return root.joinpath(*parts)


def open_log(root: Path, request_path: str) -> Response | BinaryIO:
    """A page or a redirection for a directory; otherwise the opened file."""
    path = located(root, request_path)
    try:
        mode = path.stat().st_mode
        if stat.S_ISDIR(mode):
            if not request_path.endswith("/"):
                location = f"{request_path.rsplit('/', 1)[-1]}/"
                return Response(b"", status=HTTPStatus.MOVED_PERMANENTLY, headers={"Location": location})
            return Response(_listing(path).encode(), "text/html; charset=utf-8")
        if stat.S_ISREG(mode):
            return path.open("rb")
    except PermissionError:
        raise Failure(HTTPStatus.FORBIDDEN, "403 Forbidden") from None
    except OSError, ValueError:
        pass
    raise Failure(HTTPStatus.NOT_FOUND, "404 page not found")


async def chunks(file: BinaryIO) -> AsyncIterator[bytes]:
    """The current content. Text that is written meanwhile is left out, or a busy log would have no end."""
    left = os.fstat(file.fileno()).st_size
    while left and (data := await asyncio.to_thread(file.read, min(left, CHUNK_BYTES))):
        left -= len(data)
        yield data


def _listing(directory: Path) -> str:
    import html

    names = sorted(entry.name + ("/" if entry.is_dir() else "") for entry in os.scandir(directory))
    links = (f'<a href="{quote(name)}">{html.escape(name)}</a>\n' for name in names)
    return f'<!doctype html>\n<meta name="viewport" content="width=device-width">\n<pre>\n{"".join(links)}</pre>\n'
