"""Two API servers on one store together admit exactly as much as a quota allows."""

import asyncio
import random
from contextlib import asynccontextmanager

import pytest

from kajitori.api.errors import Forbidden
from kajitori.api.kinds.core import CONFIG_MAP, NAMESPACE, PERSISTENT_VOLUME_CLAIM, RESOURCE_QUOTA
from kajitori.api.registry import BUILTIN, Registry
from kajitori.apiserver.admission.plugin import Chain
from kajitori.apiserver.admission.quota_sharing import KEPT_S, QUOTA_RESERVATIONS
from kajitori.apiserver.admission.quota_status import QuotaStatus
from kajitori.apiserver.admission.quotas import QuotaLedger, ResourceQuota
from kajitori.apiserver.extension import Extension
from kajitori.apiserver.local_client import LocalClient
from kajitori.apiserver.server import ApiServer
from kajitori.kit.clock import VirtualClock
from kajitori.storage.memory import MemoryStorage


class SharedStorage(MemoryStorage):
    """Each server sees the other's writes some turns of the event loop late, and its own writes take some turns."""

    def __init__(self, rng):
        super().__init__()
        self.rng = rng
        self.keys = []

    def known_revision(self):
        super().known_revision()
        return None

    async def revision(self):
        await self.pause()
        return MemoryStorage.known_revision(self)

    async def pause(self):
        for _ in range(self.rng.randrange(6)):
            await asyncio.sleep(0)

    async def commit(self, change, expect=None):
        await self.pause()
        self.keys.append(change.key)
        revision = await super().commit(change, expect)
        await self.pause()
        return revision

    async def watch(self, prefix, after):
        async for event in super().watch(prefix, after):
            await self.pause()
            yield event


class Server:
    def __init__(self, storage, clock):
        self.server = ApiServer(storage, Registry(BUILTIN), clock, rng=random.Random(storage.rng.random()))
        self.client = LocalClient(self.server)

    async def start(self):
        await self.server.start()
        objects, clock = self.server.objects, self.server.clock
        self.ledger = QuotaLedger(objects, self.server.registry, clock)
        self.server.install(Extension(admission=[Chain([ResourceQuota(objects, self.ledger)])]))
        self.status = asyncio.create_task(QuotaStatus(objects, self.ledger, clock).run())

    async def stop(self):
        self.status.cancel()
        await asyncio.gather(self.status, return_exceptions=True)
        self.ledger.stop()
        await self.server.stop()


class SharedStore:
    def __init__(self, seed):
        self.clock = VirtualClock()
        self.rng = random.Random(seed)
        self.storage = SharedStorage(self.rng)

    async def started(self):
        server = Server(self.storage, self.clock)
        await server.start()
        return server

    async def settled(self):
        for _ in range(5):
            await self.clock.advance(0.2)

    async def quota(self, **hard):
        obj = {"metadata": {"name": "q", "namespace": "default"}, "spec": {"hard": hard}}
        await self.a.client.create(RESOURCE_QUOTA, obj)
        await self.settled()

    async def create(self, server, name, namespace="default"):
        return await server.client.create(CONFIG_MAP, {"metadata": {"name": name, "namespace": namespace}})

    async def present(self):
        return {obj["metadata"]["name"] for obj in (await self.a.client.list(CONFIG_MAP, "default")).items}


@asynccontextmanager
async def two_servers(seed=0):
    shared = SharedStore(seed)
    shared.a, shared.b = await shared.started(), await shared.started()
    for name in ("default", "other"):
        await shared.a.client.create(NAMESPACE, {"metadata": {"name": name}})
    await shared.settled()
    yield shared
    await shared.a.stop()
    await shared.b.stop()


def admitted(responses):
    rejected = [response for response in responses if isinstance(response, Exception)]
    assert all(isinstance(response, Forbidden) and "exceeded quota: q" in response.message for response in rejected), (
        rejected
    )
    return len(responses) - len(rejected)


@pytest.mark.parametrize("seed", range(15))
async def test_two_servers_together_never_exceed_the_quota(seed):
    async with two_servers(seed) as shared:
        await shared.quota(configmaps="7")
        creates = [
            shared.create(server, f"{side}{n}")
            for n in range(12)
            for side, server in (("a", shared.a), ("b", shared.b))
        ]
        assert admitted(await asyncio.gather(*creates, return_exceptions=True)) == 7
        assert len(await shared.present()) == 7
        await shared.settled()
        quota = await shared.b.client.get(RESOURCE_QUOTA, "q", "default")
        assert quota["status"]["used"] == {"configmaps": "7"}


@pytest.mark.parametrize("seed", range(6))
async def test_quota_holds_during_concurrent_creates_and_deletes(seed):
    async with two_servers(seed) as shared:
        await shared.quota(configmaps="3")
        most = 0

        async def churn(server, side):
            nonlocal most
            for n in range(15):
                try:
                    await shared.create(server, f"{side}{n}")
                except Forbidden:
                    continue
                present = await shared.storage.scan("/registry/core/configmaps/default/")
                most = max(most, len(present.records))
                await server.client.delete(CONFIG_MAP, f"{side}{n}", "default")

        sides = [churn(server, f"{n}{side}") for n in range(4) for side, server in (("a", shared.a), ("b", shared.b))]
        await asyncio.gather(*sides)
        assert 2 <= most <= 3
        # All places are free again at once.
        for n in range(3):
            await shared.create(shared.b, f"last{n}")


async def test_delete_through_the_other_server_frees_quota_immediately():
    async with two_servers() as shared:
        await shared.quota(configmaps="1")
        for turn in range(10):
            one, other = (shared.a, shared.b) if turn % 2 else (shared.b, shared.a)
            await shared.create(one, "x")
            with pytest.raises(Forbidden):
                await shared.create(other, "y")
            await other.client.delete(CONFIG_MAP, "x", "default")


@pytest.mark.parametrize("seed", range(5))
async def test_claims_grow_through_both_servers_within_the_limit(seed):
    def claim(name, size):
        metadata = {"name": name, "namespace": "default"}
        resources = {"requests": {"storage": size}}
        return {"metadata": metadata, "spec": {"accessModes": ["ReadWriteOnce"], "resources": resources}}

    async with two_servers(seed) as shared:
        await shared.quota(**{"requests.storage": "10Gi"})
        for name in ("x", "y"):
            made = await shared.a.client.create(PERSISTENT_VOLUME_CLAIM, claim(name, "1Gi"))
            made["status"] = {"phase": "Bound"}
            await shared.a.client.update(PERSISTENT_VOLUME_CLAIM, made, subresource="status")
        grow = {"spec": {"resources": {"requests": {"storage": "6Gi"}}}}
        responses = await asyncio.gather(
            *(
                server.client.patch(PERSISTENT_VOLUME_CLAIM, name, grow, "default")
                for name, server in (("x", shared.a), ("y", shared.b))
            ),
            return_exceptions=True,
        )
        assert admitted(responses) == 1, responses


async def test_reservation_of_a_crashed_server_expires():
    async with two_servers() as shared:
        await shared.quota(configmaps="1")
        reservation = {"kind": ["", "configmaps"], "insteadOf": "", "usage": {"q": {"configmaps": [10**9, "decimal"]}}}
        lost = {"metadata": {"name": "default"}, "reservations": {"never-stored": reservation}}
        await shared.a.server.objects.create(QUOTA_RESERVATIONS, lost)
        for _ in range(2):
            with pytest.raises(Forbidden):
                await shared.create(shared.b, "x")
        await shared.clock.advance(KEPT_S + 1)
        await shared.create(shared.b, "x")


async def test_reservations_exist_only_while_the_namespace_has_a_quota():
    async with two_servers() as shared:
        await shared.quota(configmaps="5")
        await shared.create(shared.a, "x", namespace="other")
        assert not any("quotareservations" in key for key in shared.storage.keys)
        await shared.create(shared.a, "x")
        await shared.create(shared.b, "y")
        key = "/registry/core/quotareservations/default"
        assert await shared.storage.read(key) is not None
        await shared.b.client.delete(RESOURCE_QUOTA, "q", "default")
        await shared.settled()
        assert await shared.storage.read(key) is None


async def test_a_dry_run_reserves_nothing():
    async with two_servers() as shared:
        await shared.quota(configmaps="1")
        path, body = "/api/v1/namespaces/default/configmaps?dryRun=All", b'{"metadata":{"name":"x"}}'
        for _ in range(3):
            assert (await shared.a.client.raw("POST", path, body))[0] == 201
        await shared.create(shared.b, "x")
        assert (await shared.a.client.raw("POST", path, body))[0] == 403


async def test_large_amounts_are_reserved_exactly():
    async with two_servers() as shared:
        await shared.quota(**{"requests.storage": "1000Ti"})

        def claim(server, name):
            spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "500Ti"}}}
            obj = {"metadata": {"name": name, "namespace": "default"}, "spec": spec}
            return server.client.create(PERSISTENT_VOLUME_CLAIM, obj)

        creates = [claim(server, f"c{n}") for n, server in enumerate((shared.a, shared.b) * 2)]
        assert admitted(await asyncio.gather(*creates, return_exceptions=True)) == 2
