"""Reads the body of a response within a limit, and decompresses it."""

import zlib
from collections.abc import Mapping

from kajitori.client.connection import Connection


async def read_body(connection: Connection, headers: Mapping[str, str], bytes_max: int) -> bytes:
    """The whole, uncompressed body. Raises Disconnected, and ValueError if it is too long or damaged."""
    too_long = ValueError(f"the response is longer than {bytes_max} bytes")
    body = bytearray()
    async for piece in connection.pieces():
        body += piece
        if len(body) > bytes_max:
            raise too_long
    if headers.get("content-encoding") != "gzip":
        return bytes(body)
    # The 16 selects the gzip format. The output is limited too, because a small body can expand enormously.
    unpacker = zlib.decompressobj(zlib.MAX_WBITS | 16)
    try:
        whole = unpacker.decompress(body, bytes_max)
    except zlib.error as error:
        raise ValueError(f"cannot decompress the response: {error}") from None
    if unpacker.unconsumed_tail:
        raise too_long
    return whole
