"""The scheduling cycle of a gang: all its pending pods are tried together, and kept only if `minCount` fit.

Unlike upstream, victims are evicted only if that makes the whole gang fit.
"""

from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import replace

from kajitori.scheduler.framework import Change, Cluster, Remedy
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.placements import Attempt, Placements
from kajitori.scheduler.plugins.gangs import GangScheduling

UNSCHEDULABLE = "pod group is unschedulable"
_TOO_FEW = f"{UNSCHEDULABLE}, waiting for minCount pods from a gang to be scheduled"
_PREEMPTING = f"{UNSCHEDULABLE}, pod group is waiting for preemption to complete"


def try_gang(
    pods: Sequence[PodView],
    needed: int,
    try_pod: Callable[[PodView], Attempt],
    placements: Placements,
    cluster: Cluster,
) -> tuple[list[Attempt], str]:
    """Try to place the pending pods of a gang, and return their attempts and a failure message ("" for success).

    `needed` is the number of pods that the gang still lacks for its `minCount`. After a failure, no pod stays assumed.
    If the gang would fit after preemption, its pods are nominated for their nodes instead.
    """
    attempts: list[Attempt] = []
    preempting: list[Attempt] = []
    # Each pod is tried as if the earlier ones had their nodes already, even those that must preempt first.
    with ExitStack() as trial:
        for pod in pods:
            attempt = try_pod(pod)
            attempts.append(attempt)
            if attempt.error:
                break
            if attempt.node:
                trial.enter_context(placements.nomination_hidden(pod.uid))
            elif node := _preempts_on(attempt, cluster):
                preempting.append(attempt)
                trial.enter_context(placements.pretending(pod, node, attempt.remedy.victims))
    fitting = [each for each in attempts if each.node]
    error = attempts[-1].error  # the loop ends at the first error
    enough = len(fitting) + len(preempting) >= max(needed, 1)
    if enough and not preempting and not error:
        return attempts, ""
    for attempt in reversed(fitting):
        placements.undo(attempt)
    if error:
        error = f"failed to schedule other pod from a pod group: {error}"
        others = [replace(attempts[-1], pod=pod, error=error) for pod in pods if pod is not attempts[-1].pod]
        return [attempts[-1], *others], error
    if enough:
        # The pods that fit are nominated for their nodes, and wait there until the others' victims have left.
        for attempt in fitting:
            attempt.remedy = Remedy(node=attempt.node)
            _hold_for_gang(attempt, _PREEMPTING)
        return attempts, _PREEMPTING
    # Even preemption would not make the gang fit, so nothing is evicted, and all nominations end.
    failed = [each for each in attempts if not each.node]
    for attempt in fitting:
        attempt.remedy = Remedy(node="")
        _hold_for_gang(attempt, _TOO_FEW)
    for attempt in preempting:
        attempt.remedy = Remedy(node="")
        attempt.decision = replace(attempt.decision, message=_TOO_FEW, ranking=None)
    _wake_one(failed, pods)
    return attempts, UNSCHEDULABLE


def _hold_for_gang(attempt: Attempt, message: str) -> None:
    """Turn the decision for a pod that fits a node into a rejection, because the rest of its gang does not fit yet."""
    plugins = frozenset({GangScheduling.name})
    attempt.decision = replace(
        attempt.decision, node="", message=message, ranking=None, plugins=plugins, wakes_on=Change.OTHER
    )


def _preempts_on(attempt: Attempt, cluster: Cluster) -> str:
    """The node where the pod fits after evictions: new ones, or those of an earlier attempt that are in progress."""
    if attempt.remedy.node is None and (nomination := cluster.nominated.get(attempt.pod.uid)):
        return nomination.node
    return attempt.remedy.node or ""


def _wake_one(failed: Sequence[Attempt], pods: Sequence[PodView]) -> None:
    """Let only the first failed pod of a gang wait for the changes of nodes and pods that may help any of them.

    Retrying one pod is enough, because its attempt takes the whole gang from the queue.
    """
    if not failed:
        return
    first, wakes_on = failed[0], Change.OTHER
    for attempt in failed:
        wakes_on |= attempt.decision.wakes_on
        if attempt is not first:
            attempt.decision = replace(attempt.decision, wakes_on=Change.OTHER)
    # The rejecting plugins are asked whether an event helps this very pod. If the pods differ, an event that helps
    # another one may free the node that this one needs, so no plugin is asked.
    are_alike = len({(pod.requests_key, pod.node_rules, pod.tolerations_key) for pod in pods}) == 1
    rejected_by = first.decision.rejected_by if are_alike else ()
    first.decision = replace(first.decision, wakes_on=wakes_on, rejected_by=rejected_by)
