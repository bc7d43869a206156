"""The list of the scheduled backups that this server has written, which is the only proof that it may delete one.

The ledger is in no backup, and a copy of the data directory does not inherit it. The supervisor imports this.
"""

import json
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.files import replace_file

MACHINE_ID = Path("/etc/machine-id")


class Entry(NamedTuple):
    number: int
    size_bytes: int
    sha256: str
    volumes: tuple[str, ...] = ()
    """The names of the saved volumes."""


class Ledger(NamedTuple):
    directory: Path
    entries: tuple[Entry, ...] = ()
    omitted: str = ""
    """The volumes that the latest backup lacks, with the reasons."""


def read_ledger(layout: Layout) -> Ledger | None:
    """None if it is missing, damaged or another server's."""
    with suppress(OSError, ValueError, TypeError, KeyError, AttributeError):
        document = json.loads(layout.backup_ledger.read_bytes())
        if document["server"] == _identify_server(layout):
            volumes = document.get("volumes", {})
            entries = (
                Entry(**each, volumes=tuple(volumes.get(str(each["number"]), ()))) for each in document["backups"]
            )
            return Ledger(Path(document["directory"]), tuple(entries), document.get("omitted", ""))
    return None


def write_ledger(layout: Layout, ledger: Ledger) -> None:
    """Raises OSError."""
    backups = [entry._asdict() for entry in ledger.entries]
    # The names stand apart, because after a rollback, another field would make the entries unreadable.
    volumes = {each["number"]: each.pop("volumes") for each in backups}
    document: dict[str, object] = {
        "server": _identify_server(layout),
        "directory": str(ledger.directory),
        "backups": backups,
    }
    document |= {"volumes": volumes, "omitted": ledger.omitted}
    replace_file(layout.backup_ledger, json.dumps(document).encode(), durable=True)


def disown_backups(layout: Layout) -> None:
    """Call this before the data directory becomes another cluster's. Raises OSError."""
    if ledger := read_ledger(layout):
        write_ledger(layout, Ledger(ledger.directory))


def _identify_server(layout: Layout) -> str:
    machine = ""
    with suppress(OSError):
        machine = MACHINE_ID.read_text().strip()
    return f"{machine}:{layout.root}"
