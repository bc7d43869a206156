"""Several replicas of one SQLite store. The contract of a single one is tested with the other backends."""

import asyncio

import pytest

from kajitori.storage.interface import ABSENT, FIRST, Conflict, OutcomeUnknown, Put, Unavailable
from tests.support.storage.replicas import hosted, stalled


async def take(replica, count):
    events = replica.watch("", FIRST)
    found = [await anext(events) for _ in range(count)]
    await events.aclose()
    return found


async def test_one_of_the_competing_replicas_wins_and_all_get_its_note(tmp_path):
    async with hosted(tmp_path / "db") as host:
        replicas = [await host.replica() for _ in range(3)]
        commits = [each.commit(Put("/a", b"%d" % n, b"note %d" % n), ABSENT) for n, each in enumerate(replicas)]
        results = await asyncio.gather(*commits, return_exceptions=True)
        winner = results.index(FIRST + 1)
        assert [each.current.value for each in results if isinstance(each, Conflict)] == [b"%d" % winner] * 2
        assert [(await take(each, 1))[0].note for each in replicas] == [b"note %d" % winner] * 3


async def test_a_replica_knows_of_an_acknowledged_write_before_it_has_the_event(tmp_path):
    async with hosted(tmp_path / "db") as host:
        writer, reader = await host.replica(), await host.replica()
        with stalled(reader):
            assert await writer.commit(Put("/a", b"1")) == reader.known_revision() == FIRST + 1


async def test_a_stalled_replica_costs_bounded_memory_and_misses_nothing(tmp_path):
    async with hosted(tmp_path / "db", buffer_bytes=100_000) as host:
        writer, slow = await host.replica(), await host.replica()
        watching = asyncio.create_task(take(slow, 60))
        assert {link._transport.get_write_buffer_limits()[1] for link in host.host._links} == {100_000}
        with stalled(slow):
            for number in range(60):
                await writer.commit(Put(f"/{number}", bytes(50_000)))
            assert max(link._transport.get_write_buffer_size() for link in host.host._links) < 160_000
        assert [event.key for event in await watching] == [f"/{number}" for number in range(60)]


async def test_a_write_that_the_host_did_not_confirm_is_reported_as_unsure(tmp_path):
    async with hosted(tmp_path / "db") as host:
        replica, other = await host.replica(), await host.replica()
        replica._link._transport.pause_reading()
        writing = asyncio.create_task(replica.commit(Put("/a", b"1")))
        await take(other, 1)
        replica._link.close()
        with pytest.raises(OutcomeUnknown, match="may have been applied"):
            await writing
        with pytest.raises(Unavailable, match="main process"):
            replica.known_revision()


async def test_a_failed_write_and_the_end_of_the_store_reach_the_replica(tmp_path, monkeypatch):
    def full(events):
        raise Unavailable("the disk is full")

    async with hosted(tmp_path / "db") as host:
        replica = await host.replica()
        with monkeypatch.context() as patch, pytest.raises(Unavailable, match="the disk is full"):
            patch.setattr(host.storage._writer._statements, "store", full)
            await replica.commit(Put("/a", b"1"))
        assert await replica.commit(Put("/a", b"1"), ABSENT) == FIRST + 1
        await host.storage.close()
        with pytest.raises(Unavailable, match="the store is closed"):
            await take(replica, 2)
        with pytest.raises(Unavailable, match="the store is closed"):
            await replica.revision()


async def test_events_that_the_host_could_not_read_are_fetched_later(tmp_path, monkeypatch):
    """A group of more than 8 MiB does not fit into the host's memory of events."""
    async with hosted(tmp_path / "db") as host:
        replica, reader = await host.replica(), host.storage._reader

        def fails_once(prefix, after):
            monkeypatch.undo()
            raise Unavailable("an I/O error")

        monkeypatch.setattr(reader, "events", fails_once)
        await asyncio.gather(*(replica.commit(Put(f"/{number}", bytes(3 << 20))) for number in range(6)))
        assert [event.key for event in await take(replica, 6)] == [f"/{number}" for number in range(6)]
        assert reader.events is not fails_once
