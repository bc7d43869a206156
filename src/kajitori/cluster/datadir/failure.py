"""An error as a single line, which a supervisor reports and a user reads; the traceback stays in the log."""

import errno
import re
from pathlib import Path

from kajitori.kit.disk_space import NoSpace

LINE_CHARACTERS_MAX = 400
ANOTHER_DATA_DIR = "choose another directory with --data-dir"


def one_line(error: BaseException) -> str:
    """The message of an error, or of each error in a group, on a single line."""
    return _cut("; ".join(dict.fromkeys(_sentence(leaf) for leaf in leaves(error))))


def leaves(error: BaseException) -> list[BaseException]:
    """All errors in a group, however deeply nested; any other error by itself."""
    if isinstance(error, BaseExceptionGroup):
        return [leaf for inner in error.exceptions for leaf in leaves(inner)]
    return [error]


def last_words(log: Path) -> str:
    """The last line that a process printed, where Python and our own commands name the error; empty without one."""
    try:
        lines = log.read_text("utf-8", "replace").splitlines()
    except OSError:
        return ""
    # The traceback of a group ends with a ruler, and its inner lines begin with one.
    stripped = (re.sub(r"^[\s|+-]+", "", line).strip() for line in reversed(lines))
    return _cut(next((line for line in stripped if line), "").removeprefix("kajitori: "))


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


def _sentence(error: BaseException) -> str:
    text = " ".join(str(error).split())
    if isinstance(error, OSError) and error.strerror:
        text = f"{error.filename}: {error.strerror}" if error.filename else error.strerror
    return f"{type(error).__name__}: {text}" if text else type(error).__name__


def _cut(text: str) -> str:
    return text if len(text) <= LINE_CHARACTERS_MAX else f"{text[:LINE_CHARACTERS_MAX]}..."
