"""Profiles of a process, read back as `go tool pprof` would."""

import asyncio
import gzip
import threading
import time
from collections.abc import Callable
from http import HTTPStatus

import pytest

from kajitori.api.protobuf.wire import fields
from kajitori.kit.clock import VirtualClock
from kajitori.serving.profiles import PREFIX, Profiles, encoded

WORK_S = 0.5
"""CPU time, which a busy machine does not shorten."""


def read(body: bytes) -> dict[int, list[object]]:
    found: dict[int, list[object]] = {}
    for number, value in fields(memoryview(gzip.decompress(body))):
        found.setdefault(number, []).append(bytes(value) if isinstance(value, memoryview) else value)
    return found


def test_a_profile_names_functions_files_and_values() -> None:
    code = read.__code__
    profile = read(encoded({((code, 20),): (3, 30_000_000)}, ("samples/count", "cpu/nanoseconds"), 5, 10_000_000))
    texts = profile[6]
    assert texts[0] == b"" and b"read" in texts and __file__.encode() in texts
    (sample,) = profile[2]
    assert isinstance(sample, bytes)
    locations, values = (bytes(value) for _, value in fields(memoryview(sample)) if isinstance(value, memoryview))
    assert locations == b"\1"
    assert values == b"\3\x80\x87\xa7\x0e"
    assert len(profile[1]) == 2 and profile[10] == [5 * 10**9] and profile[12] == [10_000_000]


async def wait_for_a_wish(wish: asyncio.Event) -> None:
    await wish.wait()


async def test_tasks_are_shown_with_what_they_wait_for() -> None:
    wish = asyncio.Event()
    waiting = [asyncio.create_task(wait_for_a_wish(wish)) for _ in range(3)]
    await asyncio.sleep(0)
    response = await Profiles(VirtualClock()).respond(f"{PREFIX}/goroutine", {"debug": ["2"]})
    binary = await Profiles(VirtualClock()).respond(f"{PREFIX}/goroutine", {})
    assert b"wait_for_a_wish" in read(binary.body)[6]
    wish.set()
    await asyncio.gather(*waiting)
    text = response.body.decode()
    assert text.startswith("3 tasks:\n    Event.wait\n")
    assert "wait_for_a_wish" in text


@pytest.mark.parametrize(
    ("path", "query", "status"),
    [("", {}, 200), ("/", {}, 200), ("/cmdline", {}, 200), ("/heap", {}, 404), ("/profile", {"seconds": ["301"]}, 400)],
)
async def test_each_page_responds_with_its_status(path: str, query: dict[str, list[str]], status: int) -> None:
    response = await Profiles(VirtualClock()).respond(PREFIX + path, query)
    assert response.status == HTTPStatus(status)


class UntilWorked(VirtualClock):
    """Lets a profile take as long as a thread needs for its work, and not the seconds that were asked for."""

    def __init__(self) -> None:
        super().__init__()
        self.worked = asyncio.Event()

    async def sleep(self, seconds: float) -> None:
        await self.worked.wait()


def work(done: Callable[[], object]) -> None:
    while time.thread_time() < WORK_S:
        sum(range(1000))
    done()


async def test_a_cpu_profile_finds_the_work_of_a_thread_and_is_the_only_one() -> None:
    clock, loop = UntilWorked(), asyncio.get_running_loop()
    profiles = Profiles(clock)
    asked = asyncio.create_task(profiles.respond(f"{PREFIX}/profile", {}))
    await asyncio.sleep(0)
    second = await profiles.respond(f"{PREFIX}/profile", {})
    threading.Thread(target=work, args=(lambda: loop.call_soon_threadsafe(clock.worked.set),)).start()
    body, second = (await asked).body, second.status
    assert second == HTTPStatus.INTERNAL_SERVER_ERROR
    assert b"work" in read(body)[6]
