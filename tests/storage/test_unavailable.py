"""Every failure of a datastore says whether the write may have happened, and how to recover."""

from itertools import product
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import apsw
import grpc
import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.storage.copying import BATCH_BYTES, _batches
from kajitori.storage.etcd_api import rpc_pb2 as pb
from kajitori.storage.etcd_calls import Calls
from kajitori.storage.etcd_channel import EtcdAddress
from kajitori.storage.etcd_writes import Writes
from kajitori.storage.interface import ABSENT, Delete, Full, OutcomeUnknown, Put, Record, StorageError, Unavailable
from kajitori.storage.memory import MemoryStorage
from kajitori.storage.sqlite_file import unavailable
from kajitori.storage.sqlite_writer import QUIET_S, Writer
from tests.support.transcripts import check_transcript

DETAILS = ("request is too large", "database space exceeded", "Connection refused", "no leader", "Ssl handshake failed")
SQLITE_ERRORS = "Full IO ReadOnly CantOpen Corrupt NotADB Busy Locked Misuse"


async def test_failures_are_translated_as_recorded():
    lines = []
    for name in SQLITE_ERRORS.split():
        with pytest.raises(StorageError) as caught, unavailable(Path("store.db")):
            raise getattr(apsw, f"{name}Error")("reason")
        lines.append(f"SQLite {name}: {type(caught.value).__name__}: {caught.value}")
    calls = Calls(EtcdAddress.parse("etcd://127.0.0.1:1"), VirtualClock())
    errors = [(code, "reason") for code in grpc.StatusCode] + [(grpc.StatusCode.NOT_FOUND, "")]
    errors += [(grpc.StatusCode.UNAVAILABLE, text) for text in DETAILS]
    for code, details in errors:
        error = await calls._storage_error(grpc.aio.AioRpcError(code, None, None, details), "member", 0)
        lines.append(f"etcd {code.name}: {type(error).__name__}: {error}")
    check_transcript(Path(__file__).with_name("failures.txt"), lines)


def build_full_etcd(read_mark):
    """Its first transaction reports that the quota is exceeded, and the second one succeeds at revision 9."""

    async def read(request):
        sent = calls.send.await_args.args[1].success[1].request_put.value
        return pb.RangeResponse(header=pb.ResponseHeader(revision=7), kvs=read_mark(sent, request.revision))

    done = pb.TxnResponse(succeeded=True, header=pb.ResponseHeader(revision=9))
    calls = Mock(prefix="/p", newest=5, range=read, send=AsyncMock(side_effect=[Full("full"), done]))
    return Writes(calls, VirtualClock())


def fail(*_):
    raise Unavailable("down")


@pytest.mark.parametrize(
    ("read_mark", "of_put", "of_delete"),
    [
        (lambda sent, _: [pb.KeyValue(value=sent, mod_revision=7)], 7, 7),
        (lambda sent, at: [pb.KeyValue(value=sent, mod_revision=6)] if at == 6 else [], 6, 6),
        (lambda *_: [pb.KeyValue(value=b"earlier", mod_revision=5)], Full, 9),
        (lambda sent, at: fail() if 0 < at <= 5 else [], Full, 9),
        (fail, OutcomeUnknown, OutcomeUnknown),
    ],
    ids=["applied", "applied before a deletion", "not applied", "only deletions since", "unknown"],
)
async def test_write_that_fills_etcd_reports_its_true_outcome(read_mark, of_put, of_delete):
    put, delete = pb.RequestOp(request_put=pb.PutRequest(key=b"k")), pb.RequestOp(request_delete_range={"key": b"k"})
    for change, expected in ((put, of_put), (delete, of_delete)):
        write = build_full_etcd(read_mark).write(pb.Compare(key=b"k"), change, b"k")
        if isinstance(expected, int):
            assert await write == (expected, None)
        else:
            with pytest.raises(expected):
                await write


async def test_copy_in_memory_has_the_present_records_and_shares_nothing():
    original = MemoryStorage()
    await original.commit(Put("/kept", b"1"), ABSENT)
    await original.commit(Put("/kept", b"2"))
    await original.commit(Delete("/gone"), await original.commit(Put("/gone", b"")))
    copy = original.copy()
    assert await copy.scan("/") == await original.scan("/")
    assert await copy.commit(Put("/new", b"")) == await original.revision() + 1
    assert await original.read("/new") is None


async def test_closed_store_in_memory_says_so():
    await (store := MemoryStorage()).close()
    with pytest.raises(Unavailable, match=r"^the store is closed$"):
        await store.read("/a")


async def test_only_streams_of_a_lost_member_are_moved(monkeypatch):
    calls = Calls(EtcdAddress.parse("etcd://127.0.0.1:1"), VirtualClock())
    monkeypatch.setattr(calls, "_return_home", AsyncMock())
    lost, kept = Mock(), Mock()
    calls._streams |= {lost: "lost", kept: "kept"}
    calls._move_streams("lost")
    await calls._returning
    assert (calls._moved, lost.cancel.called, kept.cancel.called) == ({lost}, True, False)


@pytest.mark.parametrize(("sizes", "counts"), [([BATCH_BYTES // 4] * 9, [4, 4, 1]), ([0] * 201, [100, 100, 1])])
def test_copies_fit_into_transactions_of_etcd(sizes, counts):
    assert [len(batch) for batch in _batches(Record("/a", bytes(size), 1, 1) for size in sizes)] == counts


@pytest.mark.parametrize(("is_pending", "has_failed"), list(product((False, True), repeat=2)))
def test_idle_writer_wakes_only_for_a_compaction_that_can_succeed(is_pending, has_failed):
    writer = Mock(_compaction=Mock(pending=is_pending), _compaction_failed=has_failed)
    Writer._next_group(writer)
    writer._queue.get.assert_called_once_with(timeout=QUIET_S if is_pending and not has_failed else None)
