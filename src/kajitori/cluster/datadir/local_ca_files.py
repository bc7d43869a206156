"""Where the CA for local hosts is kept, and for how long. It is in no data directory, so no backup has its key."""

import shutil
from contextlib import suppress
from pathlib import Path

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locations import clusters_dir

TRUST_MARK = "trusted"
"""This file is in the CA's directory while a trust store may have the CA."""
LOCAL_CA = ".local-ca"


def local_ca_dir() -> Path:
    return clusters_dir() / LOCAL_CA


def remove_unused_local_ca(clusters: Path) -> None:
    """Delete a CA that the user has not trusted, once their last cluster is gone."""
    directory = clusters / LOCAL_CA
    default = Layout(clusters.with_name(clusters.name.removesuffix("-clusters")))
    with suppress(OSError):
        has_clusters = list(clusters.iterdir()) != [directory] or default.record.exists()
        if not has_clusters and not (directory / TRUST_MARK).exists():
            shutil.rmtree(directory)
            clusters.rmdir()
