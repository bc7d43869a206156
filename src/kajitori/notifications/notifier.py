"""Scans the cluster, and delivers the news to each destination in a separate task."""

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from itertools import count
from typing import NamedTuple

from kajitori.api.errors import StatusError
from kajitori.api.kinds.core import SECRET
from kajitori.api.meta import Object, controller_of, namespace_of
from kajitori.client.cache import Cache
from kajitori.client.informer import without_managers
from kajitori.client.interface import Client, Disconnected
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock, within
from kajitori.kit.threads import in_own_thread
from kajitori.kit.translations import Message
from kajitori.notifications.delivery import DeliveryFailed, deliver
from kajitori.notifications.ledger import Ledger, Outbox
from kajitori.notifications.problems import CLUSTER, Problem, list_problems
from kajitori.notifications.settings import NAME, NAMESPACE, Destination, Settings, parse_settings
from kajitori.notifications.signs import Signs
from kajitori.notifications.space import SpaceWatch
from kajitori.notifications.state import LEDGER, encode_state, read_state, write_state
from kajitori.notifications.wording import Note
from kajitori.why.explanation import Ref
from kajitori.why.scan import scan
from kajitori.why.view import View


class Pace(NamedTuple):
    """Scans are `pause_s` apart, or further if this process would use more than its `share` of a core for them."""

    pause_s: float
    share: float

    def choose_pause_s(self, cost_s: float) -> float:
        return max(self.pause_s, cost_s / self.share)


URGENT, TROUBLED, QUIET = Pace(30.0, 1 / 20), Pace(120.0, 1 / 400), Pace(900.0, 1 / 2000)
"""After a sign, or while a problem is about to be reported or to end; while there is a problem; and otherwise. A scan
costs the API server and the nodes about eight times as much as this process."""
_CHECKS_PER_FORECAST = 10
CHECK_S = 30.0
"""How often the signs and the settings are checked."""
SCAN_LIMIT_S, SAVE_LIMIT_S = 300.0, 10.0
HEARTBEAT_S = 60.0
RETRY = Backoff(initial_s=15.0, max_s=300.0)

Send = Callable[[Destination, Note], Awaitable[None]]
"""Raises DeliveryFailed."""
ReadProblems = Callable[[], Awaitable[Sequence[Problem]]]

logger = logging.getLogger(__name__)


async def send_in_thread(destination: Destination, note: Note) -> None:
    await in_own_thread(partial(deliver, destination, note))


def _name_top(obj: Object) -> Ref:
    """Return the object's controller, which may be gone, or else the object."""
    if owner := controller_of(obj):
        return Ref(owner["apiVersion"].rpartition("/")[0], owner["kind"], namespace_of(obj), owner["name"])
    return Ref.of(obj)


class Notifier:
    """`option` selects the cluster in a command. `read_more` returns the problems that the API does not show."""

    def __init__(
        self,
        client: Client,
        clock: Clock,
        *,
        option: str = "",
        send: Send = send_in_thread,
        read_more: ReadProblems | None = None,
        cpu_time: Callable[[], float] = time.process_time,
    ) -> None:
        self._client, self._clock, self._option = client, clock, option
        self._send, self._read_more, self._cpu_time = send, read_more, cpu_time
        self._cache = Cache(client, clock, trim=without_managers)
        self._secrets = self._cache.informer(SECRET, namespace=NAMESPACE, field_selector=f"metadata.name={NAME}")
        self._signs = Signs(self._cache, clock)
        self._space = SpaceWatch()
        self._ledger = Ledger(option)
        self._errors: dict[str, str] = {}
        self._saved: dict[str, str] = {}
        self._saving = asyncio.Lock()
        self._senders: dict[tuple[str, Destination], asyncio.Task[None]] = {}
        self._is_blind = True
        """The last scan has failed, or none has ended yet."""

    async def run(self) -> None:
        """Runs until it is cancelled. Raises ValueError for malformed settings."""
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self._cache.run())
            await self._cache.synced()
            await self._restore()
            tasks.create_task(self._keep_scanning())
            while True:
                self._follow_settings(tasks)
                await self._save()
                await self._clock.sleep(CHECK_S)

    @property
    def _secret(self) -> Object | None:
        return next(iter(self._secrets.list()), None)

    @property
    def _settings(self) -> Settings:
        return parse_settings(self._secret)

    async def _restore(self) -> None:
        self._saved = await read_state(self._client)
        try:
            if LEDGER in self._saved:
                self._ledger.restore(self._saved[LEDGER])
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            logger.warning("the ConfigMap %s is malformed (%r), so messages may be repeated", NAME, error)

    async def _save(self) -> None:
        """A failure must not hold up a message, which may well be about that failure."""
        async with self._saving:
            data = encode_state(self._ledger.encode(), self._errors)
            try:
                if data != self._saved and (secret := self._secret):
                    await within(self._clock, SAVE_LIMIT_S, write_state(self._client, data, secret))
                    self._saved = data
            except (StatusError, Disconnected, TimeoutError) as error:
                logger.warning("cannot save the ConfigMap %s yet: %r", NAME, error)

    def _follow_settings(self, tasks: asyncio.TaskGroup) -> None:
        destinations = self._settings.destinations
        for name, destination in self._senders.keys() - destinations.items():
            self._senders.pop((name, destination)).cancel()
            self._errors.pop(name, None)
        for name in self._ledger.outboxes.keys() - destinations.keys():
            del self._ledger.outboxes[name]
        for name, destination in destinations.items() - self._senders.keys():
            work = self._keep_beating if destination.is_heartbeat else self._keep_delivering
            self._senders[name, destination] = tasks.create_task(work(name, destination))

    async def _keep_scanning(self) -> None:
        while True:
            began_s = self._cpu_time()
            problems, is_complete = await self._find_problems()
            cost_s = self._cpu_time() - began_s
            self._ledger.observe(problems, self._settings, self._clock.now(), is_complete=is_complete)
            await self._save()
            logger.debug("a scan found %d problems in %.2f s of CPU time", len(problems), cost_s)
            await self._wait_for_reason(cost_s)

    async def _wait_for_reason(self, cost_s: float) -> None:
        """Return when the next scan is due."""
        has_news = self._ledger.is_undecided
        for checks in count(1):
            await self._clock.sleep(CHECK_S)
            has_news |= self._signs.take_news() or self._secrets.is_failing
            if checks % _CHECKS_PER_FORECAST == 0:
                has_news |= await self._space.refresh(self._client, self._clock)
            is_troubled = self._ledger.has_problems or self._signs.has_stuck_pods
            pace = URGENT if has_news else TROUBLED if is_troubled else QUIET
            if checks * CHECK_S >= pace.choose_pause_s(cost_s):
                return

    async def _find_problems(self) -> tuple[list[Problem], bool]:
        """Also returns whether all workloads were examined."""
        view = View(self._client, self._clock, kubectl=())
        try:
            problems = await within(self._clock, SCAN_LIMIT_S, self._examine(view))
            self._is_blind = view.has_gaps
        except Exception as error:  # even a bug in a check must not make a cluster look healthy
            is_expected = isinstance(error, StatusError | Disconnected | TimeoutError)
            logger.warning("the scan failed: %r", error, exc_info=not is_expected)
            problems, self._is_blind = [], True
        if self._is_blind:
            problems.append(Problem(CLUSTER, Message("the API server does not respond, or the scan fails")))
        return problems, not self._is_blind

    async def _examine(self, view: View) -> list[Problem]:
        problems = list_problems((await scan(view)).findings, await self._space.list_problems(view))
        known = {name for each in problems if not (each.is_outage or each.is_forecast) for name in each.objects}
        for incident in self._signs.list_incidents():
            subject = _name_top(await view.workload_of(incident.obj))
            if str(subject) not in known:
                known.add(str(subject))
                problems.append(Problem(subject, incident.cause, is_incident=True))
        return [*problems, *(await self._read_more() if self._read_more else ())]

    async def _keep_delivering(self, name: str, destination: Destination) -> None:
        outbox = self._ledger.outboxes.setdefault(name, Outbox())
        failures = 0
        while True:
            if (delivery := outbox.choose_next(self._clock.now(), destination.language, self._option)) is None:
                await self._clock.sleep(CHECK_S / 6)
                continue
            note = delivery.note
            if await self._attempt(
                name, destination, Note(f"{self._settings.sender}: {note.title}", note.body, note.kind)
            ):
                outbox.confirm(delivery, self._clock.now())
                failures = 0
                logger.info("sent to %s: %s", name, note.title)
            else:
                failures += 1
            await self._save()
            await self._clock.sleep(RETRY.delay_s(failures) if failures else 1.0)

    async def _keep_beating(self, name: str, destination: Destination) -> None:
        while True:
            if not self._is_blind:
                await self._attempt(name, destination, Note("", "", "info"))
            await self._clock.sleep(HEARTBEAT_S)

    async def _attempt(self, name: str, destination: Destination, note: Note) -> bool:
        try:
            await self._send(destination, note)
        except DeliveryFailed as error:
            if self._errors.get(name) != str(error):
                logger.warning("the destination %s fails, and is retried: %s", name, error)
            self._errors[name] = str(error)
            return False
        self._errors.pop(name, None)
        return True
