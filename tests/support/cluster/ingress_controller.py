"""Starts and stops an Ingress controller with a real Envoy."""

import asyncio

from kajitori.client.cache import Cache
from kajitori.kit.clock import SystemClock
from kajitori.network.ingress.controller import IngressConfig, IngressController
from tests.support.cluster.fixed_api import FixedApi
from tools.harness.cluster import LIMIT_S


def start_controller(
    config: IngressConfig, api: FixedApi, clock: SystemClock
) -> tuple[IngressController, list[asyncio.Task[None]]]:
    cache = Cache(api, clock)  # type: ignore[arg-type]
    controller = IngressController(config, api, cache, clock)  # type: ignore[arg-type]
    return controller, [asyncio.create_task(part.run()) for part in (cache, controller)]


async def until_ready(controller: IngressController, tasks: list[asyncio.Task[None]]) -> None:
    """Wait until the controller is ready, or has failed."""
    waiting = asyncio.create_task(controller.ready.wait())
    await asyncio.wait([waiting, *tasks], timeout=LIMIT_S, return_when=asyncio.FIRST_COMPLETED)
    waiting.cancel()
    for task in tasks:
        if task.done():
            task.result()
    assert controller.ready.is_set(), f"not ready; Envoy says: {controller.envoy.log_tail()}"


async def cancel(tasks: list[asyncio.Task[None]]) -> None:
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
