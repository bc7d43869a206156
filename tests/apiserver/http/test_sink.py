"""Everything that is pushed in one turn of the event loop is written to the connection at once."""

import asyncio
import gzip

from kajitori.apiserver.http.sink import PENDING_BYTES_MAX, ResponseSink, SharedChunk
from kajitori.apiserver.requests.response import Response


class Connection:
    def __init__(self) -> None:
        self.writable = True
        self.written: list[bytes] = []

    def write(self, data: bytes) -> None:
        self.written.append(data)

    def stream_ended(self, *, chunked: bool, whole: bool) -> None:
        self.written.append(b"END" if whole else b"BROKEN OFF")


class Source:
    """Pushes data when the test says so, and counts how often it is asked for more."""

    asked = 0

    def start(self, sink: object) -> None: ...

    def resume(self) -> None:
        self.asked += 1

    def stop(self) -> None: ...


def sink(shared: SharedChunk | None = None) -> tuple[Connection, Source, ResponseSink]:
    connection, source = Connection(), Source()
    return connection, source, ResponseSink(connection, Response(source=source), True, shared or SharedChunk())


async def turn() -> None:
    await asyncio.sleep(0)


async def test_writes_of_one_loop_iteration_form_one_chunk() -> None:
    connection, _, to = sink()
    to.write(b"one\n")
    to.write(b"two\n")
    assert connection.written == []
    await turn()
    to.write(b"three\n")
    await turn()
    assert connection.written == [b"8\r\none\ntwo\n\r\n", b"6\r\nthree\n\r\n"]


async def test_an_expensive_source_gets_shorter_turns_that_share_a_write() -> None:
    connection, source = Connection(), Source()
    to = ResponseSink(connection, Response(source=source, bytes_per_turn=4), False, SharedChunk())
    for turns in (1, 2):
        while to.writable:
            to.write(b"abc")
        await turn()
        assert (connection.written, source.asked) == ([], turns)
    await turn()  # the source has nothing more
    assert (connection.written, source.asked, to.writable) == ([b"abc" * 4], 2, True)


async def test_broadcast_is_framed_once_and_written_immediately() -> None:
    shared = SharedChunk()
    (a, _, to_a), (b, _, to_b), (c, _, to_c) = sink(shared), sink(shared), sink(shared)
    lines = [b"1\n", b"2\n"]
    for to in (to_a, to_b):
        to.write_all(lines)
    to_c.write_all([b"2\n"])
    assert a.written[0] is b.written[0]
    assert c.written == [b"2\r\n2\n\r\n"]


async def test_broadcast_is_written_after_pending_data() -> None:
    connection, _, to = sink()
    to.write(b"backlog\n")
    to.write_all([b"news\n", b"more\n"])
    await turn()
    assert connection.written == [b"12\r\nbacklog\nnews\nmore\n\r\n"]


async def test_end_flushes_pending_data_and_stop_discards_it() -> None:
    (ended, _, to_ended), (stopped, _, to_stopped) = sink(), sink()
    to_ended.write(b"last\n")
    to_stopped.write(b"never\n")
    to_ended.end()
    to_stopped.stop()
    await turn()
    assert ended.written == [b"5\r\nlast\n\r\n", b"END"] and stopped.written == []


async def test_source_is_paused_and_resumed_by_backpressure() -> None:
    connection, source, to = sink()
    to.write(b"x" * PENDING_BYTES_MAX)
    assert not to.writable and source.asked == 0
    await turn()
    assert to.writable and source.asked == 1 and len(connection.written) == 1
    to.write(b"x" * PENDING_BYTES_MAX)
    connection.writable = False
    await turn()
    assert not to.writable and source.asked == 1  # the connection itself will ask for more


async def test_failed_write_closes_only_its_own_connection() -> None:
    (broken, _, to_broken), (whole, _, to_whole) = sink(), sink()
    broken.write = lambda data: 1 / 0  # type: ignore[assignment,method-assign,return-value]
    for to in (to_broken, to_whole):
        to.write(b"news\n")
    await turn()
    assert broken.written == [b"BROKEN OFF"] and len(whole.written) == 1


async def test_each_write_is_compressed_by_itself_and_only_for_a_client_that_asked() -> None:
    shared, lines, connection = SharedChunk(), [b"one\n", b"two\n"], Connection()
    plain, _, to_plain = sink(shared)
    to = ResponseSink(connection, Response(source=Source(), compresses_source=True), True, shared)
    for each in (to, to_plain):
        each.write_all(lines)
    to.write(b"three\n")
    await turn()
    members = [chunk.partition(b"\r\n")[2][:-2] for chunk in connection.written]
    assert list(map(gzip.decompress, members)) == [b"one\ntwo\n", b"three\n"]
    assert all(b"\0\0\xff\xff" in each for each in members)  # the flush that Go waits for
    assert plain.written == [b"8\r\none\ntwo\n\r\n"]
