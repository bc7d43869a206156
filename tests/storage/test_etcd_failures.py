"""Members of etcd that fail in the middle of a request. A script replaces the network, and the time is virtual."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import grpc
import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.storage import etcd_calls
from kajitori.storage.copying import copy_to_etcd
from kajitori.storage.etcd import WATCH_TRIES
from kajitori.storage.etcd_api import rpc_pb2 as pb
from kajitori.storage.etcd_cluster import EtcdCluster, Member
from kajitori.storage.factory import open_storage
from kajitori.storage.interface import CannotOpen, Conflict, Full, OutcomeUnknown, Put, Unavailable
from kajitori.storage.memory import MemoryStorage

SILENCE = object()


def build_error(details, code=grpc.StatusCode.UNAVAILABLE):
    return grpc.aio.AioRpcError(code, None, None, details)


LOST, REFUSED = build_error("timed out", grpc.StatusCode.DEADLINE_EXCEEDED), build_error("Connection refused")
FULL = build_error("database space exceeded", grpc.StatusCode.RESOURCE_EXHAUSTED)


async def play(step):
    if step is SILENCE:
        await asyncio.Future()
    if isinstance(step, BaseException):
        raise step
    return await step() if callable(step) else step


class Script:
    """`responses` has those of each method in order, of which the last is repeated. `streams` has the watches'."""

    def __init__(self, store, clock):
        self.store, self.clock, self.members = store, clock, store.calls.members
        self.responses, self.streams = {"Range": [pb.RangeResponse()]}, []
        self.requests, self.watches = [], []
        self.members.call_to = self._call
        self.members.channel = lambda: Mock(stream_stream=lambda *_, **__: self._open_stream)

    async def _call(self, member, path, request, _, timeout_s):
        method = path.rpartition("/")[2]
        self.requests.append(SimpleNamespace(method=method, member=member, body=request, timeout_s=timeout_s))
        steps = self.responses[method]
        return await play(steps.pop(0) if len(steps) > 1 else steps[0])

    def _open_stream(self, **_):
        steps, reads = [*self.streams.pop(0), grpc.aio.EOF], []

        async def write(request):
            self.watches.append((self.members.chosen, request.create_request.start_revision))

        def read():
            reads.append(asyncio.ensure_future(play(steps.pop(0))))
            return reads[-1]

        return Mock(write=write, read=read, cancel=lambda: [each.cancel() for each in reads])

    def list_requests(self, method):
        return [each for each in self.requests if each.method == method]

    def find_mark(self):
        return self.list_requests("Txn")[0].body.success[1].request_put.value

    async def finish(self, work):
        task = asyncio.ensure_future(work)
        await self.clock.advance(60)
        return task.result()


@pytest.fixture
async def etcd(monkeypatch):
    monkeypatch.setattr(etcd_calls, "find_member", AsyncMock(return_value=""))
    clock = VirtualClock()
    script = Script(await open_storage("etcd://one:1,two:1/p", clock), clock)
    yield script
    await script.store.close()


def build_events(*revisions, key=b"/p/a", value=b""):
    pairs = ({"key": key, "value": value, "create_revision": at, "mod_revision": at} for at in revisions)
    return pb.WatchResponse(events=[{"kv": pair} for pair in pairs])


def build_range(revision, **pair):
    return pb.RangeResponse(header={"revision": revision}, kvs=[pair] if pair else [])


async def collect(events, count):
    return [(await anext(events)).revision for _ in range(count)]


@pytest.mark.parametrize(
    ("ending", "member"),
    [
        (grpc.aio.EOF, "two:1"),
        (pb.WatchResponse(canceled=True), "two:1"),
        (LOST, "two:1"),
        (asyncio.CancelledError(), "one:1"),
        (asyncio.InvalidStateError(), "one:1"),
    ],
    ids=["closed", "cancelled by the member", "lost", "cancelled by gRPC", "ended at once"],
)
async def test_watch_continues_after_its_last_event(etcd, ending, member):
    etcd.streams = [[build_events(3, 4), ending, build_events(9)], [build_events(5)]]
    assert await etcd.finish(collect(etcd.store.watch("/", 2), 3)) == [3, 4, 5]
    assert etcd.watches == [("one:1", 3), (member, 5)]


@pytest.mark.parametrize("stream", [[], [LOST], [build_error("")]], ids=["closed", "lost", "no details"])
async def test_watch_ends_after_too_many_failures_in_a_row(etcd, stream):
    etcd.streams = [stream] * (WATCH_TRIES - 1) + [[build_events(3), *stream]] + [stream] * (WATCH_TRIES - 1)
    with pytest.raises(OutcomeUnknown):
        await etcd.finish(collect(etcd.store.watch("/", 2), 2))
    assert not etcd.streams


@pytest.mark.parametrize("is_closed", [False, True])
async def test_waiting_watch_ends_with_its_reader_or_its_store(etcd, is_closed):
    etcd.streams = [[SILENCE]]
    reader = asyncio.ensure_future(anext(etcd.store.watch("/", 2)))
    await etcd.clock.advance(1)
    await etcd.store.close() if is_closed else reader.cancel()
    with pytest.raises(Unavailable if is_closed else asyncio.CancelledError):
        await etcd.finish(reader)
    assert len(etcd.watches) == 1


async def test_history_is_never_cut_short(etcd):
    etcd.responses["Range"] = [pb.RangeResponse(), build_range(4)]
    etcd.streams = [[build_events(3), asyncio.InvalidStateError()], [build_events(3, 4)], [build_events(3)]]
    assert [each.revision for each in await etcd.finish(etcd.store.history("/", 2, 4, 10))] == [3, 4]
    with pytest.raises(OutcomeUnknown):
        await etcd.finish(etcd.store.history("/", 2, 4, 10))


async def test_requests_return_to_the_first_member_when_it_responds(etcd):
    etcd.responses["Range"] = [REFUSED, pb.RangeResponse(), pb.RangeResponse(), REFUSED, pb.RangeResponse()]
    await etcd.finish(etcd.store.read("/a"))
    await etcd.finish(etcd.store.read("/a"))
    assert [each.member[:3] for each in etcd.requests] == ["one", "two", "two", "one", "one", "one"]


async def test_new_certificates_move_the_watches_to_new_connections(etcd):
    etcd.streams, earlier = [[build_events(3), SILENCE], [build_events(4)]], AsyncMock()
    etcd.members.renewed = Mock(return_value=[earlier])
    reader = asyncio.ensure_future(collect(etcd.store.watch("/", 2), 2))
    await etcd.clock.advance(etcd_calls.FILES_CHECK_S)
    for _ in range(2):
        await etcd.store.read("/a")
    assert await etcd.finish(reader) == [3, 4]
    earlier.close.assert_awaited_once_with(grace=10)


@pytest.mark.parametrize("failure", [LOST, asyncio.CancelledError()], ids=["lost", "cancelled"])
@pytest.mark.parametrize("earlier", [0, 1])
async def test_request_is_not_repeated_once_the_store_is_closed(etcd, failure, earlier):
    async def close():
        await etcd.store.close()
        raise failure

    etcd.responses["Range"] = [*[LOST] * earlier, close]
    with pytest.raises(Unavailable, match=r"^the store is closed$"):
        await etcd.finish(etcd.store.read("/a"))
    assert len(etcd.requests) == earlier + 1


def build_rejection(fence):
    ranges = [{}, {"kvs": [{"mod_revision": fence}]}]
    return pb.TxnResponse(responses=[{"response_range": each} for each in ranges])


DONE = pb.TxnResponse(succeeded=True, header={"revision": 20})


@pytest.mark.parametrize(
    ("responses", "fences", "outcome"),
    [
        ([REFUSED, DONE], [0, 0], 20),
        ([REFUSED, REFUSED, DONE], [0, 0], Unavailable),
        ([build_rejection(7), DONE], [0, 7], 20),
        ([build_rejection(7)], [0, 7], Conflict),
    ],
    ids=["one member is down", "all are down", "another server's fence", "conflict"],
)
async def test_write_that_was_not_applied_is_sent_again(etcd, responses, fences, outcome):
    etcd.responses["Txn"] = list(responses)
    if outcome == 20:
        assert await etcd.finish(etcd.store.commit(Put("/a", b""), 3)) == 20
    else:
        with pytest.raises(outcome):
            await etcd.finish(etcd.store.commit(Put("/a", b""), 3))
    assert [each.body.compare[0].mod_revision for each in etcd.list_requests("Txn")] == fences


def lose_write(etcd, first, *streams):
    """The marks up to revision 8 follow the given streams. The write's own is at revision 6."""

    async def read_marks():
        return build_events(6, key=b"/p.revision", value=etcd.find_mark())

    etcd.responses["Range"] = [build_range(2), build_range(9, mod_revision=8, value=b"another")]
    etcd.responses |= {"Txn": [first, DONE], "Put": [pb.PutResponse(header={"revision": 9})]}
    etcd.streams = [*streams, [read_marks, build_events(8, key=b"/p.revision"), SILENCE]]
    return etcd.store.commit(Put("/a", b""))


@pytest.mark.parametrize("first", [LOST, FULL], ids=["lost", "full"])
@pytest.mark.parametrize(
    ("stream", "start"),
    [([pb.WatchResponse(compact_revision=5)], 5), ([build_events(3), asyncio.InvalidStateError()], 4), ([], 3)],
    ids=["compacted", "moved", "closed"],
)
async def test_write_without_a_response_is_found_by_its_mark_and_not_repeated(etcd, first, stream, start):
    assert await etcd.finish(lose_write(etcd, first, stream)) == 6
    assert ([at for _, at in etcd.watches], len(etcd.list_requests("Txn"))) == ([3, start], 1)


@pytest.mark.parametrize("first", [LOST, FULL], ids=["lost", "full"])
@pytest.mark.parametrize(
    "step", [pb.WatchResponse(canceled=True, cancel_reason="why"), LOST, SILENCE], ids=["cancelled", "lost", "silent"]
)
async def test_write_whose_mark_cannot_be_read_has_an_unknown_outcome(etcd, first, step):
    with pytest.raises(OutcomeUnknown):
        await etcd.finish(lose_write(etcd, first, [step]))
    assert len(etcd.list_requests("Txn")) == 1


async def test_write_that_a_full_etcd_did_not_apply_says_so(etcd):
    with pytest.raises(Full):
        await etcd.finish(lose_write(etcd, FULL, [build_events(8, key=b"/p.revision")]))


async def test_lost_writes_wait_longer_each_time_and_end_at_the_limit(etcd):
    async def time_out():
        await etcd.clock.sleep(etcd.requests[-1].timeout_s)
        raise LOST

    etcd.responses |= {"Txn": [time_out], "Put": [pb.PutResponse()]}
    with pytest.raises(Unavailable):
        await etcd.finish(etcd.store.commit(Put("/a", b"")))
    assert [each.timeout_s for each in etcd.list_requests("Txn")] == [1.5, 3, 6, 4.5]


async def test_failed_compaction_is_repeated_by_a_later_write(etcd):
    etcd.store._history_revisions = 100
    invalid = build_error("no", grpc.StatusCode.INVALID_ARGUMENT)
    etcd.responses["Compact"] = [invalid, invalid, pb.CompactionResponse()]
    for revision in (600, 601, 602, 1101, 1102):
        etcd.responses["Txn"] = [pb.TxnResponse(succeeded=True, header={"revision": revision})]
        await etcd.finish(etcd.store.commit(Put("/a", b"")))
    assert [each.body.revision for each in etcd.list_requests("Compact")] == [501, 501, 502, 1002]


async def test_copy_is_not_completed_if_another_program_writes_to_the_target(etcd):
    await (source := MemoryStorage()).commit(Put("/a", b""))
    etcd.responses = {
        "Range": [pb.RangeResponse(), pb.RangeResponse(), pb.RangeResponse(count=2, header=DONE.header)],
        "Txn": [DONE],
    }
    with pytest.raises(CannotOpen):
        await etcd.finish(copy_to_etcd(source, etcd.store))
    assert [op.request_put.key for each in etcd.list_requests("Txn") for op in each.body.success] == [b"/p/a"]


@pytest.mark.parametrize(("left", "count"), [(1, 2), (2, 1)])
async def test_removal_without_a_response_is_repeated_only_if_the_member_is_still_there(etcd, left, count):
    members = pb.MembersResponse(members=[{"ID": left}])
    etcd.responses |= {"MemberRemove": [LOST, members], "MemberList": [members]}
    await etcd.finish(EtcdCluster(etcd.store.calls).remove(Member(1, "a", (), ())))
    assert [each.body.ID for each in etcd.list_requests("MemberRemove")] == [1] * count


async def test_only_the_alarm_of_a_full_database_is_disarmed(etcd):
    etcd.responses["Alarm"] = [pb.AlarmResponse(alarms=[{"memberID": 1, "alarm": pb.NOSPACE}, {"memberID": 2}])]
    assert await EtcdCluster(etcd.store.calls).disarm()
    disarming = pb.AlarmRequest(action=pb.AlarmRequest.DEACTIVATE, memberID=1, alarm=pb.NOSPACE)
    assert [each.body for each in etcd.requests] == [pb.AlarmRequest(), disarming]


async def test_read_is_repeated_until_a_member_responds(etcd):
    etcd.responses["Range"] = [LOST, LOST, LOST, pb.RangeResponse()]
    assert await etcd.finish(etcd.store.offset()) == 0
    assert [each.timeout_s for each in etcd.requests[:4]] == [1.5, 3, 6, 12]


@pytest.mark.parametrize("code", [grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.FAILED_PRECONDITION], ids=["3.4", "3.6"])
async def test_a_learner_is_left_for_another_member(etcd, code):
    etcd.responses["Range"] = [build_error("etcdserver: rpc not supported for learner", code), pb.RangeResponse()]
    await etcd.finish(etcd.store.read("/a"))
    assert [each.member for each in etcd.list_requests("Range")[:2]] == ["one:1", "two:1"]


async def test_a_write_below_an_earlier_revision_is_not_acknowledged_and_ends_the_store(etcd):
    etcd.store.calls.on_rollback = notified = Mock()
    etcd.responses = {"Range": [build_range(DONE.header.revision + 1)], "Txn": [DONE]}
    for _ in range(2):
        with pytest.raises(OutcomeUnknown, match="went back from 21 to 20"):
            await etcd.finish(etcd.store.commit(Put("/a", b"")))
    assert len(etcd.list_requests("Txn")) == notified.call_count == 1


async def test_a_lagging_member_or_a_late_response_is_no_rollback(etcd):
    async def respond_late():
        await etcd.clock.sleep(1)
        return build_range(5)

    etcd.responses = {"Range": [build_range(5), respond_late, build_range(9)], "Status": [pb.StatusResponse(dbSize=7)]}
    await etcd.store.offset()
    await etcd.finish(asyncio.gather(etcd.store.read("/a"), etcd.store.read("/b")))
    assert await etcd.store.size_bytes() == 7
    etcd.streams = [[pb.WatchResponse(created=True, header={"revision": 3}), build_events(10)]]
    assert await etcd.finish(collect(etcd.store.watch("/", after=9), 1)) == [10]
    assert etcd.store.calls.rollback is None


@pytest.mark.parametrize("mark", [b"ours", b"another write"])
async def test_a_resumed_watch_notices_a_rollback_although_the_revision_has_caught_up(etcd, mark):
    seen = build_events(7, key=b"/p.revision", value=b"ours")
    etcd.streams = [[seen], [pb.WatchResponse(created=True), build_events(8)]]
    stored = build_range(9, key=b"/p.revision", value=mark, create_revision=7, mod_revision=7)
    etcd.responses["Range"] = [build_range(6), build_range(9), stored]
    watching = etcd.finish(collect(etcd.store.watch("/", after=6), 1))
    if mark == b"ours":
        assert await watching == [8]
    else:
        with pytest.raises(Unavailable, match="lost the write of revision 7"):
            await watching
