"""Slices for pods, which systemd makes and limits: transient units, asked for over D-Bus (org.freedesktop.systemd1).

systemd writes the files of the cgroups that it made, now and again later. Limits therefore belong to the unit, and the
files get the same values.
"""

import contextlib
from collections.abc import Iterator
from dataclasses import replace

from kajitori.kubelet.cgroups.files import cpu_weight
from kajitori.kubelet.command import run
from kajitori.kubelet.runtime.cgroup_names import unit_of
from kajitori.kubelet.runtime.interface import Resources

MANAGER = ("org.freedesktop.systemd1", "/org/freedesktop/systemd1", "org.freedesktop.systemd1.Manager")
RESPONSE_S = 10
INFINITY = 2**64 - 1
PERCENT_US = 10_000
"""One percent of a processor, in microseconds a second: systemd knows no smaller steps."""
PERIOD_US = 100_000
_KINDS = ("CPUAccounting", "MemoryAccounting", "TasksAccounting")

Property = tuple[str, str, str]
"""A unit's property: its name, the type and the text of its value."""


class SliceFailure(OSError):
    """systemd did not do what it was asked for; the message says why."""


def in_percents(resources: Resources) -> Resources:
    """The CPU quota, rounded up to what systemd can set."""
    period_us = resources.cpu_period or PERIOD_US
    a_second_us = resources.cpu_quota * 1_000_000 // period_us
    rounded_us = -(-a_second_us // PERCENT_US) * PERCENT_US
    return replace(resources, cpu_quota=rounded_us * period_us // 1_000_000)


def properties(resources: Resources, *, unified: bool) -> Iterator[Property]:
    """The unit's properties (systemd.resource-control(5)); version 1 of cgroups has names of its own."""
    if shares := resources.cpu_shares:
        yield ("CPUWeight", "t", str(cpu_weight(shares))) if unified else ("CPUShares", "t", str(shares))
    period_us = resources.cpu_period or PERIOD_US
    quota = resources.cpu_quota * 1_000_000 // period_us
    yield "CPUQuotaPerSecUSec", "t", str(quota or INFINITY)
    yield "CPUQuotaPeriodUSec", "t", str(period_us)
    yield "MemoryMax" if unified else "MemoryLimit", "t", str(resources.memory_limit_bytes or INFINITY)
    yield "TasksMax", "t", str(resources.pids_limit or INFINITY)


async def set_slice(cgroup: str, resources: Resources, *, unified: bool) -> None:
    """Make or change a slice. Raises SliceFailure."""
    unit, wanted = unit_of(cgroup), list(properties(resources, unified=unified))
    accounts = [(kind, "b", "true") for kind in (*_KINDS, "IOAccounting" if unified else "BlockIOAccounting")]
    first = [("DefaultDependencies", "b", "false"), *accounts, *wanted]
    code, _ = await _call("StartTransientUnit", "ssa(sv)a(sa(sv))", unit, "replace", *_words(first), "0")
    if code:
        code, why = await _call("SetUnitProperties", "sba(sv)", unit, "true", *_words(wanted))
        if code:
            raise SliceFailure(f"systemd cannot set up {unit}: {why}")


async def stop_slice(cgroup: str) -> None:
    """End the slice with all that runs in it. There may be no such slice, or no systemd any more."""
    with contextlib.suppress(SliceFailure):
        await _call("StopUnit", "ss", unit_of(cgroup), "replace")


def _words(listed: list[Property]) -> list[str]:
    return [str(len(listed)), *(word for each in listed for word in each)]


async def _call(method: str, signature: str, *arguments: str) -> tuple[int, str]:
    try:
        return await run("busctl", f"--timeout={RESPONSE_S}", "call", *MANAGER, method, signature, *arguments)
    except OSError as error:
        raise SliceFailure(f"cannot run systemd's busctl: {error}") from error
