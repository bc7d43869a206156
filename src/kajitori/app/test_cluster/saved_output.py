"""Keeps the output of failed runs after the command has ended, because a race may not repeat."""

import re
from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path
from tempfile import mkdtemp

NAME_LENGTH_MAX = 120


class SavedOutput:
    """Each command gets a new directory below `parent`, or else below the temporary directory, once it saves."""

    def __init__(self, parent: Path | None) -> None:
        self._parent = parent
        self._folder: Path | None = None

    def save(self, run_name: str, logs: Mapping[str, str]) -> str:
        """Write one file for each program. Returns their directory, or why they could not be saved."""
        try:
            folder = self._make_folder(run_name)
            for program, text in logs.items():
                (folder / f"{program.replace(' ', '-')}.log").write_text(text, "utf-8")
        except OSError as error:
            return f"not saved: {error}"
        return str(folder)

    def _make_folder(self, run_name: str) -> Path:
        if self._folder is None:
            if self._parent is not None:
                self._parent.mkdir(parents=True, exist_ok=True)
            self._folder = Path(mkdtemp(prefix="kajitori-output-", dir=self._parent))
        # Artifact stores and Windows reject names with a colon or an asterisk.
        folder = self._folder / re.sub(r"[^A-Za-z0-9.@-]", "_", run_name)[:NAME_LENGTH_MAX]
        if folder.exists():
            folder = folder.with_name(f"{folder.name}-{sha256(run_name.encode()).hexdigest()[:8]}")
        folder.mkdir()
        return folder
