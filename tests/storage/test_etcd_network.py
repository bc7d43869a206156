"""The effect of each option and timeout of the connection to etcd: a real member, behind a bad network."""

import asyncio
import os
import socket
import stat
from contextlib import AsyncExitStack, aclosing, suppress

import pytest

from kajitori.kit.clock import SystemClock
from kajitori.storage import etcd_calls, etcd_channel, etcd_writes
from kajitori.storage.etcd import EtcdStorage
from kajitori.storage.etcd_channel import EtcdAddress
from kajitori.storage.etcd_cluster import EtcdCluster, Member
from kajitori.storage.etcd_raft import RaftState
from kajitori.storage.interface import ABSENT, OutcomeUnknown, Put, Unavailable
from tests.support.faulty_link import LIMIT_S, faulty_link

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def frequent_pings(monkeypatch):
    monkeypatch.setenv("ETCD_GRPC_KEEPALIVE_MIN_TIME", "1ms")


@pytest.fixture
async def direct(etcd, connected):
    store = await connected(etcd.address)
    yield store
    await store.close()


@pytest.fixture
async def link(etcd, direct, tmp_path):
    async with faulty_link(int(etcd.address.rpartition(":")[2]), tmp_path / "s") as opened:
        yield opened


@pytest.fixture
async def linked(link):
    """Returns a store whose first member is behind the link."""
    async with AsyncExitStack() as stack:

        def open_store(*others, **settings):
            store = EtcdStorage(EtcdAddress((link.address, *others), **settings), SystemClock())
            stack.push_async_callback(store.close)
            return store

        yield open_store


async def test_the_first_write_succeeds_through_a_connection_that_opens_slowly(link, linked, direct):
    link.opening_s = 3
    revision = await linked().commit(Put("/a", b"1"), ABSENT)
    assert (await direct.revision(), len(link.connections)) == (revision, 1)


async def test_a_connection_that_never_opens_is_given_up_for_a_new_one(link, linked, monkeypatch):
    monkeypatch.setattr(etcd_channel, "CONNECT_TIMEOUT_S", 0.5)
    link.opening_s, store = 3600, linked()
    with pytest.raises(Unavailable, match=f"etcd {link.address}: .*failed to connect"):
        await store.scan("/")
    link.opening_s = 0
    await asyncio.wait_for(store.calls.members.channel().channel_ready(), LIMIT_S)
    assert not (await store.scan("/")).records


async def test_the_pause_between_attempts_to_connect_stays_short(link, linked):
    link.refusals = 13
    await asyncio.wait_for(linked().calls.members.channel().channel_ready(), LIMIT_S)
    assert not link.refusals


async def test_an_idle_watch_and_a_write_outlive_a_silent_connection(link, linked):
    store = linked(keepalive_s=0.5)
    async with aclosing(store.watch("/", await store.revision())) as events:
        first = asyncio.ensure_future(anext(events))
        for _ in range(6):  # by default, gRPC stops after two pings without data
            await asyncio.wait_for(link.pings.acquire(), LIMIT_S)
        link.silence()
        revision = await store.commit(Put("/a", b"1"), ABSENT)
        assert (await first).revision == revision


async def test_the_kernel_limits_the_time_without_an_acknowledgement(link, linked):
    """A proxy's kernel acknowledges everything, so this reads the limit from the socket."""
    await linked().revision()
    limits_ms = []
    for descriptor in map(int, os.listdir("/proc/self/fd")):  # noqa: PTH208
        with suppress(OSError):
            if stat.S_ISSOCK(os.fstat(descriptor).st_mode):
                with socket.socket(fileno=os.dup(descriptor)) as each:
                    if each.getpeername()[1:2] == (link.port,):
                        limits_ms.append(each.getsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT))
    assert limits_ms == [3000]


async def test_a_large_list_on_a_slow_link_is_not_taken_for_silence(link, linked, direct):
    for number in range(5):  # more than gRPC's default limit of a message
        await direct.commit(Put(f"/{number}", bytes(1 << 20)))
    link.bytes_per_s = 1 << 20
    assert len((await linked().scan("/")).records) == 5


async def test_requests_leave_a_silent_member_and_return_to_it(link, linked, direct):
    store = linked(*direct.calls.members.all, keepalive_s=2)
    await store.revision()
    link.silence()
    link.refusals = 1000
    assert await store.commit(Put("/a", b"1"), ABSENT) == await direct.revision()
    assert not store.calls.members.at_home
    link.refusals = 0
    await asyncio.wait_for(store.calls._returning, LIMIT_S)
    assert store.calls.members.at_home and (await store.read("/a")).value == b"1"


async def test_every_kind_of_request_to_a_silent_member_ends_without_a_ping(link, linked, direct, monkeypatch):
    store = linked(keepalive_s=3600)
    await store.revision()
    monkeypatch.setattr(etcd_calls, "CALL_TIMEOUT_S", 2)
    monkeypatch.setattr(etcd_writes, "WRITE_LIMIT_S", 2)
    link.silence()
    read, write, status, raft = await asyncio.gather(
        store.read("/a"),
        store.commit(Put("/a", b"1")),
        EtcdCluster(store.calls).status(Member(1, "a", (), (link.address,))),
        RaftState(store.calls.members).read(),
        return_exceptions=True,
    )
    assert isinstance(read, Unavailable) and isinstance(write, OutcomeUnknown)
    assert (status.fault, raft["members"]) == ("does not respond (Deadline Exceeded)", [])
    assert await direct.read("/a") is None
