"""The eviction threshold of this machine's nodes. They publish it, so that commands need not read their settings."""

import json
from contextlib import suppress
from dataclasses import asdict

from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.disk_space import SpaceLimit
from kajitori.kit.files import replace_file


def read_space_limit(layout: Layout) -> SpaceLimit:
    """Return the default until a node has started."""
    try:
        return SpaceLimit(**json.loads(layout.space_limit.read_bytes()))
    except OSError, ValueError, TypeError:
        return SpaceLimit()


def write_space_limit(layout: Layout, space: SpaceLimit) -> None:
    if space != read_space_limit(layout):
        with suppress(OSError):  # a node must start on a full disk, because only it can free the space
            replace_file(layout.space_limit, json.dumps(asdict(space)).encode())
