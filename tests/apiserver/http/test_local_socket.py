"""The API server's Unix socket: only its owner reaches it, and it answers as the port does."""

import asyncio
import stat

import uvloop

from kajitori.apiserver.http.listener import HttpServer
from kajitori.apiserver.requests.response import Response
from kajitori.kit.clock import SystemClock


async def _site(request):
    assert request.connection is not None
    return Response(200, request.connection.peer.encode(), "text/plain")


def test_the_owner_is_answered_as_a_client_of_this_machine(tmp_path):
    async def main():
        server, path = HttpServer(_site, SystemClock()), tmp_path / "api.sock"
        path.write_text("of an earlier process")
        await server.start_locally(path)
        reader, writer = await asyncio.open_unix_connection(path)
        writer.write(b"GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
        answer = await reader.read()
        writer.close()
        await server.drain(1)
        return path.stat().st_mode, answer

    mode, answer = uvloop.run(main())
    assert stat.S_IMODE(mode) == 0o600
    assert answer.endswith(b"\r\n\r\n127.0.0.1")
