"""Shares reservations between API servers on the same store. The store has one object with the reservations of each
namespace.

A server decides by the state of its cache at one revision: the stored objects, and the reservations for objects that
are not stored yet. It only admits a request if it can replace exactly the version of the reservations that it used for
the decision. So two servers never decide on the same state, and none overlooks what another has admitted: that is
either in the replaced version, or was removed from it because the object is stored, at a revision that the cache has
already seen. Upstream does the same with the quota's status, which includes stored objects only after a delay.
"""

import asyncio
import logging
from collections.abc import Callable
from dataclasses import dataclass

from kajitori.api.errors import AlreadyExists, Conflict, Forbidden, NotFound, StatusError
from kajitori.api.meta import Object, name_of, uid_of
from kajitori.api.resource import Resource
from kajitori.apiserver.admission.quota_reservations import Reservation, Reservations
from kajitori.apiserver.requests.interfaces import Objects
from kajitori.kit.clock import Clock

log = logging.getLogger(__name__)

QUOTA_RESERVATIONS = Resource(
    group="", version="v1", kind="QuotaReservations", plural="quotareservations", namespaced=False
)
"""An internal kind, which is not registered and so not served. The object has the namespace's name; `reservations` are
by uid, and `written` is the time of the last change."""

KEPT_S = 20.0
"""How long a reservation is kept, in seconds. It is longer than the timeout of a write to etcd (10 s) plus the time
after which etcd itself gives up (7 s)."""
_SKEW_S = 300.0
"""The difference between the clocks of two servers that is allowed for."""

Decide = Callable[[], Reservation | None]
"""Decides by the current state of the cache and the reservations. Returns None if nothing must be reserved. Raises
Forbidden."""


@dataclass(slots=True)
class _Asked:
    uid: str
    decide: Decide
    response: asyncio.Future[None]


class _ReservationConflict(Exception):
    """Another server has changed the reservations in the meantime."""


class SharedReservations:
    """Batches requests: those that arrive while a namespace's reservations are being written are decided together and
    share the next write."""

    def __init__(self, objects: Objects, reservations: Reservations, clock: Clock) -> None:
        self._clock = clock
        self._objects = objects
        self._reservations = reservations
        self._asked: dict[str, list[_Asked]] = {}
        self._serving: dict[str, asyncio.Task[None]] = {}
        self._unsubscribe: Callable[[], None] | None = None

    def follow(self) -> None:
        """Call this at the start: a reservation only ends when its object is seen to change afterwards."""
        self._unsubscribe = self._objects.subscribe(QUOTA_RESERVATIONS, self._changed)

    async def reserve(self, namespace: str, uid: str, decide: Decide) -> None:
        """Reserves what `decide` returns. Raises Forbidden, or the error of a failed write."""
        asked = _Asked(uid, decide, asyncio.get_running_loop().create_future())
        self._asked.setdefault(namespace, []).append(asked)
        if namespace not in self._serving:
            self._serving[namespace] = asyncio.create_task(self._serve(namespace))
        await asked.response

    async def forget(self, namespace: str) -> None:
        """Deletes the reservations of a namespace that has no quota any more."""
        try:
            if (found := self._objects.cached(QUOTA_RESERVATIONS, namespace)) is not None:
                await self._objects.delete(QUOTA_RESERVATIONS, namespace, uid=uid_of(found))
        except Conflict, NotFound:
            return
        except StatusError as error:
            log.warning("cannot delete the reservations of namespace %s: %s", namespace, error)

    def stop(self) -> None:
        if self._unsubscribe is not None:
            self._unsubscribe()
        for task in self._serving.values():
            task.cancel()

    def _changed(self, event: str, obj: Object) -> None:
        listed = {} if event == "DELETED" else obj["reservations"]
        # The last reservations stay in the store. At a start, no event would settle those whose objects are gone.
        is_starting, now_s = self._unsubscribe is None, self._clock.now()
        if is_starting and now_s - obj.get("written", now_s) > KEPT_S + (_SKEW_S if self._objects.shared else 0):
            return
        uids = {uid: Reservation.of_document(document) for uid, document in listed.items()}
        self._reservations.replace(name_of(obj), uids, KEPT_S)

    async def _serve(self, namespace: str) -> None:
        together: list[_Asked] = []
        try:
            while together := self._asked.pop(namespace, []):
                try:
                    rejections = await self._settle(namespace, together)
                except Exception as error:
                    rejections = [error] * len(together)
                for asked, rejected in zip(together, rejections, strict=True):
                    if asked.response.done():
                        continue
                    if rejected is None:
                        asked.response.set_result(None)
                    else:
                        asked.response.set_exception(rejected)
        finally:
            del self._serving[namespace]
            for asked in (*together, *self._asked.pop(namespace, [])):
                if not asked.response.done():
                    asked.response.cancel()

    async def _settle(self, namespace: str, together: list[_Asked]) -> list[Exception | None]:
        """Returns the error for each request, or None if it was admitted."""
        sure = False
        while True:
            # No await until the decision, so that objects and reservations have the same revision of the cache.
            found = self._objects.cached(QUOTA_RESERVATIONS, namespace)
            version = found["metadata"]["resourceVersion"] if found is not None else ""
            rejections, reserved = self._decide(namespace, together)
            if not sure and any(rejections):
                await self._objects.caught_up()  # something may have been freed
                sure = True
                continue
            if not reserved:
                return rejections
            listed = {uid: one.document() for uid, one in self._reservations.active(namespace).items()} | reserved
            try:
                await self._write(namespace, version, listed)
            except _ReservationConflict, AlreadyExists, NotFound:
                await self._objects.caught_up()
                continue
            await self._objects.caught_up()
            return rejections

    def _decide(self, namespace: str, together: list[_Asked]) -> tuple[list[Exception | None], dict[str, Object]]:
        """Decides the requests in order. Each sees the reservations of those before it."""
        rejections: list[Exception | None] = []
        held, before = self._reservations.held(namespace), self._reservations.active(namespace)
        for asked in together:
            try:
                reservation = None if asked.response.done() else asked.decide()
            except Forbidden as rejected:
                rejections.append(rejected)
                continue
            rejections.append(None)
            if reservation is not None:
                self._reservations.add(namespace, asked.uid, reservation, KEPT_S)
        after = self._reservations.active(namespace)
        self._reservations.restore(namespace, held)  # they only count once they are in the store
        return rejections, {uid: one.document() for uid, one in after.items() if before.get(uid) is not one}

    async def _write(self, namespace: str, version: str, listed: Object) -> None:
        content = {"reservations": listed, "written": self._clock.now()}
        if not version:
            await self._objects.create(QUOTA_RESERVATIONS, {"metadata": {"name": namespace}, **content})
            return

        def change(current: Object) -> Object:
            if current["metadata"]["resourceVersion"] != version:
                raise _ReservationConflict
            return {**current, **content}

        await self._objects.update(QUOTA_RESERVATIONS, namespace, "", change)
