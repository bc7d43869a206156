"""Changed configuration files: they are used at once, or rejected, which shows in the metrics."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from kajitori.apiserver.external.reload import (
    POLL_INTERVAL_S,
    SETTLE_S,
    Reload,
    Reloader,
    ReloadMetrics,
    server_id_hash,
)
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.clock import VirtualClock
from kajitori.kit.exposition import exposition
from kajitori.kit.files import replace_file
from kajitori.kit.inotify import DirectoryWatch


class Reported:
    """A watch of directories that reports a change when the test says so."""

    def __init__(self, *directories: Path) -> None:
        self._changed = asyncio.Event()

    def wake(self) -> None:
        self._changed.set()

    async def wait(self) -> None:
        await self._changed.wait()
        self._changed.clear()

    def __enter__(self) -> Reported:
        return self

    def __exit__(self, *reason: object) -> None: ...


def untold(*directories: Path) -> Reported:
    raise OSError(24, "inotify: too many watches on this machine")


class WatchedFile:
    """One file `f`. `taken` lists the contents that were loaded; the content `bad` is rejected."""

    def __init__(self, folder: Path) -> None:
        self.clock = VirtualClock()
        self.file = folder / "f"
        self.write(b"one")
        self.taken: list[bytes] = []
        self.metrics = ReloadMetrics("authorization_config_controller", self.clock, b"one")
        self.reload = Reload("f", (self.file,), self.take_up, self.metrics)
        self.watch = Reported()
        self.task = asyncio.create_task(Reloader([self.reload], self.clock, lambda *_: self.watch).run())

    def write(self, content: bytes) -> None:
        replace_file(self.file, content)
        if hasattr(self, "watch"):
            self.watch.wake()

    async def take_up(self) -> None:
        content = self.file.read_bytes()
        if content == b"bad":
            raise BadConfiguration("f: bad")
        self.taken.append(content)

    def shown(self) -> dict[str, str]:
        lines = exposition(self.metrics.families(), False).decode().splitlines()
        return dict(line.rsplit(" ", 1) for line in lines if not line.startswith("#"))

    def count(self, status: str) -> str:
        labels = f'{{status="{status}",apiserver_id_hash="{server_id_hash()}"}}'
        return self.shown().get(f"apiserver_authorization_config_controller_automatic_reloads_total{labels}", "0")


@asynccontextmanager
async def watched_file(folder: Path) -> AsyncIterator[WatchedFile]:
    watched = WatchedFile(folder)
    await watched.clock.settle()
    yield watched
    watched.task.cancel()
    await asyncio.gather(watched.task, return_exceptions=True)


async def test_changed_file_is_reloaded_immediately_and_only_then(tmp_path: Path) -> None:
    async with watched_file(tmp_path) as watched:
        await watched.clock.advance(10 * POLL_INTERVAL_S)
        assert watched.taken == []
        watched.write(b"two")
        await watched.clock.advance(SETTLE_S)
        assert watched.taken == [b"two"]
        assert watched.count("success") == "1"


async def test_polling_finds_a_change_that_inotify_missed(tmp_path: Path) -> None:
    async with watched_file(tmp_path) as watched:
        for watch in (lambda *_: Reported(), untold):
            taken: list[bytes] = []

            async def take_up(taken: list[bytes] = taken) -> None:
                taken.append(watched.file.read_bytes())

            watched.write(b"one")
            task = asyncio.create_task(Reloader([Reload("f", (watched.file,), take_up)], watched.clock, watch).run())  # type: ignore[arg-type]
            await watched.clock.settle()
            watched.write(b"two")
            await watched.clock.advance(POLL_INTERVAL_S - 1)
            assert taken == []
            await watched.clock.advance(1 + SETTLE_S)
            assert taken == [b"two"]
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)


async def test_inotify_reports_changed_and_replaced_files(tmp_path: Path) -> None:
    try:
        watch = DirectoryWatch(tmp_path)
    except OSError as error:
        pytest.skip(str(error))
    with watch:
        for change in (lambda: (tmp_path / "f").write_bytes(b"one"), lambda: replace_file(tmp_path / "f", b"two")):
            change()
            await watch.wait()


async def test_invalid_file_is_counted_once_and_changes_nothing(tmp_path: Path) -> None:
    async with watched_file(tmp_path) as watched:
        before = watched.shown()
        watched.write(b"bad")
        await watched.clock.advance(5 * POLL_INTERVAL_S)
        assert (watched.taken, watched.count("failure")) == ([], "1")
        name = "apiserver_authorization_config_controller_last_config_info"
        assert [line for line in watched.shown() if line.startswith(name)] == [x for x in before if x.startswith(name)]
        watched.write(b"good")
        await watched.clock.advance(SETTLE_S)
        assert (watched.taken, watched.count("success")) == ([b"good"], "1")


async def test_missing_file_is_retried(tmp_path: Path) -> None:
    async with watched_file(tmp_path) as watched:
        watched.file.unlink()
        watched.watch.wake()
        await watched.clock.advance(SETTLE_S)
        assert watched.count("failure") == "1"
        watched.write(b"one")
        await watched.clock.advance(POLL_INTERVAL_S + SETTLE_S)
        assert watched.taken == []  # the content is the same as before
        watched.write(b"two")
        await watched.clock.advance(SETTLE_S)
        assert watched.taken == [b"two"]


@pytest.mark.parametrize(("read_after_s", "reloads"), [(-1.0, 1), (1.0, 0)])
async def test_file_changed_during_startup_is_reloaded(tmp_path, read_after_s, reloads):
    path, taken = tmp_path / "config", []
    path.write_text("new")

    async def take_up():
        taken.append(1)

    reload = Reload("the configuration", (path,), take_up)
    reload.recheck_since(path.stat().st_ctime + read_after_s)
    await reload.check()
    assert len(taken) == reloads
