"""Chooses the pods to preempt for a critical pod that does not fit on its node, as upstream's kubelet does."""

from collections.abc import Callable, Sequence

from kajitori.api.meta import Object
from kajitori.api.objects.pods import BEST_EFFORT, BURSTABLE, GUARANTEED, is_critical, qos_class

REASON = "Preempting"
MESSAGE = "Preempted in order to admit critical pod"
_ORDER = (BEST_EFFORT, BURSTABLE, GUARANTEED)


def to_push_out(pod: Object, others: Sequence[Object], fits: Callable[[Sequence[Object]], bool]) -> list[Object]:
    """The fewest and least important pods that will do; none when the pod is not critical, or would not fit anyway.

    `fits` says whether the pod fits beside the pods that it is given.
    """
    if not is_critical(pod):
        return []

    def worth(other: Object) -> tuple[int, int]:
        return _ORDER.index(qos_class(other)), int(other["spec"].get("priority") or 0)

    def would_fit(leaving: Sequence[Object]) -> bool:
        return fits([other for other in others if other not in leaving])

    leaving: list[Object] = []
    for other in sorted((other for other in others if not is_critical(other)), key=worth):
        leaving.append(other)
        if would_fit(leaving):
            break
    else:
        return []
    for spared in sorted(leaving, key=worth, reverse=True):
        fewer = [other for other in leaving if other is not spared]
        if would_fit(fewer):
            leaving = fewer
    return leaving
