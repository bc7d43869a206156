"""Request heads that every server must reject with 400."""

import asyncio

_START = b"GET /healthz HTTP/1.1\r\nHost: a\r\n"
_UPGRADE = b"Connection: Upgrade\r\nUpgrade: SPDY/3.1\r\n"
MALFORMED_HEADS = {
    "bare LF in a value": _START + b"A: b\nC: d\r\n\r\n",
    "bare CR in a value": _START + b"A: b\rC: d\r\n\r\n",
    "only bare LFs": b"GET /healthz HTTP/1.1\nHost: a\n\n",
    "NUL in a value": _START + b"A: b\0\r\n\r\n",
    "space before the colon": _START + b"A : b\r\n\r\n",
    "no colon": _START + b"A\r\n\r\n",
    "no name": _START + b": b\r\n\r\n",
    "two lengths": _START + b"Content-Length: 0\r\nContent-Length: 1\r\n\r\n",
    "signed length": _START + b"Content-Length: +1\r\n\r\n",
    "length and chunked": _START + b"Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n",
    "chunked and length": _START + b"Transfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n",
    "upgrade, length and chunked": _START + _UPGRADE + b"Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n",
    "unknown encoding": _START + b"Transfer-Encoding: other\r\n\r\n",
    "long line": _START + b"A: " + b"b" * 65_600 + b"\r\n\r\n",
    "many lines": _START + b"A: bcdefghijklmno\r\n" * 3_460 + b"\r\n",
    "not HTTP": b"nonsense\r\n\r\n",
    "HTTP/2": b"GET /healthz HTTP/2.0\r\n\r\n",
    "no version": b"GET /healthz\r\n\r\n",
    "malformed target": b"GET //[ HTTP/1.1\r\n\r\n",
}


async def status_for(port, head):
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    try:
        writer.write(head)
        return int((await reader.readline()).split()[1])
    finally:
        writer.close()
