"""A Deployment that an autoscaler resizes, its pods, and the APIs that report their usage."""

from typing import Any
from urllib.parse import parse_qs, urlsplit

import orjson

from kajitori.api.kinds.apps import DEPLOYMENT
from kajitori.api.kinds.autoscaling import HORIZONTAL_POD_AUTOSCALER
from kajitori.api.kinds.core import POD
from kajitori.api.meta import condition_of
from kajitori.api.times import timestamp
from kajitori.controllers.autoscaling.controller import HorizontalPodAutoscalerController
from kajitori.controllers.discovery import DiscoveryController

NOW_S = 1_800_000_000.0


def make_pod(
    name: str,
    request: str | None = "100m",
    phase: str = "Running",
    ready: str = "True",
    age_s: float = 3600,
    ready_s: float | None = None,
) -> dict[str, Any]:
    resources = {"requests": {"cpu": request}} if request else {}
    since = timestamp(NOW_S - (age_s if ready_s is None else ready_s))
    return {
        "metadata": {"name": name, "namespace": "default", "labels": {"app": "web"}},
        "spec": {"containers": [{"name": "c", "resources": resources}]},
        "status": {
            "phase": phase,
            "startTime": timestamp(NOW_S - age_s),
            "conditions": [{"type": "Ready", "status": ready, "lastTransitionTime": since}],
        },
    }


def make_autoscaler(name: str = "web", **spec: Any) -> dict[str, Any]:
    metric = {
        "type": "Resource",
        "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 50}},
    }
    return {
        "metadata": {"name": name, "namespace": "default"},
        "spec": {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
            "minReplicas": 1,
            "maxReplicas": 10,
            "metrics": [metric],
            **spec,
        },
    }


class Adapters:
    """Adds metrics.k8s.io, an adapter's APIs and the scale subresource to the fake API."""

    def __init__(self, loops: Any) -> None:
        self.api, self.clock, self.usage = loops.api, loops.clock, "100m"
        self.window = "10s"
        self.load_m = 0
        """The load that all pods share, in thousandths of a core; without one, each pod uses `usage`."""
        self.responses: dict[str, Any] = {}
        """Responses of adapters by path."""
        self.asked: list[tuple[str, dict[str, list[str]]]] = []
        raw, get, update = self.api.raw, self.api.get, self.api.update

        async def with_metrics(method: str, path: str, body: bytes = b"", headers: Any = None) -> Any:
            url = urlsplit(path)
            if url.path.startswith("/apis/metrics.k8s.io"):
                return 200, {}, orjson.dumps({"items": [self._of(pod) for pod in self.api.all(POD)]})
            if url.path in self.responses:
                self.asked.append((url.path, parse_qs(url.query)))
                return 200, {}, orjson.dumps(self.responses[url.path])
            return await raw(method, path, body, headers)

        async def with_scale(resource: Any, name: str, namespace: Any = None, *, subresource: Any = None) -> Any:
            found = await get(resource, name, namespace)
            if subresource != "scale":
                return found
            replicas = found["spec"]["replicas"]
            meta = {key: found["metadata"][key] for key in ("name", "namespace", "resourceVersion")}
            return {
                "metadata": meta,
                "spec": {"replicas": replicas},
                "status": {"selector": "app=web", "replicas": replicas},
            }

        async def set_scale(resource: Any, obj: Any, *, subresource: Any = None) -> Any:
            if subresource != "scale":
                return await update(resource, obj, subresource=subresource)
            self.api.reject("update", resource, obj)
            return self.api.edit(resource, obj["metadata"]["name"], lambda d: d["spec"].update(obj["spec"]))

        self.api.raw, self.api.get, self.api.update = with_metrics, with_scale, set_scale

    def _of(self, pod: Any) -> Any:
        usage = f"{self.load_m // len(self.api.all(POD))}m" if self.load_m else self.usage
        return {
            "metadata": {"name": pod["metadata"]["name"]},
            "timestamp": timestamp(self.clock.now()),
            "window": self.window,
            "containers": [{"name": "c", "usage": {"cpu": usage}}],
        }


def start(loops: Any, replicas: int, *autoscalers: dict[str, Any]) -> None:
    loops.api.put(DEPLOYMENT, {"metadata": {"name": "web", "namespace": "default"}, "spec": {"replicas": replicas}})
    be_the_replicaset(loops)
    for autoscaler in autoscalers:
        loops.api.put(HORIZONTAL_POD_AUTOSCALER, autoscaler)


def be_the_replicaset(loops: Any) -> None:
    wanted = size(loops)
    present = [p["metadata"]["name"] for p in loops.api.all(POD)]
    for name in present[wanted:]:
        loops.api.remove(POD, name)
    for number in range(len(present), wanted):
        loops.api.put(POD, make_pod(f"p{number}", age_s=9999))


def size(loops: Any) -> int:
    return int(loops.api.one(DEPLOYMENT, "web")["spec"]["replicas"])


def condition(loops: Any, kind: str, name: str = "web") -> tuple[str, str, str]:
    found = condition_of(loops.api.one(HORIZONTAL_POD_AUTOSCALER, name), kind)
    assert found is not None
    return found["status"], found["reason"], found["message"]


def autoscaling(loops: Any) -> Any:
    """Returns a context manager in which the autoscaler runs."""
    loops.api.kinds = [DEPLOYMENT]
    return loops.started([DiscoveryController, HorizontalPodAutoscalerController])
