"""Reports another pod network on a node that has the built-in one: as events, and in an annotation for `why`."""

import logging
from collections.abc import Callable, Sequence
from pathlib import Path

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import annotations_of
from kajitori.api.objects.other_networks import OTHER_NETWORK, annotation_for
from kajitori.client.interface import Client, Disconnected
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.duty import Duty
from kajitori.network.errors import NetworkError
from kajitori.network.sync.changes import Changes

logger = logging.getLogger(__name__)

_FILES_MAX = 10
_RETRY = Backoff(initial_s=1.0, max_s=60.0)


class OtherNetworkReports:
    def __init__(self, node: str, client: Client, clock: Clock, warn: Callable[[str, str], None]) -> None:
        """`warn` records an event for the Node, with a reason and a message."""
        self._node = node
        self._client = client
        self._warn = warn
        self._changes = Changes(clock, 1.0)
        self._duty = Duty(f"publishing the condition {OTHER_NETWORK}", logger, clock)
        self._files: list[str] = []

    def note_ignored(self, ignored: Sequence[Path]) -> None:
        """Take the CNI configurations that the node ignores now."""
        files = [str(each) for each in ignored[:_FILES_MAX]]
        for file in files:
            if file not in self._files:
                self._warn(
                    "CNIConfigIgnored",
                    f"the CNI configuration {file} is ignored: no pod network needs installing, because Kajitori has "
                    "one built in. Delete the add-on that wrote the file, and then the file",
                )
        if files != self._files:
            self._files = files
            self._changes.mark()

    async def run(self) -> None:
        """Runs until cancelled."""
        await self._changes.follow(self._sync, _RETRY, self._duty)

    async def _sync(self) -> None:
        text = annotation_for(self._files)
        try:
            if annotations_of(await self._client.get(NODE, self._node)).get(OTHER_NETWORK) != text:
                await self._client.patch(NODE, self._node, {"metadata": {"annotations": {OTHER_NETWORK: text}}})
        except (StatusError, Disconnected) as error:
            if text or not isinstance(error, NotFound):  # a new node has no Node yet, and nothing to report
                raise NetworkError(str(error)) from error
