"""Writes the results of decisions into pods' status and events."""

from collections.abc import Sequence

from kajitori.api.errors import Conflict, NotFound
from kajitori.api.kinds import core
from kajitori.api.kinds.pod_groups import POD_GROUP, scheduled_condition
from kajitori.api.meta import Object, condition_is, condition_of, name_of, namespace_of, set_condition, status_of
from kajitori.api.times import timestamp
from kajitori.client.events import NORMAL, WARNING, EventRecorder
from kajitori.client.interface import Client, PatchType
from kajitori.kit.clock import Clock
from kajitori.scheduler.model.pod_view import PodView

UNSCHEDULABLE, SCHEDULER_ERROR = "Unschedulable", "SchedulerError"
NOTE_MAX = 1024
"""Longest message in an event (the API reference's limit of a note); the pod's condition has the whole message."""


class Reporter:
    """Its methods raise what the client raises."""

    def __init__(self, client: Client, clock: Clock, recorder: EventRecorder, name: str) -> None:
        self._client = client
        self._clock = clock
        self._recorder = recorder
        self._name = name

    def scheduled(self, pod: PodView, node: str) -> None:
        message = f"Successfully assigned {pod.namespace}/{pod.name} to {node}"
        self._recorder.event(pod.document, NORMAL, "Scheduled", message, action="Binding")

    def progress(self, pod: PodView, reason: str, message: str) -> None:
        self._recorder.event(pod.document, NORMAL, reason, message, action="Scheduling")

    async def failed(self, pod: PodView, message: str, reason: str, nominated_node: str) -> None:
        """Record an event each time, but write the status only when it changes."""
        self._recorder.event(pod.document, WARNING, "FailedScheduling", _cut(message), action="Scheduling")
        before = condition_of(pod.document, "PodScheduled") or {}
        status: Object = {}
        if (before.get("status"), before.get("reason"), before.get("message")) != ("False", reason, message):
            status["conditions"] = [self._condition(pod, "PodScheduled", "False", reason, message, before)]
        if (status_of(pod.document).get("nominatedNodeName") or "") != nominated_node:
            status["nominatedNodeName"] = nominated_node or None
        if status:
            await self._patch(pod, status)

    async def preempted(self, victims: Sequence[PodView], pod: PodView, node: str) -> None:
        """Delete the victims, after writing the reason into the status of each."""
        message = f"{self._name}: preempting to accommodate a higher priority pod"
        for victim in victims:
            before = condition_of(victim.document, "DisruptionTarget") or {}
            condition = self._condition(victim, "DisruptionTarget", "True", "PreemptionByScheduler", message, before)
            try:
                await self._patch(victim, {"conditions": [condition]})
                await self._client.delete(core.POD, victim.name, victim.namespace, uid=victim.uid)
            except NotFound:
                continue
            self.made_way(victim, pod, node)

    def made_way(self, victim: PodView, pod: PodView, node: str, where: str = "") -> None:
        """Record that a victim made way. `where` is appended for a victim that did not have to be deleted."""
        why = f"Preempted by pod {pod.uid} on node {node}{where}"
        event = self._recorder.event
        event(victim.document, NORMAL, "Preempted", why, action="Preempting", related=pod.document)

    async def nominated(self, pod: PodView, node: str) -> None:
        """Write into the pod's status which node it is meant for, or that there is none any more."""
        if (status_of(pod.document).get("nominatedNodeName") or "") != node:
            pod.renew(await self._patch(pod, {"nominatedNodeName": node or None}))

    async def group_attempted(self, group: Object, reason: str, message: str) -> None:
        """Set a PodGroup's condition. Once true, it stays so. `group` may be older than the server's version."""
        kind = scheduled_condition(group)
        wanted = {"type": kind, "status": "False" if message else "True", "reason": reason, "message": message}
        for is_last in (False, False, True):
            conditions = [dict(each) for each in status_of(group).get("conditions") or ()]
            if condition_is(group, kind) or not set_condition(conditions, wanted, timestamp(self._clock.now())):
                return
            try:
                await self._client.update(
                    POD_GROUP, {**group, "status": {"conditions": conditions}}, subresource="status"
                )
            except Conflict:
                if is_last:
                    raise
                group = await self._client.get(POD_GROUP, name_of(group), namespace_of(group))
            else:
                return

    def _condition(self, pod: PodView, kind: str, status: str, reason: str, message: str, before: Object) -> Object:
        since = before.get("lastTransitionTime") if before.get("status") == status else None
        condition: Object = {
            "type": kind,
            "status": status,
            "reason": reason,
            "message": message,
            "lastProbeTime": None,
            "lastTransitionTime": since or timestamp(self._clock.now()),
        }
        if generation := pod.document["metadata"].get("generation"):
            condition["observedGeneration"] = generation
        return condition

    async def _patch(self, pod: PodView, status: Object) -> Object:
        patch = {"metadata": {"uid": pod.uid}, "status": status}
        return await self._client.patch(
            core.POD, pod.name, patch, pod.namespace, patch_type=PatchType.STRATEGIC, subresource="status"
        )


def _cut(message: str) -> str:
    return message if len(message) <= NOTE_MAX else f"{message[: NOTE_MAX - 4]} ..."
