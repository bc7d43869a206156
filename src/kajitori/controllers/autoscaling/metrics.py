"""Metrics horizontal_pod_autoscaler_controller_*, with upstream's names."""

from collections.abc import Iterator

from kajitori.api.meta import ObjectKey
from kajitori.kit.exposition import Family
from kajitori.kit.series import Counter

_PREFIX = "horizontal_pod_autoscaler_controller"


class AutoscalerMetrics:
    def __init__(self) -> None:
        self._desired: dict[ObjectKey, int] = {}
        self._rounds = Counter(f"{_PREFIX}_reconciliations_total", "Reconciliations by their result.", "action error")

    def count(self, key: ObjectKey, desired: int, change: int, *, failed: bool) -> None:
        """Count one reconciliation of an autoscaler, which added `change` replicas (removed them, if negative)."""
        self._desired[key] = desired
        action = "none"
        if change > 0:
            action = "scale_up"
        elif change < 0:
            action = "scale_down"
        self._rounds.add(action, "internal" if failed else "none")

    def forget(self, key: ObjectKey) -> None:
        self._desired.pop(key, None)

    def families(self) -> Iterator[Family]:
        yield self._rounds.family
        number = f"{_PREFIX}_num_horizontal_pod_autoscalers"
        yield Family(number, "gauge", "Autoscalers.", lambda: [({}, len(self._desired))])
        yield Family(
            f"{_PREFIX}_desired_replicas",
            "gauge",
            "Desired replicas of each autoscaler.",
            lambda: [({"namespace": k.namespace, "hpa_name": k.name}, size) for k, size in self._desired.items()],
        )
