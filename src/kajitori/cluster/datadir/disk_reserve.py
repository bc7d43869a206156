"""The eviction threshold of this machine's nodes. They publish it, so that commands need not read their settings."""

import json
from contextlib import suppress
from dataclasses import asdict

from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.disk_space import Reserve
from kajitori.kit.files import replace_file


def read_reserve(layout: Layout) -> Reserve:
    """Return the default until a node has started."""
    try:
        return Reserve(**json.loads(layout.disk_reserve.read_bytes()))
    except (OSError, ValueError, TypeError):
        return Reserve()


def write_reserve(layout: Layout, reserve: Reserve) -> None:
    if reserve != read_reserve(layout):
        with suppress(OSError):  # a node must start on a full disk, because only it can free the space
            replace_file(layout.disk_reserve, json.dumps(asdict(reserve)).encode())
