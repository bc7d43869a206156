"""A value made from files. Each use checks whether they have changed, so that no timer is needed."""

import logging
from collections.abc import Callable, Sequence
from pathlib import Path

log = logging.getLogger(__name__)


class Reread[T]:
    """`current` returns the value. Files that cannot be used leave the earlier value in force, and are tried again at
    the next call: a certificate and its key are replaced one after the other."""

    def __init__(self, files: Sequence[Path], make: Callable[[], T]) -> None:
        """Makes the first value, with the errors of `make`."""
        self._files = tuple(files)
        self._make = make
        self._seen = self._state()
        self._rejected: object = None
        self._value = make()

    def current(self) -> T:
        """This costs a call of stat for each file."""
        state = self._state()
        if state != self._seen:
            try:
                self._value = self._make()
            except (OSError, ValueError) as error:  # ssl.SSLError is an OSError
                if state != self._rejected:
                    self._rejected = state
                    names = ", ".join(map(str, self._files))
                    log.warning("cannot use %s yet; keeping the previous content: %s", names, error)
            else:
                self._seen = state
        return self._value

    def _state(self) -> tuple[tuple[int, int, int], ...]:
        return tuple(map(_state_of, self._files))


def _state_of(file: Path) -> tuple[int, int, int]:
    """Modification time, size and inode; zeros for a missing file."""
    try:
        found = file.stat()
    except OSError:
        return 0, 0, 0
    return found.st_mtime_ns, found.st_size, found.st_ino
