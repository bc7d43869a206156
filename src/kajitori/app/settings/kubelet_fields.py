"""Reads single fields of a KubeletConfiguration: a function gets the file's content and the field's name.

All raise BadConfiguration, with the place and the remedy.
"""

from collections.abc import Callable
from ipaddress import ip_address
from pathlib import Path

from kajitori.api.values.images import parse_image
from kajitori.api.values.quantity import parse, value
from kajitori.configuration.section import Section
from kajitori.kubelet.config import Verification
from kajitori.kubelet.devices.cpu_topology import parse_cpus
from kajitori.kubelet.images.puller import normalise, repository_of
from kajitori.kubelet.runtime.cgroup_driver import CGROUPFS, SYSTEMD

EVICTION_DEFAULTS = {
    "memory.available": "100Mi",
    "nodefs.available": "10%",
    "nodefs.inodesFree": "5%",
    "imagefs.available": "15%",
    "imagefs.inodesFree": "5%",
}
IGNORED_SIGNALS = ("containerfs.available", "containerfs.inodesFree", "allocatableMemory.available")
SIGNALS = (*EVICTION_DEFAULTS, "pid.available", *IGNORED_SIGNALS)
RESERVABLE = ("cpu", "memory", "ephemeral-storage", "pid")
NAMESPACED_SYSCTLS = ("kernel.shm", "kernel.msg", "kernel.sem", "fs.mqueue.", "net.")
_WHOLE = 100


def number(least: int, most: int | None = None) -> Callable[[Section, str], int]:
    def read(top: Section, name: str) -> int:
        found = top.number(name, least)
        if found < least or (most is not None and found > most):
            limits = f"at least {least}" if most is None else f"between {least} and {most}"
            raise top.error(name, f"{found}: must be {limits}")
        return found

    return read


def seconds(top: Section, name: str) -> float:
    return top.seconds(name, 0.0)


def grace(top: Section, name: str) -> float:
    found = top.seconds(name, 0.0)
    if 0 < found < 1:
        raise top.error(name, "must be either zero or at least 1s")
    return found


def text(top: Section, name: str) -> str:
    return top.text(name)


def texts(top: Section, name: str) -> tuple[str, ...]:
    return top.texts(name)


def cgroup_driver(top: Section, name: str) -> str:
    found = top.text(name)
    if found not in (CGROUPFS, SYSTEMD):
        raise top.error(name, f"{found!r}: must be {CGROUPFS} or {SYSTEMD}")
    return found


def cpu_policy(top: Section, name: str) -> bool:
    return top.text(name, one_of=("none", "static")) == "static"


def cpus(top: Section, name: str) -> frozenset[int]:
    try:
        return parse_cpus(top.text(name))
    except ValueError:
        raise top.error(name, f'{top.text(name)!r}: must be a list of CPUs, such as "0-1,8"') from None


def flag(top: Section, name: str) -> bool:
    return top.flag(name)


def pids(top: Section, name: str) -> int:
    return max(top.number(name, -1), 0)


def path(top: Section, name: str) -> Path | None:
    return Path(found) if (found := top.text(name)) else None


def addresses(top: Section, name: str) -> tuple[str, ...]:
    for text in top.texts(name):
        try:
            ip_address(text)
        except ValueError:
            raise top.error(name, f"{text!r}: must be an IP address") from None
    return top.texts(name)


def size(top: Section, name: str) -> int:
    text = top.text(name)
    try:
        size = value(text)
    except ValueError:
        size = 0
    if size <= 0:
        raise top.error(name, f"{text!r}: must be a size like 10Mi")
    return size


def amounts(top: Section, name: str) -> dict[str, str]:
    """Quantities by the names of resources."""
    section = top.section(name)
    return {key: section.text(key, required=True) for key in section.fields}


def reserved(top: Section, name: str) -> dict[str, str]:
    found = amounts(top, name)
    for resource, text in found.items():
        if resource not in RESERVABLE:
            raise top.error(f"{name}.{resource}", f"cannot reserve this resource, only {', '.join(RESERVABLE)}")
        try:
            is_negative = parse(text).nanos < 0
        except ValueError:
            raise top.error(f"{name}.{resource}", f"{text!r}: must be a quantity") from None
        if is_negative:
            raise top.error(f"{name}.{resource}", f"{text}: cannot be negative")
    return found


def _levels(top: Section, name: str) -> dict[str, tuple[str, float]]:
    """The text and the number of each signal's quantity or percentage."""
    found = {}
    for signal, text in amounts(top, name).items():
        check_signal(top, name, signal)
        try:
            amount = float(text[:-1]) if text.endswith("%") else value(text)
        except ValueError:
            amount = -1
        if not amount >= 0 or (text.endswith("%") and amount > _WHOLE):
            raise top.error(f"{name}.{signal}", f"{text!r}: must be a quantity like 100Mi, or a percentage like 10%")
        found[signal] = text, amount
    return found


def thresholds(top: Section, name: str) -> dict[str, str]:
    """Eviction thresholds by signal. Zero and 100% turn a signal off, so it is left out."""
    levels = _levels(top, name).items()
    return {signal: text for signal, (text, amount) in levels if amount and not (text[-1] == "%" and amount == _WHOLE)}


def hard_thresholds(top: Section, name: str) -> dict[str, str]:
    """`mergeDefaultEvictionSettings` adds only signals that the file does not name, so one that is off stays off."""
    defaults = EVICTION_DEFAULTS if top.flag("mergeDefaultEvictionSettings") else {}
    named = top.section(name).fields
    return {signal: text for signal, text in defaults.items() if signal not in named} | thresholds(top, name)


def reclaims(top: Section, name: str) -> dict[str, str]:
    return {signal: text for signal, (text, _) in _levels(top, name).items()}


def check_signal(top: Section, name: str, signal: str) -> None:
    if signal not in SIGNALS:
        raise top.error(f"{name}.{signal}", f"unknown eviction signal; choose from {', '.join(SIGNALS)}")


def graces(top: Section, name: str) -> dict[str, float]:
    section = top.section(name)
    for signal in section.fields:
        check_signal(top, name, signal)
    return {signal: section.seconds(signal, 0.0) for signal in section.fields}


def sysctls(top: Section, name: str) -> tuple[str, ...]:
    for pattern in top.texts(name):
        if not pattern.startswith(NAMESPACED_SYSCTLS) or "*" in pattern[:-1]:
            raise top.error(name, f"the sysctls {pattern!r} are not known to be namespaced")
    return top.texts(name)


def taints(top: Section, name: str) -> tuple[dict[str, str], ...]:
    found = []
    for taint in top.sections(name):
        taint.only("key", "value", "effect").text("key", required=True)
        taint.text("effect", required=True, one_of=("NoSchedule", "PreferNoSchedule", "NoExecute"))
        found.append({field: taint.text(field) for field in taint.fields})
    return tuple(found)


def restart_period(top: Section, name: str) -> float:
    section = top.section(name).only("maxContainerRestartPeriod")
    found = section.seconds("maxContainerRestartPeriod", 300.0)
    if not 1 <= found <= 300:
        raise section.error("maxContainerRestartPeriod", "must be between 1s and 300s")
    return found


def verification(top: Section, name: str) -> Verification:
    return Verification(top.text(name, one_of=tuple(Verification)))


def repositories(top: Section, name: str) -> tuple[str, ...]:
    """Full names of repositories, as the node knows its images."""
    found = []
    for text in top.texts(name):
        beginning = text.removesuffix("/*")
        parsed = parse_image(beginning)
        if parsed is None or parsed.tag or parsed.digest:
            raise top.error(name, f"{text!r}: must be an image without tag and digest, or end in /*")
        found.append(text if text != beginning else repository_of(normalise(text)))
    return tuple(found)


def stages(top: Section, name: str) -> tuple[tuple[int, float], ...]:
    stages = [stage.only("priority", "shutdownGracePeriodSeconds") for stage in top.sections(name)]
    return tuple((stage.number("priority", 0), stage.number("shutdownGracePeriodSeconds", 0)) for stage in stages)


def url(top: Section, name: str) -> str:
    text = top.text(name)
    if not text.startswith(("http://", "https://")):
        raise top.error(name, f"{text!r}: must begin with http:// or https://")
    return text


def headers(top: Section, name: str) -> dict[str, tuple[str, ...]]:
    section = top.section(name)
    return {key: section.texts(key) for key in section.fields}


def swap(top: Section, name: str) -> bool:
    behavior = top.section(name).only("swapBehavior").text("swapBehavior", one_of=("NoSwap", "LimitedSwap"))
    return behavior == "LimitedSwap"


def enforcement(top: Section, name: str) -> bool:
    kinds = top.texts(name)
    if kinds not in (("pods",), ("none",), ()):
        raise top.error(name, f"{', '.join(kinds)}: only [pods], [none] and [] are supported")
    return kinds == ("pods",)
