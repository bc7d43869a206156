"""Runs the two directions of a connection until one of them ends."""

import asyncio
from collections.abc import Coroutine
from typing import Any


async def until_either_ends(*sides: Coroutine[Any, Any, object]) -> None:
    """Cancels the other sides and waits for them. Exceptions are dropped."""
    tasks = [asyncio.create_task(side) for side in sides]
    try:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
