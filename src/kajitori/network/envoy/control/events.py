"""Reports problems with Ingresses, IngressClasses, Secrets and ConfigMaps as events."""

import logging
from collections.abc import Callable, Iterable, Mapping

from kajitori.api.meta import Object, ObjectKey
from kajitori.api.resource import Resource
from kajitori.client.events import WARNING, EventRecorder
from kajitori.kit.clock import Clock
from kajitori.network.envoy.resources.notices import Notice, Notices

logger = logging.getLogger(__name__)


class NoticeEvents:
    """`owners` has each kind of object with a function that finds one."""

    def __init__(
        self,
        owners: Mapping[str, tuple[Resource, Callable[[ObjectKey], Object | None]]],
        events: EventRecorder,
        clock: Clock,
    ) -> None:
        self._owners = owners
        self._events = events
        self._clock = clock
        self._notices = Notices()

    def report(self, notices: Iterable[Notice]) -> float | None:
        """Report the problems that have outlasted the grace period. Returns the seconds after which to call this
        again."""
        due, ask_again_s = self._notices.update(notices, self._clock.monotonic())
        for notice in due:
            logger.warning("%s %s: %s", notice.kind, notice.owner, notice.message)
            resource, find = self._owners[notice.kind]
            if found := find(notice.owner):
                document = {"apiVersion": resource.api_version, "kind": resource.kind, **found}
                self._events.event(document, WARNING, notice.reason, notice.message)
        return ask_again_s
