"""An error as a single line, which a supervisor reports and a user reads; the traceback stays in the log."""

import errno
import re
from pathlib import Path

LINE_CHARACTERS_MAX = 400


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
        lines = log.read_text(errors="replace").splitlines()
    except OSError:
        return ""
    # The traceback of a group ends with a ruler, and its inner lines begin with one.
    stripped = (re.sub(r"^[\s|+-]+", "", line).strip() for line in reversed(lines))
    return _cut(next((line for line in stripped if line), "").removeprefix("kajitori: "))


def about_file(error: OSError, fallback: Path) -> str:
    """A message about a file that cannot be written: the file, the reason, and the remedy."""
    where = error.filename or fallback
    return f"{where} cannot be written ({error.strerror}): {_REMEDY.get(error.errno or 0, _ELSEWHERE)}"


_ELSEWHERE = "fix that, or choose another directory with --data-dir"
_REMEDY = {
    errno.ENOSPC: "the disk is full; free some space, or choose another directory with --data-dir",
    errno.EDQUOT: "the disk quota is exceeded; free some space, or choose another directory with --data-dir",
    errno.EACCES: "run as root, or choose another directory with --data-dir",
    errno.EPERM: "run as root, or choose another directory with --data-dir",
    errno.EROFS: "the file system is read-only; remount it, or choose another directory with --data-dir",
    errno.ENOTDIR: "a parent in the path is not a directory; choose another directory with --data-dir",
}


def _sentence(error: BaseException) -> str:
    text = " ".join(str(error).split())
    if isinstance(error, OSError) and error.strerror:
        text = f"{error.filename}: {error.strerror}" if error.filename else error.strerror
    return f"{type(error).__name__}: {text}" if text else type(error).__name__


def _cut(text: str) -> str:
    return text if len(text) <= LINE_CHARACTERS_MAX else f"{text[:LINE_CHARACTERS_MAX]}..."
