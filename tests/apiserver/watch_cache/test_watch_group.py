"""Watchers that get the same lines: each has its own position in one log."""

import asyncio

import pytest

from kajitori.apiserver.watch_cache import broadcast as audiences
from kajitori.apiserver.watch_cache.broadcast import SMALL_GROUP_MAX, Outboxes, WatchGroup
from kajitori.apiserver.watch_cache.dispatch import WATCHERS_PER_TURN, Outbox
from kajitori.apiserver.watch_cache.entry import ADDED, CachedEvent, Entry
from kajitori.apiserver.watch_cache.selection import Selection
from kajitori.kit.clock import VirtualClock


class Member:
    """Reads the audience's lines, unless it is slow."""

    def __init__(self, group: WatchGroup, is_live: bool = True) -> None:
        self.at = 0
        self.is_live = is_live
        self.reported: list[bytes] = []
        self.writes = 0
        self.expired = ""
        self.closed = False
        self._group = group
        group.join(self)

    def catch_up(self) -> None:
        while self.at < self._group.end:
            lines = self._group.lines(self.at)
            self.at += len(lines)
            self.reported += lines
            self.writes += 1

    def expire(self, message: str) -> None:
        self.expired = message
        self._group.leave(self)

    def close(self) -> None:
        self.closed = True
        self._group.leave(self)


def event(number: int) -> CachedEvent:
    return CachedEvent(number, Entry("a", str(number), b'{"metadata":{}}', number), None)


class Stage:
    def __init__(self) -> None:
        self.clock = VirtualClock()
        self.emptied = 0
        outboxes = Outboxes(Outbox(), Outbox())
        self.group = WatchGroup(Selection(), lambda event, type: b"%d\n" % event.revision, outboxes, self._on_empty)

    def _on_empty(self) -> None:
        self.emptied += 1

    def show(self, *numbers: int) -> None:
        for number in numbers:
            self.group.push(event(number), ADDED)

    async def settle(self) -> None:
        for _ in range(50):
            await asyncio.sleep(0)
        await self.clock.advance(0.1)


@pytest.fixture
async def stage():
    return Stage()


def lines(*numbers: int) -> list[bytes]:
    return [b"%d\n" % number for number in numbers]


@pytest.mark.parametrize("size", [1, SMALL_GROUP_MAX, SMALL_GROUP_MAX + 1, 3 * WATCHERS_PER_TURN])
async def test_every_watcher_gets_every_event_once_and_in_order(stage, size: int) -> None:
    members = [Member(stage.group) for _ in range(size)]
    for number in range(1, 20):
        stage.show(number)
        await asyncio.sleep(0)
    await stage.settle()
    assert all(member.reported == lines(*range(1, 20)) for member in members)


async def test_simultaneous_events_are_one_write(stage) -> None:
    members = [Member(stage.group) for _ in range(3)]
    stage.show(1, 2, 3)
    await stage.settle()
    assert [member.writes for member in members] == [1, 1, 1]


async def test_late_watcher_gets_only_later_events(stage) -> None:
    early = Member(stage.group)
    stage.show(1)
    late = Member(stage.group)  # before the first line was sent
    stage.show(2)
    await stage.settle()
    assert early.reported == lines(1, 2) and late.reported == lines(2)


async def test_slow_watcher_blocks_nobody_and_misses_nothing(stage) -> None:
    slow, quick = Member(stage.group, is_live=False), Member(stage.group)
    stage.show(1)
    await stage.settle()
    stage.show(2)
    await stage.settle()
    assert quick.reported == lines(1, 2) and not slow.reported
    slow.catch_up()
    assert slow.reported == lines(1, 2)


async def test_large_lines_are_not_kept_for_a_slow_watcher(stage, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(audiences, "LINES_BYTES", 4 * len(lines(1)[0]))

    slow, quick = Member(stage.group, is_live=False), Member(stage.group)
    for number in range(1, 10):
        stage.show(number)
        await stage.settle()
    assert "fell 4 events behind" in slow.expired
    assert quick.reported == lines(*range(1, 10)) and not quick.expired
    assert stage.group.held == 0


async def test_watcher_too_far_behind_expires_and_others_continue(stage, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(audiences, "LINES_MAX", 4)

    slow, quick = Member(stage.group, is_live=False), Member(stage.group)
    for number in range(1, 11):
        stage.show(number)
        await stage.settle()
    assert "fell 4 events behind" in slow.expired
    assert quick.reported == lines(*range(1, 11)) and not quick.expired


async def test_backlog_larger_than_the_buffer_is_sent_in_chunks(stage, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(audiences, "WRITE_BYTES", 4)

    member = Member(stage.group)
    stage.show(1, 2, 3, 4, 5)
    await stage.settle()
    assert member.reported == lines(1, 2, 3, 4, 5) and member.writes == 3


async def test_failed_watcher_is_closed_and_others_still_get_events(stage) -> None:
    broken, whole = Member(stage.group), Member(stage.group)
    broken.catch_up = lambda: 1 / 0  # type: ignore[assignment,method-assign,return-value]
    stage.show(1)
    await stage.settle()
    stage.show(2)
    await stage.settle()
    assert broken.closed and whole.reported == lines(1, 2)


async def test_events_delivered_to_all_watchers_are_released(stage) -> None:
    slow, _quick = Member(stage.group, is_live=False), Member(stage.group)
    stage.show(1, 2, 3)
    await stage.settle()
    assert stage.group.held == 3
    slow.catch_up()
    stage.show(4)
    await stage.settle()
    assert stage.group.held == 1
    slow.catch_up()
    stage.show(5)
    slow.catch_up()
    await stage.settle()
    assert stage.group.held == 0


async def test_group_ends_when_its_last_watcher_leaves(stage) -> None:
    members = [Member(stage.group) for _ in range(2)]
    stage.show(1)
    members[0].close()
    assert not stage.emptied and stage.group.count == 1
    members[1].close()
    members[1].close()
    await stage.settle()
    assert stage.emptied == 1
