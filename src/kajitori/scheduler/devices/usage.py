"""The devices, and the parts of shared devices, that allocations hold."""

from collections import Counter

from kajitori.api.cel.errors import CelError
from kajitori.api.meta import Object, spec_of
from kajitori.api.objects.resource_claims import allocated_devices
from kajitori.api.values.quantity import parse
from kajitori.scheduler.devices.pools import CounterId, DeviceId, Pool, PoolId, Reach, device_of


class Usage:
    """Admin access holds nothing: it is granted beside ordinary use."""

    def __init__(self) -> None:
        self.exclusive: Counter[DeviceId] = Counter()
        self.shares: Counter[DeviceId] = Counter()
        self.consumed: Counter[tuple[DeviceId, str]] = Counter()
        """Billionths of each capacity of a shared device."""

    def count(self, allocation: Object, step: int) -> set[PoolId]:
        """Add (`step` 1) or remove (-1) an allocation. Returns the pools that it affects."""
        pools = set()
        for result in allocated_devices(allocation):
            if result.get("adminAccess"):
                continue
            device = device_of(result)
            pools.add(device[0])
            _add(self.shares if result.get("shareID") else self.exclusive, device, step)
            for name, amount in (result.get("consumedCapacity") or {}).items():
                _add(self.consumed, (device, name), step * parse(amount).nanos)
        return pools

    def tally(self, reach: Reach, device_class: Object) -> tuple[int, int]:
        """The number of a class's devices that are in use, and of all its devices. Zeros if a selector fails."""
        devices = reach.devices
        try:
            for selector in spec_of(device_class).get("selectors") or ():
                text = selector["cel"]["expression"]
                devices = tuple(d for d in devices if (d.selected[text] if text in d.selected else d.evaluate(text)[0]))
        except CelError:
            return 0, 0
        return sum(device.id in self.exclusive or device.id in self.shares for device in devices), len(devices)

    def free_counters(self, pool: Pool) -> dict[CounterId, int]:
        free = dict(pool.counters)
        for device in pool.devices:
            if device.id in self.exclusive or device.id in self.shares:
                for counter, amount in device.counters.items():
                    free[counter] -= amount
        return free


def _add[Key](counts: Counter[Key], key: Key, amount: int) -> None:
    counts[key] += amount
    if not counts[key]:
        del counts[key]
