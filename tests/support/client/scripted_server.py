"""An HTTP server on loopback whose responses a test scripts."""

import asyncio
from collections.abc import Awaitable, Callable

import orjson

Handler = Callable[["Request", asyncio.StreamWriter], Awaitable[None]]


class Request:
    def __init__(self, line: str, headers: dict[str, str], body: bytes, connection: int) -> None:
        self.method, self.target, _ = line.split(" ")
        self.headers = headers
        self.body = body
        self.connection = connection


class Server:
    """Responds with the bytes that `handler` writes; records every request and the connection it came on."""

    def __init__(self, handler: Handler) -> None:
        self.handler = handler
        self.requests: list[Request] = []
        self.connections = 0
        self.writers: list[asyncio.StreamWriter] = []

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.connections += 1
        number = self.connections
        self.writers.append(writer)
        try:
            while head := await reader.readuntil(b"\r\n\r\n"):
                line, *rest = head.decode().strip().split("\r\n")
                headers: dict[str, str] = {}
                for name, value in (part.split(": ", 1) for part in rest):
                    headers[name.lower()] = "\n".join(filter(None, (headers.get(name.lower()), value)))
                body = await reader.readexactly(int(headers.get("content-length", 0)))
                request = Request(line, headers, body, number)
                self.requests.append(request)
                await self.handler(request, writer)
                await writer.drain()
        except asyncio.IncompleteReadError, ConnectionError:
            pass
        finally:
            writer.close()


def respond(document: object, status: str = "200 OK") -> bytes:
    body = orjson.dumps(document)
    return f"HTTP/1.1 {status}\r\nContent-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body


def replying(*responses: bytes) -> Handler:
    left = list(responses)

    async def handle(request: Request, writer: asyncio.StreamWriter) -> None:
        writer.write(left.pop(0) if len(left) > 1 else left[0])

    return handle
