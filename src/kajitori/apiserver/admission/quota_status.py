"""Writes the status of ResourceQuotas: the limits and the usage, whenever either changes."""

import asyncio
import logging

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.api.quota_usage import DEVICE_CLAIMS, DEVICE_CLASSES, kinds_counted
from kajitori.apiserver.admission.plugin import Kind
from kajitori.apiserver.admission.quota_subscriptions import Subscriptions
from kajitori.apiserver.admission.quotas import QuotaLedger
from kajitori.apiserver.requests.interfaces import Objects
from kajitori.kit.clock import Clock, Timer, wake_later

log = logging.getLogger(__name__)
# Changes within this time are written together.
_GATHER_S = 0.1


class QuotaStatus:
    """Updates the status. It only follows kinds that some quota counts, and sleeps while there is no quota."""

    def __init__(self, objects: Objects, ledger: QuotaLedger, clock: Clock) -> None:
        self._objects = objects
        self._ledger = ledger
        self._clock = clock
        self._quotas: dict[str, set[str]] = {}
        self._changed: set[str] = set()
        self._wake = asyncio.Event()
        self._followed = Subscriptions(objects, self._crd_changed)
        self._timers: dict[str, Timer] = {}

    async def run(self) -> None:
        unsubscribe = self._objects.subscribe(core.RESOURCE_QUOTA, self._quota_changed)
        if left := set(self._ledger.namespaces()) - self._quotas.keys():
            self._changed |= left
            self._wake.set()
        try:
            while True:
                await self._wake.wait()
                await self._clock.sleep(_GATHER_S)
                self._wake.clear()
                changed, self._changed = self._changed, set()
                for namespace in changed & self._quotas.keys():
                    await self._settle(namespace)
                await self._ledger.forget(changed - self._quotas.keys())
        finally:
            unsubscribe()
            self._followed.stop()
            for timer in self._timers.values():
                timer.cancel()

    def _quota_changed(self, event: str, quota: Object) -> None:
        namespace, names = namespace_of(quota), self._quotas.setdefault(namespace_of(quota), set())
        if event == "DELETED":
            names.discard(name_of(quota))
            if not names:
                del self._quotas[namespace]
                self._cancel_recount(namespace)
                self._changed.add(namespace)
                self._wake.set()
            return
        names.add(name_of(quota))
        for name in quota["spec"].get("hard") or {}:
            for kind in kinds_counted(name):
                self._follow(kind)
                if kind == DEVICE_CLAIMS:
                    self._follow(DEVICE_CLASSES)
        self._touch(namespace)

    def _follow(self, kind: Kind) -> None:
        resource = self._ledger.resource_of(kind)
        if resource is not None:
            self._followed.add(kind, resource, lambda _, obj: self._changed_one(kind, obj))

    def _crd_changed(self, kind: Kind) -> None:
        """A quota may be older than the CRD of a kind that it counts."""
        for quota in list(self._objects.cached_list(core.RESOURCE_QUOTA)) if self._quotas else ():
            if any(kind in kinds_counted(name) for name in quota["spec"].get("hard") or {}):
                self._quota_changed("MODIFIED", quota)

    def _changed_one(self, kind: Kind, obj: Object) -> None:
        for namespace in self._quotas if kind == DEVICE_CLASSES else (namespace_of(obj),):
            self._touch(namespace)

    def _touch(self, namespace: str) -> None:
        if namespace in self._quotas:
            self._changed.add(namespace)
            self._wake.set()

    async def _settle(self, namespace: str) -> None:
        for quota in list(self._objects.cached_list(core.RESOURCE_QUOTA, namespace)):
            used = {name: str(amount) for name, amount in self._ledger.used(quota, reserved=False).items()}
            status = {"hard": dict(quota["spec"].get("hard") or {}), "used": used}
            if quota.get("status") != status:
                await self._write(quota, status)
            if (end_s := self._ledger.next_end_s(quota)) is not None:
                self._schedule_recount(namespace, end_s - self._clock.now())

    def _schedule_recount(self, namespace: str, delay_s: float) -> None:
        """Sets the namespace's only timer to the time when the next deleted pod stops counting."""
        self._cancel_recount(namespace)
        if namespace in self._quotas:
            self._timers[namespace] = wake_later(
                self._clock, max(delay_s, 0) + _GATHER_S, lambda: self._touch(namespace)
            )

    def _cancel_recount(self, namespace: str) -> None:
        if (timer := self._timers.pop(namespace, None)) is not None:
            timer.cancel()

    async def _write(self, quota: Object, status: Object) -> None:
        def change(found: Object) -> Object:
            # A status for an older spec would bring back the old limits. The new spec's event causes another count.
            return {**found, "status": status} if found["spec"] == quota["spec"] else found

        try:
            await self._objects.update(core.RESOURCE_QUOTA, name_of(quota), namespace_of(quota), change)
        except NotFound:
            return
        except StatusError as error:
            log.warning(
                "cannot update the status of ResourceQuota %s/%s: %s; retrying",
                namespace_of(quota),
                name_of(quota),
                error,
            )
            self._touch(namespace_of(quota))
