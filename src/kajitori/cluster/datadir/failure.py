"""Explains why a process has ended, or why a file of the data directory cannot be written."""

import errno
import re
from pathlib import Path

from kajitori.kit.disk_space import NoSpace
from kajitori.kit.error_text import shorten

ANOTHER_DATA_DIR = "choose another directory with --data-dir"


def last_words(log: Path) -> str:
    """The last line that a process printed, where Python and our own commands name the error; empty without one."""
    try:
        lines = log.read_text("utf-8", "replace").splitlines()
    except OSError:
        return ""
    # The traceback of a group ends with a ruler, and its inner lines begin with one.
    stripped = (re.sub(r"^[\s|+-]+", "", line).strip() for line in reversed(lines))
    return shorten(next((line for line in stripped if line), "").removeprefix("kajitori: "))


def about_file(error: OSError, fallback: Path, alternative: str = ANOTHER_DATA_DIR) -> str:
    """A message about a file that cannot be written: the file, the reason, the remedy and an alternative to it."""
    if isinstance(error, NoSpace):
        message = f"{error}: free some space"
    else:
        remedy = _REMEDY.get(error.errno or 0, "fix that")
        message = f"{error.filename or fallback} cannot be written ({error.strerror or error}): {remedy}"
    return f"{message}, or {alternative}" if alternative else message


_REMEDY = {
    errno.ENOSPC: "the disk is full; free some space",
    errno.EDQUOT: "the disk quota is exceeded; free some space",
    errno.EACCES: "run as root",
    errno.EPERM: "run as root",
    errno.EROFS: "the file system is read-only; remount it",
    errno.ENOTDIR: "a parent in the path is not a directory; fix that",
}
