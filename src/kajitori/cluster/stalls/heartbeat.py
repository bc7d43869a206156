"""The file that a process shares with its parent: a count of beats, the label of its current work, and its stacks."""

import asyncio
import json
import logging
import mmap
import os
from collections.abc import Mapping
from contextlib import ExitStack

from kajitori.kit import activity
from kajitori.kit.system.children import inherited_pipe
from kajitori.kit.system.inspection import offer_stacks, open_unnamed_file

HEARTBEAT = "KAJITORI_HEARTBEAT_FD"
"""The variable that names the inherited descriptor."""
BEAT_S = 4.0
_LABEL_OFFSET = 8
_STACKS_OFFSET = _LABEL_OFFSET + activity.LABEL_BYTES
_STACKS_BYTES_MAX = 1 << 20

logger = logging.getLogger("kajitori.supervisor")


class Heartbeat:
    """Both processes also share the file's position, which is the end of the stacks. Before the first beat, the
    place of the stacks has the value for `activity.SUSPECTS`."""

    def __init__(self, descriptor: int) -> None:
        self.descriptor = descriptor
        self._memory = mmap.mmap(descriptor, _STACKS_OFFSET)
        self._discard_stacks()

    @classmethod
    def create(cls, suspects: Mapping[str, float] | None = None) -> Heartbeat | None:
        """Create one for a child. Returns None on failure, which must not keep the child from starting."""
        try:
            with ExitStack() as on_failure:
                descriptor = open_unnamed_file()
                on_failure.callback(os.close, descriptor)
                os.write(descriptor, bytes(_STACKS_OFFSET) + json.dumps(suspects or {}).encode())
                heartbeat = cls(descriptor)
                on_failure.pop_all()
        except (OSError, ValueError) as error:
            logger.warning("cannot watch the next process for stalls: %s", error)
            return None
        return heartbeat

    @classmethod
    def inherit(cls) -> Heartbeat | None:
        """Take the one that the parent has passed, if any, and beat once."""
        if not (variable := os.environ.pop(HEARTBEAT, "")):
            return None
        heartbeat = cls(inherited_pipe(variable))
        activity.SUSPECTS.update(json.loads(os.read(heartbeat.descriptor, _STACKS_BYTES_MAX)))
        activity.publish_in(memoryview(heartbeat._memory)[_LABEL_OFFSET:])
        heartbeat._beat()
        return heartbeat

    def keep_beating(self) -> None:
        """Beat for as long as the running event loop runs its timers."""
        asyncio.get_running_loop().call_later(BEAT_S, self.keep_beating)
        self._beat()

    def _beat(self) -> None:
        self._memory[:_LABEL_OFFSET] = (self.beats + 1).to_bytes(_LABEL_OFFSET)
        self._discard_stacks()
        offer_stacks(self.descriptor)

    @property
    def beats(self) -> int:
        return int.from_bytes(self._memory[:_LABEL_OFFSET])

    @property
    def label(self) -> str:
        return activity.read_label(self._memory[_LABEL_OFFSET:])

    def take_stacks(self) -> str:
        """Return the stacks that were written since the last beat and the last call."""
        size = os.lseek(self.descriptor, 0, os.SEEK_CUR) - _STACKS_OFFSET
        os.lseek(self.descriptor, _STACKS_OFFSET, os.SEEK_SET)
        stacks = os.read(self.descriptor, min(size, _STACKS_BYTES_MAX))
        self._discard_stacks()
        return stacks.decode(errors="replace").strip()

    def _discard_stacks(self) -> None:
        os.lseek(self.descriptor, _STACKS_OFFSET, os.SEEK_SET)

    def close(self) -> None:
        self._memory.close()
        os.close(self.descriptor)
