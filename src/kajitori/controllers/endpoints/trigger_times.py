"""Finds the moment of the change that caused a write of endpoints, so that the delay can be measured."""

from kajitori.api.meta import Object, condition_of, name_of

ANNOTATION = "endpoints.kubernetes.io/last-change-trigger-time"


class TriggerTime:
    """The earliest change of readiness among a Service's pods since the last write."""

    def __init__(self) -> None:
        self._changed_at: dict[str, str] = {}
        """The last transition of each pod's Ready condition."""
        self._earliest = ""

    def put(self, pod: Object) -> None:
        """Record when a pod's readiness last changed, and keep the earliest such change since the last `take`."""
        changed_at = (condition_of(pod, "Ready") or {}).get("lastTransitionTime") or ""
        # These timestamps sort as text.
        if changed_at > self._changed_at.get(name_of(pod), ""):
            self._earliest = min(self._earliest, changed_at) if self._earliest else changed_at
        self._changed_at[name_of(pod)] = changed_at

    def drop(self, name: str) -> None:
        """Forget a pod."""
        self._changed_at.pop(name, None)

    def take(self, service: Object, before: TriggerTime | None) -> str:
        """Return the time of the earliest readiness change since the last call, and reset it; "" if there was none.

        `before` is the TriggerTime of the Service's previous reconciliation. If there is none, the Service's creation
        time is returned. If it is another instance, because the summary was rebuilt, the pods' times in both are
        compared.
        """
        earliest, self._earliest = self._earliest, ""
        if before is None:
            return service["metadata"].get("creationTimestamp") or ""
        if before is self:
            return earliest
        return min((at for name, at in self._changed_at.items() if at > before._changed_at.get(name, "")), default="")


def stamped(obj: Object, trigger_time: str) -> Object:
    """Return a copy of the object with the last-change-trigger-time annotation, or without it if the time is empty."""
    metadata = dict(obj["metadata"])
    annotations = {key: value for key, value in (metadata.pop("annotations", None) or {}).items() if key != ANNOTATION}
    if trigger_time:
        annotations[ANNOTATION] = trigger_time
    if annotations:
        metadata["annotations"] = annotations
    return {**obj, "metadata": metadata}
