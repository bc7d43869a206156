"""Several API servers on one store, in virtual time: who is published, and what a server leaves behind."""

import asyncio
import random
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from functools import partial
from typing import cast

import pytest

from kajitori.api.errors import ServiceUnavailable
from kajitori.api.kinds import core, discovery
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.times import parse_timestamp, timestamp
from kajitori.apiserver.bootstrap import server_registration
from kajitori.apiserver.bootstrap.server_registration import (
    GONE_S,
    RENEW_S,
    ServerLocation,
    ServerRegistration,
    lease_name,
)
from kajitori.client.servers import servers_of
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.objects import FakeObjects

A, B, C = "10.89.0.1", "192.0.2.2", "192.0.2.3"


class Servers:
    """`start` and `kill` servers by their address."""

    def __init__(self, *, shared: bool = True) -> None:
        self.clock = VirtualClock()
        self.objects = FakeObjects()
        self.objects.shared = shared
        self.running: dict[str, tuple[ServerRegistration, asyncio.Task[None]]] = {}
        self.histories: list[list[str]] = []

    async def start(self, *addresses: str, hostname: str = "") -> None:
        for address in addresses:
            name = hostname or f"host-{address}"
            place = ServerLocation(
                hostname=name, port=6443, endpoint=address, server=partial("{}:6443".format, address)
            )
            server = ServerRegistration(self.objects, self.clock, place, random.Random(address))
            self.running[address] = server, asyncio.ensure_future(server.run())
        await self.clock.advance(0.1)

    async def kill(self, address: str) -> ServerRegistration:
        server, task = self.running.pop(address)
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
        return server

    async def end(self, address: str) -> None:
        server = await self.kill(address)
        await server.leave()

    def published(self) -> list[str]:
        endpoints = self.objects.cached(core.ENDPOINTS, "kubernetes", "default")
        piece = self.objects.cached(discovery.ENDPOINT_SLICE, "kubernetes", "default")
        assert endpoints is not None
        assert piece is not None
        found = [entry["ip"] for entry in endpoints["subsets"][0]["addresses"]]
        assert [entry["addresses"] for entry in piece["endpoints"]] == [[address] for address in found]
        return found


@asynccontextmanager
async def running_servers(*, shared: bool = True) -> AsyncIterator[Servers]:
    servers = Servers(shared=shared)
    yield servers
    for address in tuple(servers.running):
        assert not servers.running[address][1].done()
        await servers.kill(address)


async def test_identity_lease_has_upstreams_form_and_the_servers_address() -> None:
    async with running_servers() as servers:
        await servers.start(A, hostname="host")
        lease = servers.objects.cached(LEASE, lease_name("host"), "kube-system")
        assert lease is not None
        assert lease["metadata"]["labels"] == {
            "apiserver.kubernetes.io/identity": "kube-apiserver",
            "kubernetes.io/hostname": "host",
        }
        assert lease["metadata"]["annotations"]["kajitori.io/server"] == f"{A}:6443"
        assert lease["spec"]["holderIdentity"].startswith(f"{lease_name('host')}_")
        assert lease["spec"]["leaseDurationSeconds"] == 3600
        renewed_s = parse_timestamp(lease["spec"]["renewTime"])
        await servers.clock.advance(RENEW_S * 1.05)
        lease = servers.objects.cached(LEASE, lease_name("host"), "kube-system")
        assert lease is not None
        assert parse_timestamp(lease["spec"]["renewTime"]) > renewed_s


def test_the_name_of_a_lease_is_upstreams_hash() -> None:
    # sha256 of "\0\4host\0\16kube-apiserver" (octal lengths), its first half in base32
    assert lease_name("host") == "apiserver-dd6egxogzxmivwqge6rcnj6rwi"


async def test_crashed_server_is_removed_after_its_lease_and_a_stopping_one_at_once() -> None:
    async with running_servers() as servers:
        await servers.start(A, B, C)
        assert servers.published() == [A, B, C]
        await servers.clock.advance(100)
        assert servers.published() == [A, B, C]
        await servers.kill(B)
        await servers.clock.advance(GONE_S + 0.1)
        assert servers.published() == [A, C]
        await servers.end(A)
        assert servers.published() == [C]
        await servers.end(C)
        assert servers.published() == [C]  # the last one may be the first to come back
        await servers.start(B)
        assert servers.published() == [B]


async def test_idle_servers_write_only_their_leases() -> None:
    async with running_servers() as servers:
        await servers.start(A, B, C)
        await servers.clock.advance(1)
        before = servers.objects.writes
        await servers.clock.advance(10 * RENEW_S)
        assert 27 <= servers.objects.writes - before <= 30


async def test_paused_server_does_not_remove_the_others_on_resume() -> None:
    async with running_servers() as servers:
        await servers.start(A, B)
        frozen, _ = servers.running[B]
        lease = servers.objects.cached(LEASE, lease_name(f"host-{A}"), "kube-system")
        assert lease is not None

        async def catch_up() -> None:
            frozen._note("MODIFIED", lease)

        frozen._objects = _Late(servers.objects, catch_up)  # type: ignore[assignment]
        frozen._others = {name: (endpoint, -100.0) for name, (endpoint, _) in frozen._others.items()}
        taken: list[object] = []
        servers.objects.subscribe(core.ENDPOINTS, lambda event, _: taken.append(event))
        await servers.clock.advance(RENEW_S * 1.05)
        assert taken == ["ADDED"]  # only what was there


class _Late:
    """A store of which memory learns only by `catch_up`."""

    def __init__(self, objects: FakeObjects, catch_up: Callable[[], Awaitable[None]]) -> None:
        self._objects = objects
        self.caught_up = catch_up

    def __getattr__(self, name: str) -> object:
        return getattr(self._objects, name)


async def test_machines_with_the_same_host_name_keep_two_leases() -> None:
    async with running_servers() as servers:
        await servers.start(A, hostname="debian")
        await servers.start(B, hostname="debian")
        await servers.clock.advance(3 * RENEW_S)
        leases = list(servers.objects.cached_list(LEASE, "kube-system"))
        assert sorted(servers_of(leases)) == [f"{A}:6443", f"{B}:6443"]
        assert servers.published() == [A, B]


async def test_servers_unreachable_from_pods_have_leases_but_no_endpoint() -> None:
    async with running_servers() as servers:
        await servers.start("", hostname="host")
        assert len(list(servers.objects.cached_list(LEASE, "kube-system"))) == 1
        assert servers.objects.cached(core.ENDPOINTS, "kubernetes", "default") is None


async def test_leases_that_expired_are_deleted() -> None:
    async with running_servers() as servers:
        await servers.start(A, B)
        await servers.kill(B)
        await servers.clock.advance(2 * server_registration.COLLECT_S + 2 * RENEW_S)
        assert [lease["metadata"]["name"] for lease in servers.objects.cached_list(LEASE)] == [lease_name(f"host-{A}")]


class _Behind:
    """The clock of a machine that is two hours behind."""

    def __init__(self, clock: VirtualClock) -> None:
        self._clock = clock

    def now(self) -> float:
        return self._clock.now() - 7200

    def __getattr__(self, name: str) -> object:
        return getattr(self._clock, name)


async def test_a_server_whose_clock_is_behind_keeps_its_lease() -> None:
    async with running_servers() as servers:
        await servers.start(A)
        right, servers.clock = servers.clock, cast(VirtualClock, _Behind(servers.clock))
        await servers.start(B)
        servers.clock, events = right, list[str]()
        servers.objects.subscribe(LEASE, lambda event, _: events.append(event))
        await servers.clock.advance(2 * server_registration.COLLECT_S + 2 * RENEW_S)
        assert "DELETED" not in events
        assert servers.published() == [A, B]


async def test_the_lease_is_renewed_as_soon_as_the_store_responds_again(monkeypatch: pytest.MonkeyPatch) -> None:
    async with running_servers() as servers:
        await servers.start(A)
        change = servers.objects.change

        async def fail(*_: object, **__: object) -> None:
            raise ServiceUnavailable("no majority")

        monkeypatch.setattr(servers.objects, "change", fail)
        await servers.clock.advance(60)
        monkeypatch.setattr(servers.objects, "change", change)
        before = servers.objects.writes
        await servers.clock.advance(server_registration.AGAIN.max_s)
        assert servers.objects.writes == before + 1


async def test_single_server_does_not_touch_the_kubernetes_service() -> None:
    async with running_servers(shared=False) as servers:
        await servers.start(A)
        assert len(list(servers.objects.cached_list(LEASE))) == 1
        assert servers.objects.cached(core.ENDPOINTS, "kubernetes", "default") is None  # `bootstrap` writes it
        await servers.end(A)
        assert not list(servers.objects.cached_list(LEASE))


async def test_server_with_clock_skew_is_logged_once(caplog: pytest.LogCaptureFixture) -> None:
    servers = Servers()
    await servers.start(A, B)
    await servers.clock.advance(3 * RENEW_S)
    await servers.kill(B)
    assert "clock" not in caplog.text
    for _ in range(3):
        lease = servers.objects.cached(LEASE, lease_name(f"host-{B}"), "kube-system")
        assert lease is not None
        servers.objects.put(LEASE, {**lease, "spec": {"renewTime": timestamp(servers.clock.now() + 7200)}})
        await servers.clock.advance(RENEW_S)
    await servers.kill(A)
    assert caplog.text.count(f"server {B}:6443: its clock is 120 minutes ahead") == 1
