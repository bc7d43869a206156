"""Reads the logs of one pod, or of all pods of a workload or a selector. Pods and restarts that come later join in."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterator
from typing import NamedTuple, override

from kajitori.api.errors import StatusError
from kajitori.api.kinds.batch import CRON_JOB, JOB
from kajitori.api.meta import Object, name_of, status_of, uid_of
from kajitori.client.interface import Disconnected
from kajitori.client.paging import list_all
from kajitori.dashboard.cluster import Cluster, problem_of
from kajitori.dashboard.feed import Feed
from kajitori.dashboard.kept_logs import read_selected_runs
from kajitori.dashboard.params import Params, Target
from kajitori.history.pod_logs import is_job_of
from kajitori.kit.translations import Message, in_all_languages

LINES_MAX = 5000
"""Lines held for a slow tab. Beyond that the oldest are dropped, and the page gets their number."""
LINE_BYTES_MAX = 8192
"""Longer lines are cut, and end with an ellipsis."""
PODS_MAX = 20
TAIL_LINES_MIN = 500
"""The containers share `LINES_MAX` for their first lines, but each gets at least these."""
POLL_INTERVAL_S = 2.0
_KEPT_LINES_MAX, _KEPT_BYTES_MAX = 2000, 2 << 20
_STATUSES = ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses")


class Run(NamedTuple):
    """One start of a container."""

    uid: str
    pod: str
    container: str
    restarts: int


class LogFeed(Feed):
    """An update has `lines`, each with time, pod, container and text; `notes` explain the logs that are missing,
    and `cut` says that a log has earlier lines than those that were read. `kept` counts the runs of deleted pods and
    replaced containers, and `keptNotes` explain those that are missing.

    With `search`, the logs are read whole, and only the matching lines are sent. `hasLongLines` then says that the end
    of a line was not searched."""

    def __init__(self, cluster: Cluster, changed: Callable[[], None], params: Params) -> None:
        super().__init__(cluster, changed)
        self._pods = Target("v1", "pods", params.segment("namespace", required=True), params.segment("pod"))
        self._labels, self._container = params.text("labels"), params.text("container")
        self._params, self._search = params, params.text("search").lower()
        self._previous = params.flag("previous")
        self._follows = params.flag("follow") and not self._previous
        self._lines: deque[tuple[str, str, str, str]] = deque(maxlen=LINES_MAX)
        self._readers: dict[Run, asyncio.Task[bool]] = {}
        self._read_until: dict[Run, tuple[str, int]] = {}
        """The time of each run's last line, and the number of lines with that time."""
        self._notes: dict[Run, str] = {}
        self._kept_runs: int | None = None

    @override
    def take(self) -> Object:
        news = super().take()
        if self._lines:
            news["lines"] = list(self._lines)
            self._lines.clear()
        return news

    @override
    async def run(self) -> None:
        try:
            await super().run()
            await asyncio.gather(*self._readers.values())
            self._report(ended=True)
        finally:
            for reader in self._readers.values():
                reader.cancel()

    @override
    async def _follow(self) -> None:
        if self._kept_runs is None:
            self._kept_runs = 0 if self._previous else await self._read_kept()
        while True:
            pods, has_more = await self._list_pods()
            runs = dict(run for pod in pods for run in self._runs(pod))
            for run in self._readers.keys() - runs.keys():
                self._readers.pop(run).cancel()
                self._read_until.pop(run, None)
                self._note(run, "")
            tail = None if self._search else max(TAIL_LINES_MIN, LINES_MAX // (len(runs) or 1))
            for run, is_running in runs.items():
                reader = self._readers.get(run)
                if reader is None or (reader.done() and not reader.result()):
                    self._readers[run] = asyncio.create_task(self._read(run, is_running, tail))
            self._succeeded()
            self._report(sources=len(runs) + self._kept_runs, partial=has_more)
            if not self._follows:
                return
            await self._cluster.clock.sleep(POLL_INTERVAL_S)

    async def _list_pods(self) -> tuple[list[Object], bool]:
        """Return the living pods, and whether there are more than these."""
        if self._pods.name:
            return [await self._cluster.json(self._pods.path())], False
        labels = self._labels
        if self._params.text("kind") == CRON_JOB.kind:
            jobs = await list_all(self._cluster.client, JOB, self._pods.namespace)
            jobs.sort(key=lambda job: job["metadata"]["creationTimestamp"])
            names = [name_of(each) for each in jobs if is_job_of(each, self._params.segment("name"))]
            labels = f"job-name in ({','.join(names[-PODS_MAX:])})" if names else ""
            has_more_jobs = len(names) > PODS_MAX
        else:
            has_more_jobs = False
        if not labels:  # a deleted workload, or a CronJob without Jobs
            return [], False
        found = await self._cluster.json(self._pods.path(labelSelector=labels, limit=PODS_MAX))
        return found.get("items") or [], has_more_jobs or bool(found["metadata"].get("continue"))

    async def _read_kept(self) -> int:
        """Add the last kept lines of deleted pods and replaced containers. Returns the number of their runs."""
        tail_lines, limit_bytes = (None, None) if self._search else (_KEPT_LINES_MAX, _KEPT_BYTES_MAX)
        try:
            kept, notes = await read_selected_runs(
                self._cluster, self._params, tail_lines=tail_lines, limit_bytes=limit_bytes
            )
        except StatusError as error:
            self._report(keptNotes=[in_all_languages(Message(t"no log of a deleted pod was read: {error}"))])
            return 0

        runs = [each for each in kept.runs if each.get("lines")]
        lines: list[tuple[str, Run, str]] = []
        for each in runs:
            run = Run(each["podUid"], each["pod"], each["container"], each["restartCount"])
            lines += [(time, run, text) for time, text in each["lines"] if self._matches(run, text)]
        lines.sort(key=lambda line: line[0])
        for time, run, text in lines[-_KEPT_LINES_MAX:]:
            self._add(run, time, _shorten(text.encode()).decode(errors="replace"))
            self._advance(run, time)

        cut_runs = [each for each in runs if each["cut"]]
        if len(lines) > _KEPT_LINES_MAX or (not self._search and (kept.is_truncated or cut_runs)):
            self._report(cut=True)
        if self._search and kept.is_truncated:
            notes.append(Message("the logs of the oldest deleted pods were not searched: open one of them"))
        if self._search and cut_runs:
            notes.append(Message(t"logs of which nodes have kept only the end: {len(cut_runs)}"))
        self._report(kept=len(runs), keptNotes=[in_all_languages(each) for each in notes])
        return len(runs)

    def _matches(self, run: Run, text: str) -> bool:
        return self._search in f"{run.pod} {text}".lower()

    def _runs(self, pod: Object) -> Iterator[tuple[Run, bool]]:
        """The runs that have a log, and whether each still runs."""
        for field in _STATUSES:
            for status in status_of(pod).get(field) or ():
                state, has_ended_before = status.get("state") or {}, "terminated" in (status.get("lastState") or {})
                has_log = has_ended_before or (not self._previous and ("running" in state or "terminated" in state))
                if has_log and self._container in ("", status["name"]):
                    yield (
                        Run(uid_of(pod), name_of(pod), status["name"], status.get("restartCount", 0)),
                        "running" in state,
                    )

    def _log_path(self, run: Run, **options: object) -> str:
        pod = Target("v1", "pods", self._pods.namespace, run.pod)
        previous = self._previous and "true"
        return pod.path("log", container=run.container, timestamps="true", previous=previous, **options)

    async def _read(self, run: Run, is_running: bool, tail: int | None) -> bool:
        """Returns whether there is nothing more to read. Otherwise the next check starts a reader again."""
        path = self._log_path(run, tailLines=tail, follow=self._follows and "true")
        seen, repeated = self._read_until.get(run, ("", 0))
        first, count = b"", 0
        try:
            async with self._cluster.stream(path, "*/*") as (_, pieces):
                self._note(run, "")
                async for line in bounded_lines(pieces):
                    time, _space, text = line.decode(errors="replace").partition(" ")
                    if time == seen and repeated:
                        repeated -= 1
                    elif time >= seen:
                        self._advance(run, time)
                        if self._matches(run, text):
                            self._add(run, time, text)
                        elif len(line) > LINE_BYTES_MAX:
                            self._report(hasLongLines=True)
                    first, count = first or line, count + 1
                    # A followed log also reaches this number by growing, so the count alone proves nothing.
                    if count == tail and first != await self._read_first_line(run):
                        self._report(cut=True)
        except (StatusError, Disconnected) as error:
            self._note(run, str(error))
            return problem_of(error)["code"] in (400, 403, 404)
        return not is_running

    async def _read_first_line(self, run: Run) -> bytes:
        async with self._cluster.stream(self._log_path(run, limitBytes=2 * LINE_BYTES_MAX), "*/*") as (_, pieces):
            lines = [line async for line in bounded_lines(pieces)]
        return lines[0] if lines else b""

    def _note(self, run: Run, message: str) -> None:
        """An empty message withdraws the run's note."""
        had_one = self._notes.pop(run, None) is not None
        if message:
            self._notes[run] = f"{run.pod}/{run.container}: {message}"
        if message or had_one:
            self._report(notes=sorted(self._notes.values()))

    def _add(self, run: Run, time: str, text: str) -> None:
        if len(self._lines) == LINES_MAX:
            self._report(dropped=self._news.get("dropped", 0) + 1)
        self._lines.append((time, run.pod, run.container, text))
        self._changed()

    def _advance(self, run: Run, time: str) -> None:
        last, count = self._read_until.get(run, ("", 0))
        self._read_until[run] = time, count + 1 if time == last else 1


async def bounded_lines(pieces: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
    """Unlike the lines of a watch, those of a log may be endless, and the last one may lack its newline."""
    rest = b""
    async for piece in pieces:
        *whole, rest = (rest + piece).split(b"\n")
        rest = rest[: LINE_BYTES_MAX + 1]
        for line in whole:
            yield _shorten(line)
    if rest:
        yield _shorten(rest)


def _shorten(line: bytes) -> bytes:
    return line if len(line) <= LINE_BYTES_MAX else line[:LINE_BYTES_MAX] + "…".encode()
