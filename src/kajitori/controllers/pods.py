"""Functions that pod controllers share: create a pod from a template, determine when it is available, order
deletions."""

import heapq
import math
from collections.abc import Collection, Iterable, Mapping
from functools import cache
from typing import NamedTuple

import orjson

from kajitori.api.meta import Object, annotations_of, condition_of, name_of, owner_reference, status_of, uid_of
from kajitori.api.objects.pods import is_ready, is_sidecar, node_name, phase
from kajitori.api.times import parse_timestamp
from kajitori.api.well_known import ANNOTATION_DELETION_COST

_NAME_LENGTH_MAX = 253
_PHASE_RANK = {"Pending": 0, "Unknown": 1, "Running": 2}


def pod_from_template(template: Object, owner: Object, *, name: str = "") -> Object:
    """A pod that `owner` controls. Without a name the server generates one from `generateName`, which upstream sets
    even on pods with a name.
    """
    meta = template.get("metadata") or {}
    metadata: Object = {
        "labels": dict(meta.get("labels") or {}),
        "annotations": dict(meta.get("annotations") or {}),
        "ownerReferences": [owner_reference(owner)],
        "namespace": owner["metadata"]["namespace"],
        "generateName": f"{name_of(owner)}-"[:_NAME_LENGTH_MAX],
    }
    if meta.get("finalizers"):
        metadata["finalizers"] = list(meta["finalizers"])
    if name:
        metadata["name"] = name
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": metadata,
        # A round trip through JSON is a fast deep copy.
        "spec": orjson.loads(orjson.dumps(template["spec"])),
    }


def min_ready_s_of(owner: Object) -> int:
    """The seconds for which the owner's pods must be ready before they count as available."""
    return int(owner["spec"].get("minReadySeconds") or 0)


def available_in_s(pod: Object, min_ready_s: int, now_s: float) -> float | None:
    """Seconds until a pod has been ready for `min_ready_s`: 0 if it is available, None if it is not ready."""
    if not is_ready(pod):
        return None
    if not min_ready_s:
        return 0.0
    since_s = _ready_since_s(pod)
    return None if since_s is None else max(0.0, since_s + min_ready_s - now_s)


def is_available(pod: Object, min_ready_s: int, now_s: float) -> bool:
    """Whether the pod has been ready for `min_ready_s`."""
    return available_in_s(pod, min_ready_s, now_s) == 0.0


class Standing(NamedTuple):
    """The facts about a pod that decide how soon it is deleted in a scale-down. Lower values are deleted first."""

    stage: tuple[bool, int, bool, int]
    """Whether the pod has a node, its phase, whether it is ready, and its deletion cost."""
    node: str
    ready_since_s: float | None
    restarts: tuple[int, int]
    """The highest restart counts of the main containers and of the sidecars, negated so that more sort first."""
    created_s: float | None
    uid: str
    name: str


def standing_of(pod: Object) -> Standing:
    """Read from a pod what `first_to_delete` compares."""
    created = pod["metadata"].get("creationTimestamp")
    return Standing(
        stage=(bool(node_name(pod)), _PHASE_RANK.get(phase(pod), 0), is_ready(pod), deletion_cost(pod)),
        node=node_name(pod),
        ready_since_s=_ready_since_s(pod),
        restarts=_fewer_restarts(pod),
        created_s=parse_timestamp(created) if created else None,
        uid=uid_of(pod),
        name=name_of(pod),
    )


def first_to_delete(pods: Collection[Standing], crowd: Mapping[str, int], count: int, now_s: float) -> list[str]:
    """The names of the `count` pods that a scale-down deletes. `crowd` counts the application's pods by node.

    Unassigned before assigned, Pending before Running, not ready before ready, low deletion cost before high, crowded
    nodes first, then the most recently ready, the most restarted and the newest. Ages within the same power of two
    count as equal (KEP-2185), so that a scale-down does not always hit the same failure domain.
    """

    @cache
    def age(since_s: float | None) -> int:
        return _log_age(since_s, now_s)

    ranks = [
        (
            pod.stage,
            -crowd.get(pod.node, 0),
            age(pod.ready_since_s),
            pod.restarts,
            age(pod.created_s),
            pod.uid,
            pod.name,
        )
        for pod in pods
    ]
    return [name for *_, name in heapq.nsmallest(count, ranks)]


def by_progress(pods: Iterable[Object]) -> list[Object]:
    """Sort pods so that those that are furthest from serving come first.

    Unassigned pods come before assigned ones, Pending before Running, and not ready before ready. Among equals, the pod
    that became ready last comes first, then the one with the most restarts, then the newest.
    """
    return sorted(pods, key=_progress)


def _progress(pod: Object) -> tuple[object, ...]:
    """The sort key of `by_progress`."""
    ready_since_s = _ready_since_s(pod)
    return (
        bool(node_name(pod)),
        _PHASE_RANK.get(phase(pod), 0),
        is_ready(pod),
        -math.inf if ready_since_s is None else -ready_since_s,
        _fewer_restarts(pod),
        -parse_timestamp(pod["metadata"]["creationTimestamp"]),
    )


def _ready_since_s(pod: Object) -> float | None:
    """When the pod became ready; None if it is not ready, or does not say since when."""
    since = (condition_of(pod, "Ready") or {}).get("lastTransitionTime")
    return parse_timestamp(since) if since and is_ready(pod) else None


def deletion_cost(pod: Object) -> int:
    """Return the number in the pod's pod-deletion-cost annotation; 0 if that is missing or invalid."""
    text = annotations_of(pod).get(ANNOTATION_DELETION_COST, "0")
    try:
        return int(text)
    except ValueError:
        return 0


def _log_age(since_s: float | None, now_s: float) -> int:
    """The binary logarithm of the age in nanoseconds; -1 for an unknown age, which counts as the youngest."""
    if since_s is None:
        return -1
    age_ns = (now_s - since_s) * 1e9
    return int(math.log2(age_ns)) if age_ns >= 1 else -1


def _fewer_restarts(pod: Object) -> tuple[int, int]:
    """The highest restart counts among the pod's main containers and among its sidecars, both negated."""
    status = status_of(pod)
    sidecars = {c["name"] for c in pod["spec"].get("initContainers") or () if is_sidecar(c)}
    main_counts = (c.get("restartCount", 0) for c in status.get("containerStatuses") or ())
    sidecar_counts = (
        c.get("restartCount", 0) for c in status.get("initContainerStatuses") or () if c["name"] in sidecars
    )
    return -max(main_counts, default=0), -max(sidecar_counts, default=0)
