"""Splits a script into the commands that a user would enter."""

import subprocess
from collections.abc import Iterator


def _is_complete(text: str) -> bool:
    checked = subprocess.run(["bash", "-n"], input=text, encoding="utf-8", capture_output=True, check=False)
    return not (checked.stderr or text.endswith("\\"))


def split_commands(script: str) -> Iterator[str]:
    """Without comments and empty lines. Raises ValueError if bash rejects one."""
    lines: list[str] = []
    for line in script.splitlines():
        if lines or line.strip()[:1] not in ("", "#"):
            lines.append(line)
            if _is_complete(text := "\n".join(lines)):
                yield text
                lines = []
    if lines:
        raise ValueError(f"syntax error in the command that begins with: {lines[0]}")
