"""Remembers which forward had which port of the host, so that it gets the same one at the next start."""

import json
from collections.abc import Iterable
from pathlib import Path

from kajitori.cluster.datadir.known_clusters import registered
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.sandbox import Forward
from kajitori.kit.files import replace_file

CHOICES_MAX = 4096
"""Beyond this number, the oldest choices are forgotten."""
_Choices = dict[tuple[str, str], int]


class PortChoices:
    """A choice lasts until another forward of the cluster takes the port."""

    def __init__(self, file: Path, clusters: Path) -> None:
        self._file, self._clusters = file, clusters
        self._ports = _read(file)

    def last(self, name: str, protocol: str) -> int:
        return self._ports.get((name, protocol), 0)

    def of_others(self) -> set[int]:
        """The ports of the user's other clusters, which may be stopped."""
        files = {Layout(data_dir).sandbox.port_choices for data_dir in registered(self._clusters)} - {self._file}
        return {port for file in files for port in _read(file).values()}

    def remember(self, forwards: Iterable[Forward]) -> None:
        """Raises OSError."""
        present = {(each.name, each.protocol): each.host_port for each in forwards}
        if present.items() <= self._ports.items():
            return
        taken = {(protocol, port) for (_, protocol), port in present.items()}
        kept = {key: port for key, port in self._ports.items() if (key[1], port) not in taken}
        self._ports = dict(list((kept | present).items())[-CHOICES_MAX:])
        replace_file(self._file, json.dumps([[*key, port] for key, port in self._ports.items()]).encode())


def _read(file: Path) -> _Choices:
    try:
        return {(name, protocol): int(port) for name, protocol, port in json.loads(file.read_bytes())}
    except OSError, ValueError, TypeError:
        return {}
