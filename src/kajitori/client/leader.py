"""Leader election with a coordination.k8s.io Lease: one replica is active, and the others stand by.

The protocol and the timing match client-go. A process is in one of three states:

- candidate: tries to acquire the lease every `retry_s`, with jitter. It may if the lease is missing, has no other
  holder, has not changed for its duration, or has a holder that is known to have ended.
- leader: runs its work and renews the lease every `retry_s`. When the work ends, it releases the lease.
- lost: no renewal succeeded for `renew_s`, or another process holds the lease. The work is cancelled.

Every write is a create or is conditional on the resourceVersion, so only one of several candidates wins. Expiry is
measured on the local monotonic clock, from when a change was observed, and never from the lease's timestamps. Clock
skew is therefore harmless, but clocks must run at the same rate.

A lost request or response is a failed attempt; the next one reads the lease first, and so sees a write that did apply.
As in client-go there is no fencing: a leader that is paused, or whose responses are delayed, for longer than
`duration_s - renew_s` can overlap with its successor.
"""

import asyncio
import logging
import random
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.meta import Object
from kajitori.api.times import micro_timestamp
from kajitori.client.interface import Client, Disconnected
from kajitori.kit.clock import Clock, within

logger = logging.getLogger(__name__)


class LeadershipLost(Exception):
    """The lease was not renewed in time, so another process may already be the leader. The message names the lease."""


class LeaseHeld(Exception):
    """Another process holds the lease and renews it."""

    def __init__(self, holder: str) -> None:
        super().__init__(f"{holder} holds the lease")
        self.holder = holder


@dataclass(frozen=True, slots=True)
class LeaseTiming:
    """The times of an election.

    `duration_s` is the lease duration, `renew_s` the deadline for a renewal, and `retry_s` the interval between
    attempts.
    """

    duration_s: int = 15
    renew_s: float = 10.0
    retry_s: float = 2.0

    def __post_init__(self) -> None:
        if not self.duration_s > self.renew_s > self.retry_s > 0:
            raise ValueError("a lease needs duration > renew > retry > 0, or two holders could act at the same time")


# Spreads the tries of standby processes that started together, so that they do not write at the same moment.
RETRY_JITTER = 1.2


class LeaderElection:
    """Elects one of several processes through a Lease. `identity` must be unique per process, such as the hostname with
    a random suffix. If `has_ended` is true for the identity of a holder, its lease is taken without waiting for the
    expiry, so it must be true only for a process that certainly no longer acts."""

    def __init__(
        self,
        client: Client,
        clock: Clock,
        *,
        name: str,
        identity: str,
        namespace: str = "kube-system",
        timing: LeaseTiming | None = None,
        rng: random.Random | None = None,
        has_ended: Callable[[str], bool] = lambda _: False,
    ) -> None:
        self._client = client
        self._clock = clock
        self._name = name
        self._identity = identity
        self._namespace = namespace
        self._timing = timing or LeaseTiming()
        self._rng = rng or random.Random()
        self._has_ended = has_ended
        self._observed: Object | None = None
        """The lease as last read or written."""
        self._observed_at_s = 0.0
        """When its spec was first seen, on the monotonic clock."""
        self._last_error = ""
        self.leading = False

    async def run(
        self, lead: Callable[[], Awaitable[None]], *, waits: bool = True, on_standby: Callable[[], None] = lambda: None
    ) -> None:
        """Wait for the lease, then run `lead` while it is held. The lease is released when `lead` ends.

        Raises LeadershipLost, after `lead` was cancelled, when the lease could not be renewed. With `waits=False`, it
        only waits for a dead holder's lease to expire, and raises LeaseHeld as soon as it sees a renewal. Otherwise it
        calls `on_standby` at each renewal that it sees.
        """
        await self._acquire(on_standby, waits=waits)
        logger.info("%s leads %s/%s", self._identity, self._namespace, self._name)
        work = asyncio.ensure_future(lead())
        renewal = asyncio.ensure_future(self._renew_until_lost())
        lost = False
        try:
            await asyncio.wait((work, renewal), return_when=asyncio.FIRST_COMPLETED)
            lost = renewal.done() and not work.done()
        finally:
            self.leading = False
            for task in (work, renewal):
                task.cancel()
            # The work must have stopped before the lease is released, or it would overlap with the next leader's.
            await asyncio.gather(work, renewal, return_exceptions=True)
            if not lost:
                await self._release()
        if lost:
            renewal.result()  # raises the error, if the renewal ended with one
            raise LeadershipLost(
                f"lease {self._namespace}/{self._name} was not renewed within {self._timing.renew_s:g} s: "
                "another process may lead now"
            )
        # Raises the error of `lead`, if it ended with one.
        work.result()

    async def _acquire(self, on_standby: Callable[[], None], *, waits: bool) -> None:
        """Retry until this process holds the lease.

        When another holder is seen to renew the lease, call `on_standby`, or raise LeaseHeld if `waits` is false.
        """
        previous_spec: Object | None = None
        while not await self._try_acquire_or_renew():
            if self._observed is not None and self._held_by_another():
                spec = self._observed["spec"]
                # A spec that has changed between two attempts shows that the holder is alive.
                if previous_spec is not None and spec != previous_spec:
                    if not waits:
                        raise LeaseHeld(spec["holderIdentity"])
                    on_standby()
                previous_spec = spec
            await self._clock.sleep(self._timing.retry_s * (1 + RETRY_JITTER * self._rng.random()))
        self.leading = True

    async def _renew_until_lost(self) -> None:
        """Renew the lease, and return when another process holds it or no renewal succeeded for `renew_s`."""
        renewed_at_s = self._clock.monotonic()
        while True:
            await self._clock.sleep(self._timing.retry_s)
            left_s = renewed_at_s + self._timing.renew_s - self._clock.monotonic()
            try:
                renewed = left_s > 0 and await within(self._clock, left_s, self._try_acquire_or_renew())
            except TimeoutError:
                renewed = False
            if renewed:
                renewed_at_s = self._clock.monotonic()
            elif self._held_by_another() or self._clock.monotonic() - renewed_at_s >= self._timing.renew_s:
                return

    async def _try_acquire_or_renew(self) -> bool:
        """Take the lease if it is free, or renew it if it is ours. Returns whether it is ours now."""
        try:
            lease = await self._read()
            if lease is None:
                created = await self._client.create(LEASE, self._new_lease())
                self._observe(created)
                return True
            self._observe(lease)
            if self._held_by_another():
                return False
            self._observe(await self._client.update(LEASE, self._with_our_claim(lease)))
            return True
        except (StatusError, Disconnected) as error:
            # A process that cannot lead does nothing else, so its log must say why, but not at every attempt.
            level = logging.DEBUG if str(error) == self._last_error else logging.INFO
            self._last_error = str(error)
            logger.log(level, "lease %s/%s: %s; retrying", self._namespace, self._name, error)
            return False

    async def _read(self) -> Object | None:
        try:
            return await self._client.get(LEASE, self._name, self._namespace)
        except NotFound:
            return None

    def _observe(self, lease: Object) -> None:
        """Remember the lease and, if its content has changed, the time of the change."""
        if self._observed is None or self._observed["spec"] != lease["spec"]:
            self._observed_at_s = self._clock.monotonic()
        self._observed = lease

    def _held_by_another(self) -> bool:
        """Whether the last observed lease has another holder, and has not expired by our clock."""
        if self._observed is None:
            return False
        spec = self._observed["spec"]
        if spec.get("holderIdentity") in (None, "", self._identity) or self._has_ended(spec["holderIdentity"]):
            return False
        # The duration counts from our observation and not from `renewTime`, because the holder's clock may differ.
        valid_s = spec.get("leaseDurationSeconds") or 0
        return self._clock.monotonic() < self._observed_at_s + float(valid_s)

    def _new_lease(self) -> Object:
        now = micro_timestamp(self._clock.now())
        return {
            "apiVersion": LEASE.api_version,
            "kind": LEASE.kind,
            "metadata": {"name": self._name, "namespace": self._namespace},
            "spec": {
                "holderIdentity": self._identity,
                "leaseDurationSeconds": self._timing.duration_s,
                "acquireTime": now,
                "renewTime": now,
                "leaseTransitions": 0,
            },
        }

    def _with_our_claim(self, lease: Object) -> Object:
        """The lease renewed, or taken over by us. Its resourceVersion makes sure that only one process can take it."""
        now = micro_timestamp(self._clock.now())
        spec = {**lease["spec"], "leaseDurationSeconds": self._timing.duration_s, "renewTime": now}
        if spec.get("holderIdentity") != self._identity:
            spec["holderIdentity"] = self._identity
            spec["acquireTime"] = now
            spec["leaseTransitions"] = (spec.get("leaseTransitions") or 0) + 1
        return {**lease, "spec": spec}

    async def _release(self) -> None:
        """Release the lease, so that another process can lead at once. A failure is harmless: the lease expires."""
        if self._observed is None or self._observed["spec"].get("holderIdentity") != self._identity:
            return
        now = micro_timestamp(self._clock.now())
        # A released lease has no holder and lasts one second, as in client-go.
        released = {"holderIdentity": "", "leaseDurationSeconds": 1, "renewTime": now, "acquireTime": now}
        try:
            await self._client.update(LEASE, {**self._observed, "spec": {**self._observed["spec"], **released}})
        except (StatusError, Disconnected) as error:
            logger.info("cannot release lease %s/%s: %s", self._namespace, self._name, error)
