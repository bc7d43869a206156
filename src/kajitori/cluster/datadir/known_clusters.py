"""The user's clusters on this machine, and the words that select one of them in a command."""

import os
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.local_ca_files import LOCAL_CA
from kajitori.cluster.datadir.locations import cluster_name, clusters_dir, is_cluster_name, usual_data_dir
from kajitori.kit.lists import list_first
from kajitori.kit.system.console import quoted

CLUSTERS_SHOWN = 10


def registered(clusters: Path) -> dict[Path, str]:
    """The data directories, each with its cluster's name or ""."""
    found: dict[Path, str] = {}
    with suppress(FileNotFoundError):
        for entry in sorted(clusters.iterdir()):  # the hidden links come first, so a name replaces ""
            with suppress(OSError):
                if entry.is_dir() and not entry.name.startswith(LOCAL_CA):  # also its drafts
                    found[entry.resolve()] = "" if entry.name.startswith(".") else entry.name
    return found


def existing_clusters() -> list[Path]:
    """Return the data directories of the default cluster and of the registered ones, as far as they exist."""
    candidates: list[Path] = []
    with suppress(OSError, RuntimeError):  # the user may have no home directory
        candidates.append(default_of_user())
        candidates += registered(clusters_dir())
    return [root for root in dict.fromkeys(candidates) if os.access(Layout(root).record, os.R_OK)]


def default_of_user() -> Path:
    """Return the data directory that a command without options and variables has. In a sandbox every user is root, so
    there only the directory of the named clusters shows it."""
    clusters = clusters_dir()
    is_beside = clusters.name == f"{usual_data_dir().name}-clusters"
    return clusters.with_name(usual_data_dir().name) if is_beside else usual_data_dir().resolve()


def selecting_option(root: Path) -> str:
    """Return the option that selects a cluster, whichever is the default."""
    name = cluster_name(root)
    with suppress(OSError, RuntimeError):
        if is_cluster_name(root.name) and root.parent == clusters_dir():
            name = root.name  # the cluster may not exist yet
    return f"--name {name}" if name else f"--data-dir {quoted(str(root))}"


def option_unless_default(root: Path) -> str:
    """Return the words to append to a printed command, with their leading space; empty for the default cluster."""
    with suppress(OSError, RuntimeError):
        if root == default_of_user():
            return ""
    return f" {selecting_option(root)}"


def up_command(root: Path) -> str:
    """Return the command that starts this cluster. Without its option, `up` would create another."""
    return f"kajitori up{option_unless_default(root)}"


def describe_clusters(roots: Sequence[Path]) -> str:
    return list_first([f"`{selecting_option(root)}`" for root in roots], CLUSTERS_SHOWN)


def describe_next_step(root: Path) -> str:
    """Return the advice for a data directory without a cluster. It names the clusters that exist."""
    others = [each for each in existing_clusters() if each != root]
    if not others:
        return f"start one with `{up_command(root)}`"
    return f"choose one of yours with {describe_clusters(others)}, or create another with `{up_command(root)}`"


def describe_absence(root: Path) -> str:
    return f"there is no cluster in {root}: {describe_next_step(root)}"
