"""Reports a node's problems as a condition of its Node, for `kubectl describe node`, `status` and `why`.

A node that has had no problem does not get the condition, so that it has the same conditions as elsewhere.
"""

import logging

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import Object, condition_of
from kajitori.api.objects.node_problems import POLICIES_NOT_APPLIED, POLICY_RULES
from kajitori.api.times import timestamp
from kajitori.client.interface import Client, PatchType
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.duty import Duty, Problems
from kajitori.network.sync.changes import Changes

logger = logging.getLogger(__name__)

PROBLEMS_SHOWN_MAX = 10
_RETRY = Backoff(initial_s=1.0, max_s=60.0)
_INTERVAL_S = 5.0


class ProblemCondition:
    def __init__(self, condition_type: str, client: Client, node: str, clock: Clock) -> None:
        self._type = condition_type
        self._client = client
        self._node = node
        self._clock = clock
        self._changes = Changes(clock, _INTERVAL_S)
        self.problems = Problems()
        self.problems.on_change = self._changes.mark

    async def run(self) -> None:
        """Write the condition after each change, until cancelled."""
        duty = Duty(f"publishing the condition {self._type}", logger, self._clock)
        await self._changes.follow(self._write, _RETRY, duty)

    async def _write(self) -> None:
        try:
            node = await self._client.get(NODE, self._node)
            wanted = self._wanted(condition_of(node, self._type))
            if wanted is not None:
                change = {"status": {"conditions": [wanted]}}
                await self._client.patch(NODE, self._node, change, patch_type=PatchType.STRATEGIC, subresource="status")
        except NotFound:
            # A joining node has no Node yet; if it has no problems, nothing needs to be written.
            if self.problems.reasons:
                raise

    def _wanted(self, found: Object | None) -> Object | None:
        """The condition to write; None when the present one is right."""
        now = timestamp(self._clock.now())
        if self.problems.reasons:
            reason = POLICIES_NOT_APPLIED if POLICY_RULES in self.problems.reasons else "PartsFailing"
            wanted = {"type": self._type, "status": "True", "reason": reason, "message": self._describe()}
        elif found is not None:
            wanted = {"type": self._type, "status": "False", "reason": "AllPartsWork", "message": "nothing fails"}
        else:
            return None
        if found is not None and all(found.get(name) == value for name, value in wanted.items()):
            return None
        changed = found is None or found.get("status") != wanted["status"]
        since = now if changed or found is None else found.get("lastTransitionTime", now)
        return {**wanted, "lastHeartbeatTime": now, "lastTransitionTime": since}

    def _describe(self) -> str:
        problems = [f"{subject}: {reason}" for subject, reason in sorted(self.problems.reasons.items())]
        if hidden := problems[PROBLEMS_SHOWN_MAX:]:
            problems[PROBLEMS_SHOWN_MAX:] = [f"{len(hidden)} more are in the node's log"]
        return "; ".join(problems)
