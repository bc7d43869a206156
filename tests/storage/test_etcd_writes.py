"""A write whose response is lost is carried out once, whatever became of it."""

from collections.abc import Callable
from contextlib import asynccontextmanager
from typing import Any

import pytest

from kajitori.kit.clock import SystemClock
from kajitori.storage.etcd import EtcdStorage
from kajitori.storage.etcd_api import rpc_pb2 as pb
from kajitori.storage.etcd_channel import EtcdAddress
from kajitori.storage.etcd_writes import Writes
from kajitori.storage.interface import ABSENT, Conflict, Delete, OutcomeUnknown, Put, TooLarge

pytestmark = pytest.mark.slow

A = "/pods/a"


class Unreliable:
    """Loses the first transaction of a store: before it arrives, after it was carried out, or until `deliver`."""

    def __init__(self, store: EtcdStorage, *, arrives: bool) -> None:
        self._send, self._arrives = store.calls.send, arrives
        self._late: list[tuple[Any, ...]] = []
        self.lost = 0
        store.calls.send = self.send  # type: ignore[method-assign]

    async def send(self, method: str, request: Any, response: Callable[[bytes], Any], timeout_s: float = 10.0) -> Any:
        if method != "KV/Txn" or self.lost:
            return await self._send(method, request, response, timeout_s)
        self.lost += 1
        if self._arrives:
            await self._send(method, request, response, timeout_s)
        else:
            self._late.append((method, request, response, timeout_s))
        raise OutcomeUnknown("the answer is lost")

    async def deliver(self) -> pb.TxnResponse:
        return await self._send(*self._late.pop())


@pytest.fixture
def unreliable_store(etcd: Any, connected: Any) -> Any:
    """Returns a context manager for a store that has a record at A, and its watch from then on."""

    @asynccontextmanager
    async def start(arrives: bool):
        await (await connected(etcd.address)).close()
        store = EtcdStorage(EtcdAddress.parse(etcd.address), SystemClock())
        first = await store.commit(Put(A, b"1"))
        events = store.watch("", first)
        yield store, Unreliable(store, arrives=arrives), first, events
        await store.close()

    return start


@pytest.mark.parametrize("arrives", [True, False])
async def test_write_with_a_lost_response_is_applied_once(unreliable_store, arrives: bool) -> None:
    async with unreliable_store(arrives) as (store, wire, first, events):
        second = await store.commit(Put(A, b"2"), first)
        third = await store.commit(Put(A, b"3"), second)
        seen = [await anext(events), await anext(events)]
        assert [(event.revision, event.record.value) for event in seen] == [(second, b"2"), (third, b"3")]
        assert wire.lost == 1


@pytest.mark.parametrize("arrives", [True, False])
async def test_delete_with_a_lost_response_is_applied_once(unreliable_store, arrives: bool) -> None:
    async with unreliable_store(arrives) as (store, _wire, first, events):
        revision = await store.commit(Delete(A), first)
        event = await anext(events)
        assert (event.revision, event.record) == (revision, None)


async def test_delayed_write_is_fenced_off(unreliable_store) -> None:
    async with unreliable_store(False) as (store, wire, _first, _events):
        revision = await store.commit(Put("/pods/b", b"1"), ABSENT)
        await store.commit(Delete("/pods/b"), revision)
        assert not (await wire.deliver()).succeeded
        assert await store.read("/pods/b") is None


async def test_a_conflict_stays_a_conflict(unreliable_store) -> None:
    async with unreliable_store(True) as (store, _wire, first, _events):
        with pytest.raises(Conflict) as caught:
            await store.commit(Put(A, b"2"), first - 1)
        assert caught.value.current.value == b"1"


@pytest.mark.parametrize("size_bytes", [1_700_000, 2_500_000])
async def test_a_value_that_is_too_large_is_rejected_at_once(etcd: Any, connected: Any, size_bytes: int) -> None:
    store = await connected(etcd.address)
    before = await store.revision()
    with pytest.raises(TooLarge, match="max-request-bytes"):
        await store.commit(Put(A, b"x" * size_bytes))
    assert await store.revision() == before, "the fence was not raised"
    await store.close()


async def test_deletion_from_a_full_etcd_keeps_its_precondition(etcd, connected, monkeypatch):
    store = await connected(etcd.address)
    try:
        stale, newest = [await store.commit(Put("/a", value)) for value in (b"1", b"2")]
        monkeypatch.setattr(Writes, "write", lambda writes, *arguments, **_: writes._delete_when_full(*arguments[:3]))
        with pytest.raises(Conflict):
            await store.commit(Delete("/a"), stale)
        await store.commit(Delete("/a"), newest)
        assert await store.read("/a") is None
    finally:
        await store.close()
