"""`kajitori logs` prints the log files in the data directory."""

import heapq
import re
import time
from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from kajitori.cluster.datadir import data_dir
from kajitori.cluster.datadir.known_clusters import describe_absence
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.host.log_reader import LogReader
from kajitori.kit.errors import CommandError

POLL_S = 0.25
_SEPARATE = ("audit", "dns")
"""Logs of the cluster's users, not of a component. They are printed only on request, and never go into a bundle."""
_TIMESTAMP = re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+Z ")


def component_logs(layout: Layout) -> dict[str, Path]:
    """The logs of the supervisor and its processes, by name. Raises CommandError without a cluster."""
    if not data_dir.entries(layout) or not data_dir.is_ours(layout):
        raise CommandError(describe_absence(layout.root))
    # A process that fails at once leaves only its standard error. Rotated audit logs have a time in their names.
    names = {path.stem for pattern in ("*.log", "*.err") for path in layout.logs.glob(pattern)}
    is_audit = re.compile(r"audit-\d{4}-\d\d-\d\dT").match
    return {name: layout.log(name) for name in sorted(names) if name not in _SEPARATE and not is_audit(name)}


def program_logs(layout: Layout) -> dict[str, Path]:
    """The logs of each node's containerd and Envoy, by name."""
    found = {
        f"{node}/{path.stem}": path
        for node in layout.node_folders()
        for path in (layout.node(node).containerd_log, layout.node(node).envoy_log)
    }
    return {name: path for name, path in found.items() if path.is_file()}


def _all_logs(layout: Layout) -> dict[str, Path]:
    found = component_logs(layout) | program_logs(layout)
    return found | {name: layout.log(name) for name in _SEPARATE if layout.log(name).is_file()}


def log_names(root: Path) -> list[str]:
    return list(_all_logs(Layout(root)))


def logs(root: Path, component: str, *, tail: int | None, follow: bool) -> Iterator[str]:
    """Lines with their line ends, oldest first. Raises CommandError."""
    layout = Layout(root)
    files = {"": _log_of(layout, component)} if component else component_logs(layout)
    if component == "apiserver" and (workers := _worker_logs(layout)):
        files = {component: files[""], **workers}
    width = max(map(len, files), default=0)
    readers = {name and f"{name:{width}} | ": LogReader(path) for name, path in files.items()}
    lines = _merged({prefix: reader.existing() for prefix, reader in readers.items()})
    yield from lines if tail is None else deque(lines, tail)
    while follow:
        time.sleep(POLL_S)
        yield from _merged({prefix: reader.new() for prefix, reader in readers.items()})


def _worker_logs(layout: Layout) -> dict[str, Path]:
    return {name: path for name, path in component_logs(layout).items() if re.fullmatch(r"apiserver-\d+", name)}


def _log_of(layout: Layout, component: str) -> Path:
    found = _all_logs(layout)
    if component in found:
        return found[component]
    if component in ("scheduler", "controller-manager") and "controllers" in found:  # they share a process
        return found["controllers"]
    raise CommandError(f"there is no log named {component}: choose from {', '.join(found) or 'none yet'}")


def _merged(logs_by_prefix: Mapping[str, Iterable[str]]) -> Iterator[str]:
    def timed(prefix: str, lines: Iterable[str]) -> Iterator[tuple[str, str]]:
        moment = ""  # a line without a time, such as one of a traceback, follows the line before it
        for line in lines:
            moment = found[0] if (found := _TIMESTAMP.match(line)) else moment
            yield moment, prefix + line

    merged = heapq.merge(*(timed(*each) for each in logs_by_prefix.items()), key=lambda entry: entry[0])
    return (line for _, line in merged)
