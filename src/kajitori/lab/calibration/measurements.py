"""Reads the saved output of `kubectl top pods`."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import fmean, median_high
from typing import NamedTuple

from kajitori.api.well_known import NAME_ALPHABET
from kajitori.configuration.section import BadConfiguration, read_text
from kajitori.lab.services.service import Service

_GENERATED = f"[{NAME_ALPHABET}]"
_POD_SUFFIX = re.compile(rf"((-{_GENERATED}{{6,10}})?-{_GENERATED}{{5}}|-\d+)$")
"""What a Deployment, a DaemonSet or a StatefulSet appends to its name."""
_ROW = re.compile(r"(?:(?P<namespace>\S+)\s+)?(?P<pod>\S+)\s+(?P<milli>\d{1,9})m\s+\d+Mi", re.ASCII)
_HEADER = re.compile(r"(NAMESPACE\s+)?NAME\s+CPU\(cores\)\s+MEMORY\(bytes\)")
_ABOVE_LIMIT_MAX = 1.1
"""A reading can exceed the limit a little, because its window does not begin with a period of the quota."""
_OUTLIER_MILLI = 25
"""A reading is an outlier if it differs from its pod's median by more than this, and by more than half of it."""


class _Reading(NamedTuple):
    """One row of the file. `namespace` is None without that column."""

    line: int
    namespace: str | None
    pod: str
    cpu_milli: int


@dataclass(frozen=True, slots=True)
class Measurement:
    """One run of the real application."""

    rate: float
    """The requests per second that were served to clients outside the cluster."""
    cores: dict[str, list[float]]
    """The mean CPU usage of each pod, by the name of its service."""
    ignored: list[str]
    """The pods that belong to no service of the experiment."""


def read_measurement(rate: float, path: Path, services: Sequence[Service]) -> Measurement:
    """Return the run whose readings are in a file. Several readings of a pod are averaged. Raises BadConfiguration."""
    by_name = {service.key.name: service for service in services}
    readings: dict[str, dict[str, list[_Reading]]] = {name: {} for name in by_name}
    ignored = []
    for reading in _read_rows(path):
        service = by_name.get(reading.pod) or by_name.get(_POD_SUFFIX.sub("", reading.pod))
        if service and reading.namespace in (None, service.key.namespace):
            readings[service.key.name].setdefault(reading.pod, []).append(reading)
        else:
            ignored.append(reading.pod)
    cores = {name: _average_pods(path, by_name[name], list(pods.values())) for name, pods in readings.items()}
    return Measurement(rate, cores, ignored)


def _read_rows(path: Path) -> Iterator[_Reading]:
    """Yield the rows of a file, without its headers and empty lines. Raises BadConfiguration."""
    for line, written in enumerate(read_text(path).split("\n"), start=1):
        text = written.removeprefix("\ufeff").strip()  # joined files have a byte order mark each
        if not text or _HEADER.fullmatch(text):
            continue
        row = _ROW.fullmatch(text)
        if row is None:
            raise BadConfiguration(
                f"{path}:{line}: {text[:80]!r} is not a row such as 'web-5d5b5bcd97-dl8sg 120m 30Mi': "
                "save only the output of `kubectl top pods`, without --containers or --sum"
            )
        yield _Reading(line, row["namespace"], row["pod"], int(row["milli"]))


def _average_pods(path: Path, service: Service, pods: Sequence[Sequence[_Reading]]) -> list[float]:
    """Return the mean cores of each pod of a service, from the readings of each. Raises BadConfiguration."""
    name = service.key.name
    if not pods:
        raise BadConfiguration(
            f"{path}: no pod belongs to the service {name} in the namespace {service.key.namespace}: "
            "give the service the name and namespace of its Deployment, or measure again while its pods run"
        )
    most_readings = max(map(len, pods))
    limit_milli = service.resources.cpu_limit_milli
    cores = []
    for readings in pods:
        place = f"{path}:{readings[0].line}: {readings[0].pod}"
        if len(readings) < most_readings:
            raise BadConfiguration(
                f"{place} is in only {len(readings)} of the {most_readings} readings of {name}: "
                "measure again while the replicas do not change"
            )
        _check_steady(path, readings)
        mean_milli = fmean(reading.cpu_milli for reading in readings)
        if limit_milli and mean_milli > _ABOVE_LIMIT_MAX * limit_milli:
            raise BadConfiguration(
                f"{place} uses {mean_milli:.0f}m, but the experiment limits {name} to {limit_milli}m: "
                "set its `cpuLimit` to that of the real pod, or to `none`"
            )
        cores.append(mean_milli / 1000)
    return cores


def _check_steady(path: Path, readings: Sequence[_Reading]) -> None:
    """Reject a pod's reading that is far from its others, as one from before the load is. Raises BadConfiguration."""
    usual_milli = median_high(reading.cpu_milli for reading in readings)
    for reading in readings:
        if abs(reading.cpu_milli - usual_milli) > max(_OUTLIER_MILLI, usual_milli / 2):
            raise BadConfiguration(
                f"{path}:{reading.line}: {reading.pod} uses {reading.cpu_milli}m, but its median is {usual_milli:g}m: "
                "remove all rows of this reading, or measure again under a steady load"
            )
