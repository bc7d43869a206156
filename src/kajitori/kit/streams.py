"""Copies between asyncio streams, and runs the two directions of a connection until one of them ends."""

import asyncio
from collections.abc import Coroutine
from contextlib import suppress
from typing import Any

from kajitori.kit.services import run_until

PIECE_BYTES = 64 << 10
FLUSH_MAX_S = 4 * 3600.0
"""How long a closed TLS connection waits for a slow client to read the rest of a log or of a command's output. This is
upstream's limit for an idle stream; by default, the event loop drops the rest after 30 s."""
Ends = tuple[asyncio.StreamReader, asyncio.StreamWriter]


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, *, half_close: bool = False) -> None:
    """Holds one piece at a time, so a slow receiver slows down the sender. `half_close` passes the end of the stream
    on, which TLS cannot do. Raises OSError."""
    while piece := await reader.read(PIECE_BYTES):
        writer.write(piece)
        await writer.drain()
    if half_close and not writer.is_closing():
        writer.write_eof()


async def copy_both_ways(left: Ends, right: Ends) -> None:
    """Returns when one side ends or fails. The caller closes both."""
    await until_either_ends(copy(left[0], right[1]), copy(right[0], left[1]))


async def until_disconnected(reader: asyncio.StreamReader, respond: Coroutine[Any, Any, None]) -> None:
    """Run `respond`, and cancel it when the client closes the connection. Raises what it raises."""

    async def discard_input() -> None:
        with suppress(OSError):
            while await reader.read(PIECE_BYTES):
                pass

    await run_until(asyncio.Event(), respond, discard_input())


async def until_either_ends(*sides: Coroutine[Any, Any, object]) -> None:
    """Cancels the other sides and waits for them. Exceptions are dropped."""
    tasks = [asyncio.create_task(side) for side in sides]
    try:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
