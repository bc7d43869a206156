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
    """The attempts of the pods, and why the gang does not start; empty if it does.

    `needed` is the number of pods that the gang still lacks. If it does not start, no pod stays assumed.
    """
    attempts: list[Attempt] = []
    preempting: list[Attempt] = []
    with ExitStack() as trial:
        for pod in pods:
            attempts.append(attempt := try_pod(pod))
            if attempt.error:
                break
            if attempt.node:
                trial.enter_context(placements.nomination_hidden(pod.uid))
            elif node := _preempts_on(attempt, cluster):
                preempting.append(attempt)
                trial.enter_context(placements.pretending(pod, node, attempt.remedy.victims))
    fitting, error = [each for each in attempts if each.node], attempts[-1].error
    enough = len(fitting) + len(preempting) >= needed and bool(fitting or preempting)
    if enough and not preempting and not error:
        return attempts, ""
    for attempt in reversed(fitting):
        placements.undo(attempt)
    if error:
        error = f"failed to schedule other pod from a pod group: {error}"
        others = [replace(attempts[-1], pod=pod, error=error) for pod in pods if pod is not attempts[-1].pod]
        return [attempts[-1], *others], error
    failed = [each for each in attempts if not each.node]
    for attempt in fitting if enough else (*fitting, *preempting):
        attempt.remedy = Remedy(node=attempt.node if enough else "")
        attempt.decision = replace(attempt.decision, node="", message=_PREEMPTING if enough else _TOO_FEW, ranking=None)
        if attempt not in preempting:
            attempt.decision = replace(
                attempt.decision, plugins=frozenset({GangScheduling.name}), wakes_on=Change.OTHER
            )
    if not enough:
        _wake_one(failed, pods)
    return attempts, _PREEMPTING if enough else UNSCHEDULABLE


def _preempts_on(attempt: Attempt, cluster: Cluster) -> str:
    """The node where the pod fits after evictions: new ones, or those of an earlier attempt that are in progress."""
    if attempt.remedy.node is None and (nomination := cluster.nominated.get(attempt.pod.uid)):
        return nomination.node
    return attempt.remedy.node or ""


def _wake_one(failed: Sequence[Attempt], pods: Sequence[PodView]) -> None:
    """One pod waits for events on behalf of the gang, because its attempt takes the others along."""
    if not failed:
        return
    first, wakes_on = failed[0], Change.OTHER
    for attempt in failed:
        wakes_on |= attempt.decision.wakes_on
        if attempt is not first:
            attempt.decision = replace(attempt.decision, wakes_on=Change.OTHER)
    # If the pods differ, an event that helps another one may free the node that this one needs.
    uniform = len({(pod.requests_key, pod.node_rules, pod.tolerations_key) for pod in pods}) == 1
    first.decision = replace(
        first.decision, wakes_on=wakes_on, rejected_by=first.decision.rejected_by if uniform else ()
    )
