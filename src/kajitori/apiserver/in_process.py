"""A complete API server in this process, with certificates, RBAC and every admission plugin."""

import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kajitori.api.registry import Registry
from kajitori.apiserver import wiring
from kajitori.apiserver.authn import pki_files
from kajitori.apiserver.server import ApiServer, ApiServerConfig
from kajitori.kit.clock import Clock
from kajitori.storage.interface import Storage
from kajitori.storage.memory import MemoryStorage


@dataclass(frozen=True, slots=True)
class Secured:
    """A running server; `guard` is the security around it."""

    server: ApiServer
    keys: pki_files.Pki
    guard: wiring.Security


@asynccontextmanager
async def secured_server(
    folder: Path,
    clock: Clock,
    storage: Storage | None = None,
    rng: random.Random | None = None,
    config: ApiServerConfig | None = None,
    registry: Registry | None = None,
    **settings: Any,
) -> AsyncIterator[Secured]:
    """Run the server and close its storage afterwards.

    Its keys are in `folder`; `rng` generates uids and names; `settings` are those of `wiring.SecurityConfig`.
    """
    registry = registry or Registry()
    storage = storage or MemoryStorage()
    server = ApiServer(storage, registry, clock, config, rng)
    await server.start()
    keys = pki_files.ensure(folder, ["127.0.0.1"], clock.now())
    guard = wiring.build(wiring.SecurityConfig(keys, "10.89.0.1", **settings), server.objects, registry, clock)
    server.install(guard.extension)
    await guard.start()
    try:
        yield Secured(server, keys, guard)
    finally:
        await guard.stop()
        await server.stop()
        await storage.close()
