"""The etcd store where it differs: addresses, members that go away and come back."""

import asyncio
import socket
from contextlib import aclosing

import grpc
import grpc.aio
import pytest

from kajitori.apiserver.authn.pki import create_ca, issue_client
from kajitori.kit.clock import SystemClock, VirtualClock
from kajitori.storage.etcd import LAG_REVISIONS_MAX, EtcdStorage
from kajitori.storage.etcd_api import rpc_pb2 as pb
from kajitori.storage.etcd_channel import CALLS_MAX, EtcdAddress, Members
from kajitori.storage.interface import CannotOpen, Delete, Put, Unavailable

A = "/pods/a"


@pytest.mark.parametrize(
    ("url", "expected"),
    [
        ("etcd://a:2379", EtcdAddress(("a:2379",))),
        ("etcd://a:1,[::1]:2,c:3/registry/", EtcdAddress(("a:1", "[::1]:2", "c:3"), "/registry")),
        ("etcd://a:1?ca=/x&cert=/y&key=/z", EtcdAddress(("a:1",), ca="/x", certificate="/y", key="/z")),
    ],
)
def test_addresses(url, expected):
    assert EtcdAddress.parse(url) == expected


@pytest.mark.parametrize("url", ["etcd://", "etcd://a", "http://a:1", "etcd://a:1?user=x", "etcd://a:1,b"])
def test_invalid_addresses_are_rejected(url):
    with pytest.raises(CannotOpen):
        EtcdAddress.parse(url)


def test_certificates_that_are_missing_are_named(tmp_path):
    with pytest.raises(CannotOpen, match=r"nowhere/ca\.pem"):
        Members(EtcdAddress(("a:1",), ca=f"{tmp_path}/nowhere/ca.pem"))


def test_a_certificate_without_its_key_is_rejected(tmp_path):
    with pytest.raises(CannotOpen, match="specify both, or neither"):
        Members(EtcdAddress(("a:1",), certificate=f"{tmp_path}/cert.pem"))


async def test_certificates_are_reloaded_when_certificate_and_key_match_again(tmp_path):
    ca = create_ca("ca", 1_800_000_000.0)
    before, after = (issue_client(ca, "client", (), 1_800_000_000.0) for _ in range(2))
    certificate, key = tmp_path / "client.crt", tmp_path / "client.key"

    certificate.write_bytes(before.certificate)
    key.write_bytes(before.key)
    members = Members(EtcdAddress(("a:1",), certificate=str(certificate), key=str(key)))
    channel = members.channel()
    assert members.renewed() == ()
    key.write_bytes(after.key)
    assert members.renewed() == ()
    certificate.write_bytes(after.certificate)
    assert members.renewed() == (channel,)
    assert members.channel() is not channel


def test_the_next_member_is_used_after_one_failed():
    members = Members(EtcdAddress(("a:1", "b:1", "c:1")))
    members.turn_from("a:1")
    members.turn_from("a:1")
    assert members.chosen == "b:1"
    members.turn_from("b:1")
    members.turn_from("c:1")
    assert members.chosen == "a:1"


async def test_many_concurrent_calls_are_queued(monkeypatch):
    under_way, most = set(), []

    class Channel:
        def unary_unary(self, method, **_):
            async def respond(request, timeout):
                under_way.add(id(request))
                most.append(len(under_way))
                await asyncio.sleep(0)
                under_way.discard(id(request))
                return request

            return respond

    members = Members(EtcdAddress(("a:1",)))
    monkeypatch.setattr(members, "channel", lambda member: Channel())
    requests = [pb.RangeRequest(limit=number) for number in range(3 * CALLS_MAX)]
    assert await asyncio.gather(*(members.call("KV/Range", each, bytes) for each in requests)) == requests
    assert max(most) == CALLS_MAX


async def test_etcd_connections_bypass_the_http_proxy(monkeypatch):
    async def respond(request, context):
        return request

    with socket.socket() as proxy:
        proxy.bind(("127.0.0.1", 0))
        monkeypatch.setenv("https_proxy", f"http://127.0.0.1:{proxy.getsockname()[1]}")
        server = grpc.aio.server()
        methods = {"Range": grpc.unary_unary_rpc_method_handler(respond)}
        server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("KV", methods)])
        port = server.add_insecure_port("127.0.0.1:0")
        await server.start()
        members = Members(EtcdAddress((f"127.0.0.1:{port}",)))
        request = pb.RangeRequest(limit=1)
        assert await members.call("/KV/Range", request, pb.RangeRequest.FromString) == request
        await members.close()
        await server.stop(None)


async def test_a_member_that_is_not_there_is_named():
    store = EtcdStorage(EtcdAddress(("127.0.0.1:1",)), VirtualClock())
    with pytest.raises(Unavailable, match=r"etcd 127\.0\.0\.1:1: .*check that etcd has a quorum"):
        await store.commit(Put(A, b"1"))
    await store.close()


@pytest.mark.slow
@pytest.mark.parametrize("writes", [LAG_REVISIONS_MAX // 2, 3 * LAG_REVISIONS_MAX])
async def test_only_a_watch_that_is_far_behind_restarts_to_get_each_event_once_in_few_messages(etcd, connected, writes):
    store = await connected(etcd.address)
    messages, watched = [], store.calls.watched

    async def counted(*arguments):
        async with aclosing(watched(*arguments)) as responses:
            async for response in responses:
                messages.append(response)
                yield response

    store.calls.watched = counted
    async with aclosing(store.watch("", await store.revision())) as stream:
        await store.commit(Put(A, b"first"))
        await anext(stream)
        changes = [Put(f"{A}{number}", b"1", b"%d" % number) for number in range(writes)]
        revisions = await asyncio.gather(*map(store.commit, changes))
        events = [await anext(stream) for _ in changes]
        expected = sorted(zip(revisions, (change.note for change in changes), strict=True))
        assert [(event.revision, event.note) for event in events] == expected
        assert await store.commit(Delete(A)) == (await anext(stream)).revision
    await store.close()
    if writes > LAG_REVISIONS_MAX:
        assert len(messages) < 10
    else:
        assert sum(message.created for message in messages) == 1


@pytest.mark.slow
async def test_a_watch_outlives_a_restart_of_its_member(etcd, connected):
    store = await connected(etcd.address)
    stream = store.watch("", await store.revision())
    first = await store.commit(Put(A, b"1"))
    assert (await anext(stream)).revision == first
    waiting = asyncio.ensure_future(anext(stream))
    await asyncio.sleep(0)
    etcd.stop()
    etcd.start()
    other = await connected(etcd.address)
    second = await other.commit(Put(A, b"2"))
    event = await asyncio.wait_for(waiting, 30)
    assert (event.revision, event.previous.modified) == (second, first)
    await other.close()
    await store.close()


@pytest.mark.slow
async def test_reads_go_to_a_member_that_responds(etcd, connected):
    await (await connected(etcd.address)).close()
    both = f"etcd://127.0.0.1:1,{etcd.address.removeprefix('etcd://')}"
    store = EtcdStorage(EtcdAddress.parse(both), SystemClock())
    assert await store.read(A) is None
    assert await store.commit(Put(A, b"1"))
    await store.close()


@pytest.mark.slow
async def test_foreign_keys_do_not_advance_our_revision(etcd, connected):
    """Otherwise a consistent read would wait for an event that never comes."""
    ours, theirs = await connected(etcd.address + "/ours"), await connected(etcd.address + "/ours-not")
    first = await ours.commit(Put(A, b"1"))
    for _ in range(5):
        await theirs.commit(Put(A, b"2"))
    assert await ours.revision() == first
    page = await ours.scan("")
    assert [(record.key, record.value) for record in page.records] == [(A, b"1")]
    stream = ours.watch("", first)
    second = await ours.commit(Delete(A))
    assert (await anext(stream)).revision == second == await ours.revision() > page.revision
    await ours.close()
    await theirs.close()


@pytest.mark.slow
async def test_periodic_task_runs_on_only_one_server(etcd, connected):
    stores = [await connected(etcd.address) for _ in range(3)]
    for _ in range(3):
        since = await stores[0].commit(Put(A, b"1"))
        turns = await asyncio.gather(*(store.take_turn("compaction", since) for store in stores))
        assert sum(turns) == 1
        assert not any([await store.take_turn("compaction", since) for store in stores])
        assert await stores[1].revision() == since
    for store in stores:
        await store.close()
