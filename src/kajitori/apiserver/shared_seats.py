"""The seats of priority and fairness that the workers of an API server have in common, in shared memory.

A row stands for a priority level. Taking a seat needs the lock. Returning one does not, because a worker writes only
its own column, and an outdated value there is too high.
"""

import hashlib
from contextlib import AbstractContextManager

ROWS = 1024
"""While this many levels use or await common seats, further ones have only their workers' reserved seats."""
_LEVEL_FIELDS, _WORKER_FIELDS = 5, 4
NOMINAL, LIMIT, PEAK, SMOOTHED, TARGET = range(_LEVEL_FIELDS)
"""The places in `Row.level`. `LIMIT` is valid for the configuration that has `NOMINAL` seats."""


def table_size(workers: int) -> int:
    return 1 + ROWS + ROWS * (_LEVEL_FIELDS + _WORKER_FIELDS * workers)


def key_of_level(name: str) -> int:
    return 1 + int.from_bytes(hashlib.sha256(name.encode()).digest()[:6])


class Row:
    """All but `level` have a value for each worker."""

    def __init__(self, place: int, values: memoryview[float], workers: int) -> None:
        self.place = place
        self.level, self.of_workers = values[:_LEVEL_FIELDS], values[_LEVEL_FIELDS:]
        columns = (self.of_workers[field * workers : (field + 1) * workers] for field in range(_WORKER_FIELDS))
        self.taken = next(columns)
        self.queued = next(columns)
        """The seats that all waiting requests ask for."""
        self.lacking = next(columns)
        """The common seats that the first waiting request needs."""
        self.turn = next(columns)
        """The order in which the workers get seats; 0 for one that does not wait."""


class SeatTable:
    """`memory` has `table_size(workers)` numbers."""

    def __init__(self, memory: memoryview, workers: int, lock: AbstractContextManager[None]) -> None:
        values = memory.cast("B").cast("d")
        self.workers = workers
        self.lock = lock
        self.divided_s, self._keys, self._rows = values[:1], values[1 : 1 + ROWS], values[1 + ROWS :]
        self._width = len(self._rows) // ROWS

    def row(self, key: int, known: Row | None) -> Row | None:
        """Needs the lock. The row of an idle level may be given to another one, so `known` is checked."""
        if known is not None and self._keys[known.place] == key:
            return known
        keys = self._keys.tolist()
        if key in keys:
            return self._row_at(keys.index(key))
        rows = map(self._row_at, [keys.index(0)] if 0 in keys else range(ROWS))
        if (free := next((row for row in rows if not any(row.of_workers)), None)) is not None:
            for field in range(_LEVEL_FIELDS):
                free.level[field] = 0
            self._keys[free.place] = key
        return free

    def clear(self, column: int) -> None:
        """Returns the seats of a worker that has exited."""
        for place in (place for place, key in enumerate(self._keys) if key):
            values = self._row_at(place).of_workers
            for index in range(column, len(values), self.workers):
                values[index] = 0

    def _row_at(self, place: int) -> Row:
        return Row(place, self._rows[place * self._width : (place + 1) * self._width], self.workers)
