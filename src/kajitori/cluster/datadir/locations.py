"""Where clusters keep their data: by name, by variable, or by default. Standard library only."""

import os
import re
from contextlib import suppress
from pathlib import Path

from kajitori.kit.errors import CommandError
from kajitori.kit.system.users import is_root

_NAME = re.compile(r"[a-z0-9]([-a-z0-9.]{0,61}[a-z0-9])?")


def usual_data_dir() -> Path:
    """`/var/lib/kajitori` for root, the XDG state directory for other users."""
    if is_root():
        return Path("/var/lib/kajitori")
    state = os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state"
    return Path(state) / "kajitori"


def clusters_dir() -> Path:
    """The parent of the data directories of named clusters."""
    return Path(os.environ.get("KAJITORI_CLUSTERS_DIR") or f"{usual_data_dir()}-clusters").resolve()


def is_cluster_name(name: str) -> bool:
    return _NAME.fullmatch(name) is not None


def named_data_dir(name: str) -> Path:
    """Raises CommandError for an invalid name."""
    if not is_cluster_name(name):
        raise CommandError(f"{name!r} is not a cluster name: use up to 63 lowercase letters, digits, inner - and .")
    return (clusters_dir() / name).resolve()


def reject_two_defaults() -> None:
    """Raises CommandError if the variables select different clusters."""
    name, directory = os.environ.get("KAJITORI_NAME"), os.environ.get("KAJITORI_DATA_DIR")
    if name and directory and (named := named_data_dir(name)) != Path(directory).resolve():
        raise CommandError(f"KAJITORI_NAME={name} means {named}, but KAJITORI_DATA_DIR is {directory}: unset one")


def default_data_dir() -> Path:
    if configured := os.environ.get("KAJITORI_DATA_DIR"):
        return Path(configured)
    name = os.environ.get("KAJITORI_NAME")
    return named_data_dir(name) if name else usual_data_dir()


def cluster_name(data_dir: Path) -> str:
    """Empty for a cluster without a name."""
    with suppress(OSError, RuntimeError):  # the user may have no home directory
        for entry in clusters_dir().iterdir():
            if not entry.name.startswith(".") and entry.resolve() == data_dir:
                return entry.name
    return ""
