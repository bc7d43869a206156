"""The place and the bounds of a journal."""

from dataclasses import dataclass
from pathlib import Path

IN_MEMORY_BYTES_MAX = 16 << 20


@dataclass(frozen=True, slots=True)
class JournalConfig:
    """Without a `path` the journal is in memory and needs no thread, so it also works in virtual time."""

    path: Path | None = None
    size_bytes: int = IN_MEMORY_BYTES_MAX
    age_s: float = 7 * 24 * 3600.0
    store: str = ""
    """The type of the datastore, if that does not follow from `path`."""
    has_write_ahead_log: bool = True
    """Without it, the file alone has every entry, for a host that saves only that file."""
