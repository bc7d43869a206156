"""Keeps a component away from the objects on which its process was killed after a stall."""

import logging
import math
from collections.abc import Callable

from kajitori.api.meta import Object
from kajitori.client.events import WARNING, EventRecorder
from kajitori.kit import activity
from kajitori.kit.clock import Clock

logger = logging.getLogger(__name__)


class SetAside:
    """An object is set aside until its back-off ends, or its spec is changed, or it is deleted. False while none is."""

    def __init__(self, clock: Clock, events: EventRecorder) -> None:
        self._clock = clock
        self._events = events
        self._until_s = dict(activity.SUSPECTS)
        self._versions: dict[str, object] = {}

    def __bool__(self) -> bool:
        return bool(self._until_s)

    def wait_s(self, kind: str, key: object, find_object: Callable[[], Object | None]) -> float:
        """The seconds for which the work that `activity` calls `kind` and `key` must still wait; usually 0."""
        label = activity.label_of(kind, key)
        if label not in self._until_s:
            return 0.0
        left_s = self._until_s[label] - self._clock.now()
        obj = find_object()
        version = obj and (obj["metadata"].get("uid"), obj["metadata"].get("generation"))
        if left_s <= 0 or self._versions.get(label, version) != version:
            del self._until_s[label]
            return 0.0
        if label not in self._versions:
            self._versions[label] = version
            message = (
                f"The work on {label} stalled its process, which was restarted. The next attempt is in "
                f"{math.ceil(left_s / 60)} min, or when you change its spec. `kajitori logs controllers` has the stack."
            )
            logger.warning("%s", message)
            if obj is not None:
                self._events.event(obj, WARNING, "SetAside", message)
        return left_s
