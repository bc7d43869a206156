"""Merges the logs of a workload's pods, living and deleted, for `kajitori logs KIND/NAME`."""

import asyncio
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import NamedTuple, override
from urllib.parse import urlencode

from kajitori.api.errors import Forbidden, NotFound
from kajitori.api.kinds import batch, core
from kajitori.api.meta import Object, controller_of, name_of, status_of
from kajitori.api.objects.kept_logs import Run, list_owners
from kajitori.api.times import parse_timestamp
from kajitori.client.discovery import discover
from kajitori.client.interface import Client
from kajitori.client.kinds import named
from kajitori.client.paging import list_all
from kajitori.client.verbs import error_of
from kajitori.client.wire import WireResponse
from kajitori.history.kept_logs import LogQuery, read_kept_runs
from kajitori.history.reading import NoJournal
from kajitori.history.reading import changes as read_changes
from kajitori.kit.translations import Message

LIVING_LINES_MAX = 100_000
"""Of each running container. All lines are held in memory, to be sorted."""
_READS_AT_ONCE = 8
_DELETED_JOBS_MAX, _NAMES_SHOWN = 100, 5
"""Each Job costs a query of the journal. The oldest are left out, with a note."""
_STATUSES = ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses")


class Line(NamedTuple):
    time_s: float
    time: str
    pod: str
    container: str
    text: str

    @override
    def __str__(self) -> str:
        return f"{self.time} {self.pod}/{self.container} {self.text}"


@dataclass(slots=True)
class MergedLog:
    lines: list[Line] = field(default_factory=list)
    """The oldest first."""
    notes: list[str] = field(default_factory=list)
    """What is missing, and why."""
    has_failed_reads: bool = False


async def read_merged_log(client: Client, kind: str, name: str, wanted: LogQuery) -> MergedLog:
    """`kind` is a word as kubectl accepts it. Raises LookupError, StatusError and Disconnected."""
    resource = named(kind, (core.POD,)) or named(kind, (await discover(client)).resources)
    if resource is None:
        raise LookupError(f"the server has no kind {kind}: see `kajitori kubectl api-resources`")
    merged = MergedLog()
    if resource is core.POD:
        query = replace(wanted, pod=name)
    else:
        query = replace(wanted, owners=await find_owners(client, resource.kind, name, wanted.namespace, merged.notes))

    # The living pods come first: one that goes between the two reads is then among the kept ones.
    pods = await _list_pods(client, query, merged)
    unread = await _read_living(client, pods, query, merged)
    kept = await read_kept_runs(client, query)
    seen = set(merged.lines)
    for run in kept.runs:
        lines = [_line(run["pod"], run["container"], time, text) for time, text in run.get("lines", ())]
        merged.lines += [each for each in lines if each not in seen]
        unread.pop((run["pod"], run["container"]), None)
        if note := _describe_missing(run, query):
            merged.notes.append(note)

    merged.notes += [f"{pod}/{container}: {problem}" for (pod, container), problem in unread.items()]
    merged.notes += [f"node {node} did not respond, so logs of its deleted pods may be missing" for node in kept.unread]
    merged.has_failed_reads |= bool(unread or kept.unread)
    if kept.is_truncated:
        merged.notes.append("the logs of the oldest deleted pods were left out: name a pod, or use --tail")
    if not pods and not kept.runs and not merged.has_failed_reads:
        await _check_existence(client, resource.path(query.namespace, name), f"{kind}/{name}", query)
    merged.lines.sort(key=lambda line: line.time_s)
    if query.tail_lines is not None:
        del merged.lines[: max(len(merged.lines) - query.tail_lines, 0)]
    return merged


def _line(pod: str, container: str, time: str, text: str) -> Line:
    return Line(parse_timestamp(time), time, pod, container, text)


async def find_owners(client: Client, kind: str, name: str, namespace: str, notes: list[str]) -> list[str]:
    """Return `LogQuery.owners` for a workload, and add to `notes` what may be missing.

    `kubectl create job --from` gives a Job any name, which then does not show its CronJob.
    """
    owners = [f"{kind}/{name}"]
    if kind == batch.CRON_JOB.kind:
        try:
            jobs = await list_all(client, batch.JOB, namespace)
            jobs += await _read_deleted_jobs(client, namespace, {name_of(each) for each in jobs}, notes)
        except Forbidden as error:
            notes.append(Message(t"runs that were started by hand may be missing: {error.message}"))
        else:
            owners += [f"Job/{name_of(each)}" for each in jobs if is_job_of(each, name)]
    return owners


def is_job_of(job: Object, cron_job: str) -> bool:
    owner = controller_of(job) or {}
    return (owner.get("kind"), owner.get("name")) == ("CronJob", cron_job)


async def _read_deleted_jobs(client: Client, namespace: str, existing: set[str], notes: list[str]) -> list[Object]:
    """The last state, from the journal, of the deleted Jobs that have a kept log and no CronJob in their name."""
    runs = (await read_kept_runs(client, LogQuery(namespace=namespace, tail_lines=0))).runs
    sole_owners = (run["owners"][0].partition("/") for run in reversed(runs) if len(run["owners"]) == 1)
    names = list(dict.fromkeys(name for kind, _, name in sole_owners if kind == "Job" and name not in existing))
    jobs: list[Object] = []
    with suppress(NoJournal):
        for name in names[:_DELETED_JOBS_MAX]:
            changes = (await read_changes(client, namespace, "jobs.batch", name, limit=1, detail="states"))["items"]
            if job := changes and (changes[0]["before"] or changes[0]["after"]):
                jobs.append(job)
    if unknown := sorted(set(names) - {name_of(each) for each in jobs}):
        listed = ", ".join(unknown[:_NAMES_SHOWN]) + (", …" if len(unknown) > _NAMES_SHOWN else "")
        notes.append(Message(t"deleted Jobs whose CronJob is not known were left out: {listed}"))
    return jobs


async def _list_pods(client: Client, query: LogQuery, merged: MergedLog) -> list[Object]:
    try:
        if query.pod:
            return [await client.get(core.POD, query.pod, query.namespace)]
        pods = await list_all(client, core.POD, query.namespace)
    except NotFound:
        return []
    except Forbidden as error:
        merged.notes.append(f"the logs of existing pods were not read: {error.message}")
        merged.has_failed_reads = True
        return []
    return [pod for pod in pods if any(owner in query.owners for owner in list_owners(pod))]


async def _read_living(
    client: Client, pods: list[Object], query: LogQuery, merged: MergedLog
) -> dict[tuple[str, str], str]:
    """Add the lines of each container's last run. Returns the errors, by pod and container. Raises Forbidden."""
    unread: dict[tuple[str, str], str] = {}
    limit = asyncio.Semaphore(_READS_AT_ONCE)
    tail_lines = LIVING_LINES_MAX if query.tail_lines is None else min(query.tail_lines, LIVING_LINES_MAX)

    async def read(pod: str, container: str) -> None:
        options = urlencode({"container": container, "timestamps": "true", "tailLines": tail_lines, **query.since})
        async with limit:
            response = WireResponse(*await client.raw("GET", f"{core.POD.path(query.namespace, pod, 'log')}?{options}"))
        if response.status == 403:
            raise error_of(response)
        if response.status != 200:
            unread[pod, container] = error_of(response).message
            return
        lines = list(_parse_lines(pod, container, response.body))
        merged.lines += lines
        if len(lines) == LIVING_LINES_MAX:
            merged.notes.append(f"{pod}/{container}: only the last {len(lines):,} lines were read")

    sources = [(name_of(pod), name) for pod in pods for name in _started(pod) if query.container in ("", name)]
    for result in await asyncio.gather(*(read(*source) for source in sources), return_exceptions=True):
        if result is not None:
            raise result
    return unread


def _started(pod: Object) -> Iterator[str]:
    for status in (each for statuses in _STATUSES for each in status_of(pod).get(statuses) or ()):
        if "waiting" not in (status.get("state") or {}) or status.get("lastState"):
            yield status["name"]


def _parse_lines(pod: str, container: str, body: bytes) -> Iterator[Line]:
    for line in body.decode(errors="replace").split("\n"):
        time, _, text = line.partition(" ")
        with suppress(ValueError):  # the body ends with a newline
            yield _line(pod, container, time, text)


def _describe_missing(run: Run, query: LogQuery) -> str | None:
    source = f"{run['pod']}/{run['container']}"
    if not run["started"]:
        return f"{source} never started: {run['message'] or run['reason']}"
    if run["cut"] and query.tail_lines is None and run.get("lines"):
        return f"{source}: its lines before {run['lines'][0][0]} were not kept"
    return None


async def _check_existence(client: Client, path: str, subject: str, query: LogQuery) -> None:
    """An empty log must not hide a misspelt name. Raises LookupError."""
    status, _, _ = await client.raw("GET", path)
    if status == 404:
        period = " from that time" if query.since else ""
        raise LookupError(
            f"{subject} was not found in the namespace {query.namespace}, and no node keeps a log of it{period}: "
            "check the name and -n"
        )
