"""The directory of a user's named clusters. Sandboxes with a data directory elsewhere have a symbolic link in it."""

from contextlib import suppress
from pathlib import Path

from kajitori.cluster.datadir.known_clusters import registered
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.local_ca_files import remove_unused_local_ca
from kajitori.cluster.datadir.locations import cluster_name, clusters_dir
from kajitori.kit.errors import CommandError


def is_named(data_dir: Path) -> bool:
    """Whether this user's cluster has a name, or will have one when it is created."""
    return data_dir.parent == clusters_dir() or bool(cluster_name(data_dir))


def register(clusters: Path, data_dir: Path, name: str = "") -> None:
    """Raises CommandError if the name is taken, and OSError."""
    known = registered(clusters)
    if data_dir in known and name in ("", known[data_dir]):
        return
    link = clusters / (name or f".{Layout(data_dir).runtime.name}")
    if link.resolve() == data_dir:
        return
    if link.exists():
        raise CommandError(f"the cluster {name} already exists in {link.resolve()}: choose another name")
    link.unlink(missing_ok=True)
    while not link.is_symlink():
        clusters.mkdir(mode=0o700, parents=True, exist_ok=True)
        try:
            link.symlink_to(data_dir)
        except FileExistsError:  # another command was faster
            return register(clusters, data_dir, name)
        except FileNotFoundError:
            if clusters.exists():  # otherwise, the end of the last other cluster has just removed it
                raise


def unregister(clusters: Path, data_dir: Path) -> None:
    with suppress(OSError):
        for entry in clusters.iterdir():
            if entry.is_symlink() and entry.readlink() == data_dir:
                entry.unlink()
        remove_unused_local_ca(clusters)
        clusters.rmdir()  # if it is empty
