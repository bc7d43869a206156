"""One large application with all that a production chart has, and the steps of its life. It works with any cluster."""

from collections.abc import Awaitable, Callable
from contextlib import suppress

from kajitori.api.errors import NotFound, TooManyRequests
from kajitori.api.kinds.apps import DAEMON_SET, DEPLOYMENT, STATEFUL_SET
from kajitori.api.kinds.autoscaling import HORIZONTAL_POD_AUTOSCALER
from kajitori.api.kinds.batch import JOB
from kajitori.api.kinds.core import NAMESPACE, NODE, POD, RESOURCE_QUOTA, SERVICE
from kajitori.api.kinds.networking import INGRESS, NETWORK_POLICY
from kajitori.api.kinds.policy import POD_DISRUPTION_BUDGET
from kajitori.api.meta import Object, condition_is, name_of
from kajitori.api.resource import Resource
from kajitori.api.well_known import LABEL_HOSTNAME, LABEL_ZONE
from kajitori.client.interface import Client, PatchType
from kajitori.sim.behaviour import RUNS_FOR
from kajitori.sim.groups import NodeShape

WORKLOADS = {"deployment": DEPLOYMENT, "statefulset": STATEFUL_SET, "daemonset": DAEMON_SET, "job": JOB}
PODS_PER_NODE, ZONES = 10, 3
AT_A_TIME = 10
"""The pods that a rollout replaces, or a Job runs, at a time. A StatefulSet replaces one."""
NAME = "web"
LABELS = {"app.kubernetes.io/instance": "shop", "app.kubernetes.io/name": NAME}
_POLL_S, _STEP_MAX_S = 0.25, 1800.0


def nodes_for(workload: str, size: int) -> list[NodeShape]:
    """The nodes that give the workload `size` pods, or have room for them."""
    count = size if workload == "daemonset" else max(ZONES, size // PODS_PER_NODE)
    return [NodeShape(f"node-{number}", labels={LABEL_ZONE: f"zone-{number % ZONES}"}) for number in range(count)]


def _template(image: str, **more: object) -> Object:
    container = {
        "name": NAME,
        "image": image,
        "ports": [{"name": "http", "containerPort": 8080}],
        "resources": {"requests": {"cpu": "10m", "memory": "32Mi"}, "limits": {"memory": "64Mi"}},
    }
    spread = [
        {
            "topologyKey": key,
            "maxSkew": 1,
            "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": {"matchLabels": LABELS},
        }
        for key in (LABEL_ZONE, LABEL_HOSTNAME)
    ]
    spec = {"containers": [container], "topologySpreadConstraints": spread, **more}
    return {"metadata": {"labels": LABELS}, "spec": spec}


def _job(size: int, parallelism: int, runs_for: str) -> Object:
    template = _template("web:1", restartPolicy="Never")
    template["metadata"]["annotations"] = {RUNS_FOR: runs_for}
    limits = {"completions": size, "parallelism": parallelism, "backoffLimitPerIndex": 100}
    return {"completionMode": "Indexed", "template": template, **limits}


class Application:
    """A workload of `size` pods in a namespace of its own. `sleep` lets seconds pass, in real or in virtual time.

    Each step returns the number of pods that it has started, replaced, evicted or deleted.
    """

    def __init__(
        self, client: Client, sleep: Callable[[float], Awaitable[None]], workload: str, size: int, namespace: str
    ) -> None:
        self._client = client
        self._sleep = sleep
        self._resource = WORKLOADS[workload]
        self._size = size
        self._namespace = namespace

    async def install(self, service_type: str = "ClusterIP") -> None:
        """Create the namespace, and everything but the workload."""
        await self._client.create(NAMESPACE, {"metadata": {"name": self._namespace}})
        size, selector = self._size, {"matchLabels": LABELS}
        ports = [{"name": "http", "port": 80, "targetPort": "http"}]
        await self._create(SERVICE, {"type": service_type, "selector": LABELS, "ports": ports})
        backend = {"service": {"name": NAME, "port": {"name": "http"}}}
        paths = [{"path": "/", "pathType": "Prefix", "backend": backend}]
        await self._create(INGRESS, {"rules": [{"host": f"{self._namespace}.example.com", "http": {"paths": paths}}]})
        peers = [{"from": [{"podSelector": selector}], "ports": [{"port": "http"}]}]
        await self._create(NETWORK_POLICY, {"podSelector": selector, "ingress": peers})
        await self._create(RESOURCE_QUOTA, {"hard": {"pods": str(3 * size), "requests.memory": f"{size}Gi"}})
        limit = {"minAvailable": max(0, size - 2 * PODS_PER_NODE)}
        if self._resource in (DEPLOYMENT, STATEFUL_SET):
            limit = {"maxUnavailable": 2 * PODS_PER_NODE}
            target = {"apiVersion": "apps/v1", "kind": self._resource.kind, "name": NAME}
            replicas = {"minReplicas": size, "maxReplicas": 2 * size}
            await self._create(HORIZONTAL_POD_AUTOSCALER, {"scaleTargetRef": target, **replicas})
        await self._create(POD_DISRUPTION_BUDGET, {"selector": selector, **limit})

    async def start(self) -> int:
        await self._create(self._resource, self._spec())
        await self._until(self._is_ready)
        return self._size

    async def roll_out(self) -> int:
        """Change the image. A Job cannot be updated, so a second one runs as many short pods."""
        if self._resource is JOB:
            await self._create(JOB, _job(self._size, AT_A_TIME, "0s"), "batch")
            await self._until(self._has_batch_completed)
            return self._size
        image = {"spec": {"template": {"spec": {"containers": [{"name": NAME, "image": "web:2"}]}}}}
        await self._client.patch(self._resource, NAME, image, self._namespace, patch_type=PatchType.STRATEGIC)
        await self._until(self._is_ready)
        return self._size

    async def drain(self, least: int) -> int:
        """Drain one node after another, until at `least` this many pods are evicted, and wait for their successors."""
        evicted = 0
        for node in map(name_of, (await self._client.list(NODE, limit=least)).items):
            await self._client.patch(NODE, node, {"spec": {"unschedulable": True}})
            running = f"spec.nodeName={node},status.phase=Running"
            for pod in (await self._client.list(POD, self._namespace, field_selector=running)).items:
                await self._evict(name_of(pod))
                evicted += 1
            await self._client.patch(NODE, node, {"spec": {"unschedulable": None}})
            if evicted >= least:
                break
        await self._sleep(_POLL_S)
        await self._until(self._is_ready)
        return evicted

    async def delete(self) -> int:
        names = (NAME, "batch") if self._resource is JOB else (NAME,)
        for name in names:
            with suppress(NotFound):
                await self._client.delete(self._resource, name, self._namespace, propagation="Background")
        await self._until(self._has_no_pods)
        return len(names) * self._size

    def _spec(self) -> Object:
        if self._resource is JOB:
            return _job(self._size, self._size, "24h")
        spec: Object = {"selector": {"matchLabels": LABELS}, "template": _template("web:1")}
        if self._resource is DAEMON_SET:
            del spec["template"]["spec"]["topologySpreadConstraints"]
            return spec | {"updateStrategy": {"rollingUpdate": {"maxUnavailable": AT_A_TIME}}}
        spec["replicas"] = self._size
        if self._resource is STATEFUL_SET:
            claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
            claims = [{"metadata": {"name": "data"}, "spec": claim}]
            return spec | {"serviceName": NAME, "podManagementPolicy": "Parallel", "volumeClaimTemplates": claims}
        return spec | {"strategy": {"rollingUpdate": {"maxSurge": AT_A_TIME, "maxUnavailable": 0}}}

    async def _create(self, resource: Resource, spec: Object, name: str = NAME) -> None:
        await self._client.create(resource, {"metadata": {"name": name}, "spec": spec}, self._namespace)

    async def _evict(self, name: str) -> None:
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        while True:
            try:
                await self._client.create(POD, eviction, self._namespace, name=name, subresource="eviction")
                return
            except TooManyRequests:
                await self._sleep(_POLL_S)

    async def _until(self, holds: Callable[[], Awaitable[bool]]) -> None:
        for _ in range(int(_STEP_MAX_S / _POLL_S)):
            if await holds():
                return
            await self._sleep(_POLL_S)
        raise TimeoutError(f"{self._resource.kind} {NAME} has not finished a step within {_STEP_MAX_S:g} s")

    async def _is_ready(self) -> bool:
        return is_rolled_out(await self._client.get(self._resource, NAME, self._namespace), self._size)

    async def _has_batch_completed(self) -> bool:
        return condition_is(await self._client.get(JOB, "batch", self._namespace), "Complete")

    async def _has_no_pods(self) -> bool:
        return not (await self._client.list(POD, self._namespace, limit=1)).items


def is_rolled_out(workload: Object, size: int) -> bool:
    """Whether the workload has exactly `size` pods, and all are ready and up to date."""
    status = workload.get("status") or {}
    if workload["kind"] == JOB.kind:
        return status.get("ready") == size
    counts = ("replicas", "updatedReplicas", "readyReplicas")
    if workload["kind"] == DAEMON_SET.kind:
        counts = ("currentNumberScheduled", "updatedNumberScheduled", "numberReady")
    is_observed = status.get("observedGeneration") == workload["metadata"]["generation"]
    return is_observed and all(status.get(count) == size for count in counts)
