"""The CPU that simulated pods spend on requests. Pure.

An annotation on a Service gives its requests per second. Its ready pods share them evenly.
"""

from collections import Counter
from collections.abc import Iterable, Sequence

from kajitori.api.meta import Object, annotations_of, is_deleting, labels_of, namespace_of, uid_of
from kajitori.api.objects.pods import is_ready, pod_limits

LOAD = "kajitori.dev/simulated-load"
LOAD_MAX = 100_000
REQUEST_CPU_MS = 5


def load_of(service: Object) -> int | None:
    """Requests per second; None if the annotation is invalid."""
    text = annotations_of(service).get(LOAD, "0")
    return int(text) if text.isascii() and text.isdecimal() and len(text) < 10 and int(text) <= LOAD_MAX else None


def cpu_under_load(services: Iterable[Object], pods: Sequence[Object]) -> dict[str, int]:
    """Thousandths of a core by the pod's uid, each at most the pod's limit."""
    wanted = Counter[str]()
    for service in services:
        if (load := load_of(service)) and (selector := service["spec"].get("selector")):
            serving = [
                uid_of(pod)
                for pod in pods
                if namespace_of(pod) == namespace_of(service) and selector.items() <= labels_of(pod).items()
                if is_ready(pod) and not is_deleting(pod)
            ]
            wanted.update({uid: load * REQUEST_CPU_MS // len(serving) for uid in serving})
    if not wanted:
        return {}
    loaded = (pod for pod in pods if uid_of(pod) in wanted)
    return {uid_of(pod): min(cpu := wanted[uid_of(pod)], pod_limits(pod).get("cpu") or cpu) for pod in loaded}
