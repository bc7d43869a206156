"""Reports failures of a node's network as a condition of its Node, for `kubectl describe node`.

A node without failures does not get this condition, so that it has the same conditions as elsewhere.
"""

import logging
from collections.abc import Mapping

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import Object, condition_of
from kajitori.api.times import timestamp
from kajitori.client.interface import Client, Disconnected, PatchType
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.network.errors import NetworkError
from kajitori.network.sync.changes import Changes

logger = logging.getLogger(__name__)

PROBLEM = "NetworkProblem"
_RETRY = Backoff(initial_s=1.0, max_s=60.0)
_INTERVAL_S = 5.0


class NetworkCondition:
    """`failing` maps components that do not work to the reason; call `changed` when it has changed."""

    def __init__(self, client: Client, node: str, failing: Mapping[str, str], clock: Clock) -> None:
        self._client = client
        self._node = node
        self._failing = failing
        self._clock = clock
        self._changes = Changes(clock, _INTERVAL_S)
        self.changed = self._changes.mark

    async def run(self) -> None:
        """Write the condition after each change, until cancelled."""
        await self._changes.follow(
            self._write, _RETRY, lambda error: logger.info("cannot update the node condition %s: %s", PROBLEM, error)
        )

    async def _write(self) -> None:
        try:
            node = await self._client.get(NODE, self._node)
            wanted = self._wanted(condition_of(node, PROBLEM))
            if wanted is not None:
                change = {"status": {"conditions": [wanted]}}
                await self._client.patch(NODE, self._node, change, patch_type=PatchType.STRATEGIC, subresource="status")
        except NotFound as error:
            # A joining node has no Node yet; if it has no failures, nothing needs to be written.
            if self._failing:
                raise NetworkError(str(error)) from error
        except (StatusError, Disconnected) as error:
            raise NetworkError(str(error)) from error

    def _wanted(self, found: Object | None) -> Object | None:
        """The condition to write; None when the present one is right."""
        now = timestamp(self._clock.now())
        if self._failing:
            message = "; ".join(f"{name}: {why}" for name, why in sorted(self._failing.items()))
            wanted = {"type": PROBLEM, "status": "True", "reason": "PartsFailing", "message": message}
        elif found is not None:
            wanted = {"type": PROBLEM, "status": "False", "reason": "AllPartsWork", "message": "the network is ready"}
        else:
            return None
        if found is not None and all(found.get(name) == value for name, value in wanted.items()):
            return None
        changed = found is None or found.get("status") != wanted["status"]
        since = now if changed or found is None else found.get("lastTransitionTime", now)
        return {**wanted, "lastHeartbeatTime": now, "lastTransitionTime": since}
