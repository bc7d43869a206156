"""The lock and the memory of a rolling run: one Lease, which exists from its start until it has finished.

The run that the Lease names as its holder renews it. Another run takes it over when it has been released, or has not
changed for its duration by that run's own clock. Unlike a leader election, a run does not give up when it cannot renew:
the API may be down because of its own command. Instead, it writes the Lease before each command, which fails if another
run has taken over. That one continues with the same machine, so two machines are never down at once.
"""

import asyncio
import hashlib
import json
from contextlib import suppress
from dataclasses import asdict, dataclass, field, replace
from typing import Literal

from kajitori.api.errors import AlreadyExists, Conflict, NotFound, StatusError
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.meta import Object, annotations_of, spec_of, uid_of
from kajitori.api.times import micro_timestamp, parse_timestamp
from kajitori.client.interface import Client, Disconnected
from kajitori.kit.clock import Clock, within
from kajitori.kit.errors import CommandError
from kajitori.kit.terminal import printable
from kajitori.machines.rolling.plan import RollingOptions
from kajitori.machines.rolling.replicas import Baseline, Count, Workload
from kajitori.machines.rolling.waiting import report

NAME, NAMESPACE = "kajitori-rolling", "kube-system"
DURATION_S, RENEW_S = 30, 5.0
EXPIRY_HOURS = 24
"""After this time, the same command is a new task: last week's patches are not today's."""
_PROGRESS = "kajitori.io/progress"
_BASELINE_BYTES_MAX = 128 * 1024
"""Half of the limit for annotations. Beyond it, the workloads at the baseline's end are known only to this process."""

Phase = Literal["preparing", "running", "returning", "failed"]


@dataclass(slots=True)
class Turn:
    """The machine that a run has begun, with its state before the command."""

    machine: str
    baseline: Baseline = field(default_factory=dict)
    phase: Phase = "preparing"
    """Its command has not started, may be running, has succeeded, or has failed."""
    boot_id: str = ""
    version: str = ""


@dataclass(slots=True)
class Progress:
    """`task` identifies the command. A command may contain a password, so it is a digest, and one that is too
    short to confirm a guess."""

    task: str
    done: list[str] = field(default_factory=list)
    turn: Turn | None = None
    pending: list[str] = field(default_factory=list)
    """The machines that are not done, including those that this invocation leaves out with --only."""


def task_of(options: RollingOptions) -> str:
    return hashlib.sha256(json.dumps(options.command).encode()).hexdigest()[:6]


def continued(lease: Object | None, options: RollingOptions, now_s: float) -> Progress:
    """The progress with which a run begins. Raises CommandError if another command is halfway through."""
    task = task_of(options)
    if lease is None:
        return Progress(task)
    stored, renewed = progress_in(lease), spec_of(lease).get("renewTime")
    has_expired = bool(renewed and now_s - parse_timestamp(renewed) > EXPIRY_HOURS * 3600)
    if has_expired:
        report(f"starting over, because the unfinished run stopped more than {EXPIRY_HOURS} hours ago")
    elif stored.task == task and not options.start_over:
        return stored
    elif stored.done and not options.start_over:
        raise CommandError(
            f"a run with another command has finished only {printable(', '.join(stored.done))}: repeat that command to "
            "continue it, or add --start-over"
        )
    # The machine that was begun may still be cordoned or down, so it stays the first.
    return Progress(task, turn=stored.turn and replace(stored.turn, phase="preparing"))


def progress_in(lease: Object) -> Progress:
    """Raises CommandError."""
    try:
        document = json.loads(annotations_of(lease)[_PROGRESS])
        turn = None
        if stored := document["turn"]:
            baseline = {Workload(*workload): Count(*count) for workload, count in stored.pop("baseline", ())}
            turn = Turn(**stored, baseline=baseline)
        pending = document.get("pending", [turn.machine] if turn else [])
        return Progress(document["task"], list(map(str, document["done"])), turn, list(map(str, pending)))
    except (AttributeError, LookupError, TypeError, ValueError) as error:
        raise CommandError(
            f"the Lease {NAME} has no readable progress: delete it with `kubectl -n {NAMESPACE} delete lease {NAME}`"
        ) from error


def _encode(progress: Progress) -> str:
    document = asdict(progress)
    if progress.turn:
        rows = list(progress.turn.baseline.items())
        while len(json.dumps(rows)) > _BASELINE_BYTES_MAX:
            del rows[len(rows) // 2 :]
        document["turn"]["baseline"] = rows
    return json.dumps(document)


async def read_lease(client: Client) -> Object | None:
    with suppress(NotFound):
        return await client.get(LEASE, NAME, NAMESPACE)
    return None


def holder_of(lease: Object | None) -> str:
    return printable((lease or {}).get("spec", {}).get("holderIdentity") or "")


class RunLock:
    """`identity` is unique for each run. Requests raise StatusError and Disconnected."""

    def __init__(self, client: Client, clock: Clock, identity: str) -> None:
        self._client = client
        self._clock = clock
        self._identity = identity
        self._writing = asyncio.Lock()

    async def acquire(self, options: RollingOptions) -> Progress:
        """Raises CommandError if another run is active."""
        lease = await read_lease(self._client)
        if holder_of(lease):
            lease = await self._await_expiry(lease)
        progress = continued(lease, options, self._clock.now())
        try:
            if lease is None:
                new = {"apiVersion": LEASE.api_version, "kind": LEASE.kind, "metadata": {"name": NAME}}
                await self._client.create(LEASE, self._filled(new, progress, self._identity), NAMESPACE)
            else:
                await self._client.update(LEASE, self._filled(lease, progress, self._identity))
        except (AlreadyExists, Conflict) as error:
            raise CommandError("another rolling run has just started: wait until it has ended") from error
        return progress

    async def _await_expiry(self, held: Object | None) -> Object | None:
        report(f"waiting up to {DURATION_S} s to see whether the run of {holder_of(held)} is still active")
        for _ in range(DURATION_S):
            await self._clock.sleep(1.0)
            lease = await read_lease(self._client)
            if not holder_of(lease):
                return lease
            if lease != held:
                raise CommandError(
                    f"another rolling run is active, that of {holder_of(lease)}: wait until it has ended"
                )
        return held

    async def save(self, progress: Progress) -> None:
        """Raises CommandError if this run no longer has the lock."""
        async with self._writing:
            await self._client.update(LEASE, self._filled(await self._read_own(), progress, self._identity))

    async def keep(self, progress: Progress) -> None:
        """Renews the lock until cancelled. Its loss must not end a command halfway, so only the next `save` fails."""
        while True:
            await self._clock.sleep(RENEW_S)
            with suppress(StatusError, Disconnected, TimeoutError, CommandError):
                await within(self._clock, RENEW_S, self.save(progress))

    async def release(self, progress: Progress, *, is_finished: bool) -> None:
        """Keeps the progress of an unfinished run. Raises CommandError if this run no longer has the lock."""
        lease = await self._read_own()
        if is_finished or not (progress.done or progress.turn):
            revision = lease["metadata"]["resourceVersion"]
            await self._client.delete(LEASE, NAME, NAMESPACE, uid=uid_of(lease), resource_version=revision)
        else:
            await self._client.update(LEASE, self._filled(lease, progress, holder=""))

    async def _read_own(self) -> Object:
        lease = await read_lease(self._client)
        if lease is None or holder_of(lease) != self._identity:
            raise CommandError(f"this run has lost its lock, the Lease {NAME}, to {holder_of(lease) or 'another run'}")
        return lease

    def _filled(self, lease: Object, progress: Progress, holder: str) -> Object:
        metadata = {**lease["metadata"], "annotations": {_PROGRESS: _encode(progress)}}
        renewed = micro_timestamp(self._clock.now())
        spec = {"holderIdentity": holder, "leaseDurationSeconds": DURATION_S, "renewTime": renewed}
        return {**lease, "metadata": metadata, "spec": spec}
