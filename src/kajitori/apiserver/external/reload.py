"""Reloads configuration files when they change.

Files are checked when the kernel reports a change in their directory (inotify), so that a change counts at once and
nothing runs while nothing changes. They are also checked once a minute, as upstream does, because some file systems
report no changes (NFS, and others that another machine mounts). A check costs a few calls of stat; files are read only
when those differ. A file that cannot be used changes only the metrics and the log; it is tried again when it changes,
or, if it could not be read, at the next check.
"""

import asyncio
import contextlib
import hashlib
import logging
import socket
from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from kajitori.api.errors import StatusError
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.clock import Clock
from kajitori.kit.exposition import Family, Labels
from kajitori.kit.inotify import DirectoryWatch
from kajitori.kit.series import Counter

log = logging.getLogger(__name__)

POLL_INTERVAL_S = 60.0
SETTLE_S = 0.2
"""Pause between the first sign of a change and the check: files that belong together are written one after the
other."""
_FILE_TIME_S = 0.02
"""The times of files lag behind the clock by up to one tick of the kernel."""


def server_id_hash() -> str:
    """The label that tells servers apart in upstream's metrics. It is a digest, so that metrics do not reveal host
    names."""
    return f"sha256:{hashlib.sha256(f'apiserver-{socket.gethostname()}'.encode()).hexdigest()}"


class ReloadMetrics:
    """`apiserver_<controller>_automatic_reloads_total` and related metrics, under upstream's names."""

    def __init__(self, controller: str, clock: Clock, content: bytes) -> None:
        self._prefix = f"apiserver_{controller}_"
        self._clock = clock
        self._server = server_id_hash()
        self._hash = _digest(content)
        self._reloads = Counter(
            f"{self._prefix}automatic_reloads_total",
            "Reloads of the changed file, by success.",
            "status apiserver_id_hash",
        )
        self._last_s: dict[str, float] = {}

    def note(self, content: bytes | None) -> None:
        """Counts a reload. `content` is None if it failed."""
        status = "failure" if content is None else "success"
        self._reloads.add(status, self._server)
        self._last_s[status] = self._clock.now()
        if content is not None:
            self._hash = _digest(content)

    def families(self) -> Iterator[Family]:
        server = {"apiserver_id_hash": self._server}
        yield self._reloads.family

        def last() -> list[tuple[Labels, float]]:
            return [({"status": status, **server}, at_s) for status, at_s in self._last_s.items()]

        yield Family(
            f"{self._prefix}automatic_reload_last_timestamp_seconds",
            "gauge",
            "When the file was last reloaded, by success.",
            last,
        )
        yield Family(
            f"{self._prefix}last_config_info",
            "gauge",
            "The digest of the file in use; always 1.",
            lambda: [({**server, "hash": self._hash}, 1)],
        )


def _digest(content: bytes) -> str:
    return f"sha256:{hashlib.sha256(content).hexdigest()}"


@dataclass(slots=True)
class Reload:
    """Files that belong together, and the function that uses them when they change. `take_up` raises BadConfiguration,
    OSError, ValueError or StatusError for files that it cannot use, and then has changed nothing."""

    what: str
    files: Sequence[Path]
    take_up: Callable[[], Awaitable[None]]
    metrics: ReloadMetrics | None = None
    _seen: object = None
    _content: list[bytes] | None = field(default=None, repr=False)

    def __post_init__(self) -> None:
        with contextlib.suppress(OSError):
            self._seen, self._content = self._stats(), self._read()

    def recheck_since(self, read_s: float) -> None:
        """The files were read at this time or later. If one has changed since, the next check takes them up again."""
        with contextlib.suppress(OSError):
            if any(path.stat().st_ctime >= read_s - _FILE_TIME_S for path in self.files):
                self._seen = self._content = None

    def _stats(self) -> list[tuple[int, int, int]]:
        return [(found.st_mtime_ns, found.st_size, found.st_ino) for found in (path.stat() for path in self.files)]

    def _read(self) -> list[bytes]:
        return [path.read_bytes() for path in self.files]

    async def check(self) -> None:
        try:
            seen = self._stats()
            if seen == self._seen:
                return
            content = self._read()
            self._seen = seen
            if content == self._content:
                return
            self._content = content
            await self.take_up()
        except (BadConfiguration, OSError, ValueError, StatusError) as error:
            log.error("%s: cannot use the changed file; keeping the previous configuration: %s", self.what, error)
            self._note(None)
        else:
            log.info("%s: reloaded from %s", self.what, ", ".join(map(str, self.files)))
            self._note(b"".join(content))

    def _note(self, content: bytes | None) -> None:
        if self.metrics is not None:
            self.metrics.note(content)


class Reloader:
    """Checks the files until it is cancelled."""

    def __init__(
        self, reloads: Sequence[Reload], clock: Clock, watched: Callable[..., DirectoryWatch] = DirectoryWatch
    ) -> None:
        """`watched` starts watching directories, or raises OSError."""
        self._reloads = tuple(reloads)
        self._clock = clock
        self._watched = watched

    async def run(self) -> None:
        directories = sorted({path.parent for reload in self._reloads for path in reload.files})
        try:
            watch = self._watched(*directories)
        except OSError as error:
            log.warning("file changes are detected only once a minute: %s", error)
            while True:
                await self._clock.sleep(POLL_INTERVAL_S)
                await self._check_all()
        with watch:
            await self._check_all()
            while True:
                timer = self._clock.call_later(POLL_INTERVAL_S, watch.wake)
                await watch.wait()
                timer.cancel()
                await self._clock.sleep(SETTLE_S)
                await self._check_all()

    async def _check_all(self) -> None:
        for reload in self._reloads:
            try:
                await reload.check()
            except asyncio.CancelledError:
                raise
            except Exception:
                log.exception("%s: a changed file could not be reloaded", reload.what)
