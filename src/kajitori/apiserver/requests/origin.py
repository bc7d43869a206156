"""The origin of a write. It passes through the store as a note, so that the journal of every server learns of it."""

import os
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

import orjson

from kajitori.kit.clock import Clock
from kajitori.kit.kept_json import dumps_to_keep

_TEXT_MAX, _MUTATORS_MAX = 256, 16
_SERVER = "system:apiserver"


@dataclass(slots=True)
class Origin:
    """A request that writes. `received_s` is on the monotonic clock."""

    user: str
    verb: str
    subresource: str
    agent: str
    impersonator: str
    mutators: Sequence[str]
    received_s: float


class Note(NamedTuple):
    """Servers of other releases read this as a JSON array, so fields may only be appended."""

    user: str = ""
    verb: str = ""
    subresource: str = ""
    agent: str = ""
    impersonator: str = ""
    mutators: Sequence[str] = ()
    time_s: float = 0.0
    """When the write was handed to the store; 0 if that is unknown."""
    admission_us: int | None = None
    """The time from the request's arrival until then."""
    process: str = ""


REWRITE_NOTE = orjson.dumps((_SERVER, "update"))
"""For a write that changes only the stored form of an object."""


class Notes:
    """Encodes the notes of this process."""

    def __init__(self, clock: Clock) -> None:
        self._now_s = clock.now
        self._monotonic_s = clock.monotonic
        self.process = os.urandom(3).hex()

    def of(self, origin: Origin | None) -> bytes:
        if origin is None:
            return dumps_to_keep((_SERVER, "", "", "", "", (), self._now_s(), None, self.process))
        fields = (
            origin.user[:_TEXT_MAX],
            origin.verb,
            origin.subresource,
            origin.agent[:_TEXT_MAX],
            origin.impersonator[:_TEXT_MAX],
            origin.mutators[:_MUTATORS_MAX],
            self._now_s(),
            int((self._monotonic_s() - origin.received_s) * 1e6),
            self.process,
        )
        try:
            return dumps_to_keep(fields)
        except orjson.JSONEncodeError:  # a name from an identity provider with half of a surrogate pair
            return dumps_to_keep([f.encode(errors="replace").decode() if isinstance(f, str) else f for f in fields])


def read_note(note: str) -> Note:
    """An empty or foreign note has no user."""
    try:
        return Note(*orjson.loads(note)[: len(Note._fields)])
    except orjson.JSONDecodeError, TypeError, KeyError:
        return Note()
