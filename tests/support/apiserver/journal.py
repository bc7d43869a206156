"""API servers with a journal, and short forms of writes and queries."""

from contextlib import asynccontextmanager

from kajitori.api.kinds import core
from kajitori.api.registry import Registry
from kajitori.apiserver.journal.config import JournalConfig
from kajitori.apiserver.local_client import LocalClient
from kajitori.apiserver.requests.interfaces import User
from kajitori.apiserver.server import ApiServer, ApiServerConfig
from kajitori.kit.clock import VirtualClock
from kajitori.storage.memory import MemoryStorage


@asynccontextmanager
async def journaled(config=None, storage=None, clock=None, cipher=None):
    """A server that allows everything, and a client of the user alice. The storage stays open."""
    config = ApiServerConfig(journal=config or JournalConfig())
    server = ApiServer(storage or MemoryStorage(), Registry(), clock or VirtualClock(), config)
    server.journal.cipher = cipher
    await server.start()
    try:
        yield server, LocalClient(server, User("alice"), "kubectl/v1.36")
    finally:
        await server.stop()


def config_map(name, namespace="default", **data):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": namespace}, "data": data}


async def set_data(client, name, namespace="default", **data):
    return await client.patch(core.CONFIG_MAP, name, {"data": data}, namespace)


def revision_of(obj):
    return int(obj["metadata"]["resourceVersion"])


def reasons(page):
    return [gap["reason"] for gap in page["gaps"]]
