"""Answers the queries of `kajitori why`; `kajitori.api.scheduler_queries` describes the protocol."""

import logging

from kajitori.api.errors import Forbidden, NotFound, StatusError
from kajitori.api.meta import Object, name_of
from kajitori.api.scheduler_queries import ANSWER, QUERY
from kajitori.client.interface import Client, Disconnected
from kajitori.kit.backoff import Backoff
from kajitori.scheduler.core import SchedulingCore
from kajitori.scheduler.framework import Permit, PreBind, PreEnqueue
from kajitori.scheduler.pod_view import PodView
from kajitori.scheduler.trial import Trial, unschedulable_now

logger = logging.getLogger("kajitori.scheduler")

_RECONNECT = Backoff(initial_s=0.2, max_s=5.0)
_UNSUPPORTED_RETRY_S = 300.0
"""Upstream's API server and earlier releases do not serve queries; the latter may be upgraded."""


async def serve_queries(client: Client, core: SchedulingCore) -> None:
    """Answer queries until cancelled."""
    failures = 0
    while True:
        try:
            async for event in client.watch(QUERY, resource_version="", label_selector=",".join(core.profiles)):
                failures = 0
                status = answer(event.object["spec"], core)
                await client.create(ANSWER, {"metadata": {}, "query": name_of(event.object), "status": status})
        except (NotFound, Forbidden):
            await core.clock.sleep(_UNSUPPORTED_RETRY_S)
        except (StatusError, Disconnected) as error:
            logger.debug("the watch of queries failed: %s", error)
        failures += 1
        await core.clock.sleep(_RECONNECT.delay_s(failures))


def answer(question: Object, core: SchedulingCore) -> Object:
    """Changes nothing in the scheduler. The names of victims are left out unless the user may list all pods."""
    try:
        if "workloads" in question:
            found: Object = {"workloads": Trial(core).run(question["workloads"])}
            records = [each.get("firstUnschedulable") for each in found["workloads"]]
        else:
            found = _about_pod(question["uid"], core)
            records = [found.get("record"), found.get("now")]
    except Exception as error:  # a malformed pod or a plugin's bug concerns this query alone
        logger.info("failed to answer a query: %r", error)
        return {"error": f"the scheduler failed to evaluate the pod: {error!r}"}
    for record in filter(None, records):
        if not question.get("namesOtherPods"):
            record["victims"] = []
    return found


def _about_pod(uid: str, core: SchedulingCore) -> Object:
    record, cluster = core.records.get(uid), core.cluster
    found: Object = {"record": record.document() if record else None, "now": None, "waitingFor": None}
    if attempt := core.placements.in_flight.get(uid):
        pod, profile = attempt.pod, attempt.profile
        waiting = [each.name for each in profile.of(Permit) if each.concerns(pod, attempt.node, cluster)]
        waiting += [each.name for each in profile.of(PreBind) if each.concerns(pod, attempt.node, cluster)]
        message = f"the pod is assumed on {attempt.node} and waits to be bound"
        found["waitingFor"] = {"plugin": ", ".join(waiting), "message": message}
    elif uid not in core.placements.assumed and (queued := core.queue.pod(uid)):
        pod = PodView(queued.document)
        for plugin in core.profiles[pod.scheduler].of(PreEnqueue):
            if message := plugin.holds_back(pod, cluster):
                return found | {"waitingFor": {"plugin": plugin.name, "message": message}}
        attempt = core.try_pod(pod)
        if attempt.node:
            core.placements.undo(attempt)
            found["now"] = core.record_of(attempt).document()
        else:
            found["now"] = unschedulable_now(attempt, core)
    return found
