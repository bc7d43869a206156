"""The condition EvictionInProgress of a DeviceTaintRule. Pure."""

from collections.abc import Collection
from typing import NamedTuple

from kajitori.api.meta import Object, ObjectKey

CONDITION = "EvictionInProgress"


class Impact(NamedTuple):
    pending: Collection[ObjectKey]
    """The pods that the rule is going to evict, or would evict with the effect NoExecute."""
    evicted: int
    published_devices: int
    allocated_devices: int


def eviction_condition(rule: Object, impact: Impact) -> Object:
    """Return the rule's condition EvictionInProgress, without `lastTransitionTime`."""
    effect, count = rule["spec"]["taint"]["effect"], len(impact.pending)
    spread = len({key.namespace for key in impact.pending})
    namespaces = "1 namespace" if spread == 1 else f"{spread} different namespaces"
    state, sentences = "False", []
    if effect == "None":
        reason = "NoEffect"
        sentences = [
            f"{_counted(impact.published_devices, 'published device')} selected.",
            f"{_counted(impact.allocated_devices, 'allocated device')} selected.",
            f"{_counted(count, 'pod')} would be evicted in {namespaces} if the effect was NoExecute.",
            "This information will not be updated again. Recreate the DeviceTaintRule to trigger an update.",
        ]
    elif effect != "NoExecute":
        reason, sentences = "OtherEffect", ["Eviction only happens for the NoExecute effect."]
    elif count:
        state, reason = "True", "PodsPendingEviction"
        sentences = [f"{_counted(count, 'pod')} {'needs' if count == 1 else 'need'} to be evicted in {namespaces}."]
    else:
        reason = "Completed" if impact.evicted else "NotStarted"
    if impact.evicted:
        sentences.append(f"{_counted(impact.evicted, 'pod')} evicted since starting the controller.")
    condition = {"type": CONDITION, "status": state, "reason": reason, "message": " ".join(sentences)}
    return {**condition, "observedGeneration": rule["metadata"]["generation"]}


def _counted(count: int, noun: str) -> str:
    return f"{count} {noun}" if count == 1 else f"{count} {noun}s"
