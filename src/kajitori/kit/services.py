"""Runs services in parallel until they are stopped, or until one of them fails."""

import asyncio
from collections.abc import Coroutine
from typing import Any


async def run_until(stopping: asyncio.Event, *services: Coroutine[Any, Any, None]) -> None:
    """Run the services until the event is set. If one raises, the others are cancelled and the error is raised."""
    tasks: list[asyncio.Future[Any]] = [asyncio.ensure_future(service) for service in services]
    stop: asyncio.Future[Any] = asyncio.ensure_future(stopping.wait())
    try:
        done, _ = await asyncio.wait([stop, *tasks], return_when=asyncio.FIRST_COMPLETED)
        for task in done - {stop}:
            task.result()
    finally:
        for task in (stop, *tasks):
            task.cancel()
        await asyncio.gather(stop, *tasks, return_exceptions=True)
