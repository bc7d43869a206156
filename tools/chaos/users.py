"""Changes that people make to workloads, also while other changes are in progress."""

import copy
import random
from collections.abc import Awaitable, Callable

from kajitori.api.errors import StatusError
from kajitori.api.kinds.apps import DAEMON_SET, DEPLOYMENT, STATEFUL_SET
from kajitori.api.kinds.batch import JOB
from kajitori.api.kinds.core import NAMESPACE, NODE, POD, SERVICE
from kajitori.api.kinds.policy import POD_DISRUPTION_BUDGET
from kajitori.api.meta import Object, is_deleting, labels_of, name_of
from kajitori.api.objects.pods import is_terminal
from kajitori.api.resource import Resource
from kajitori.sim.node import node_name
from kajitori.testing.cluster import ControlPlane
from tools.chaos.cluster import NODES

PLAY = "play"
IMAGES = ("app:1", "app:2", "app:3")
WORKLOADS = {"web": DEPLOYMENT, "db": STATEFUL_SET, "agent": DAEMON_SET, "work": JOB}


def _template(name: str, restart: str = "Always") -> Object:
    spec = {
        "restartPolicy": restart,
        "terminationGracePeriodSeconds": 5,
        "containers": [{"name": "c", "image": IMAGES[0]}],
    }
    return {"metadata": {"labels": {"app": name}}, "spec": spec}


class Users:
    """`disturbed` is called with a workload's name when more than its template changes."""

    def __init__(self, plane: ControlPlane, rng: random.Random) -> None:
        self.plane = plane
        self.client = plane.client
        self.rng = rng
        self.disturbed: Callable[[str], None] = lambda name: None
        self.evicted: Callable[[Object], None] = lambda pod: None
        self.specs = {"web": self._web(), "db": self._db(), "agent": self._agent(), "work": self._work()}
        self.log: list[str] = []

    def _web(self) -> Object:
        rolling = self.rng.choice(
            [
                {"maxSurge": 1, "maxUnavailable": 0},
                {"maxSurge": 0, "maxUnavailable": 1},
                {"maxSurge": "25%", "maxUnavailable": "25%"},
            ]
        )
        strategy = {"type": "RollingUpdate", "rollingUpdate": rolling}
        return {"replicas": self.rng.randint(2, 6), "strategy": strategy, **self._selecting("web")}

    def _db(self) -> Object:
        policy = self.rng.choice(["OrderedReady", "Parallel"])
        claims = [
            {
                "metadata": {"name": "data"},
                "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
            }
        ]
        retention = {"whenScaled": self.rng.choice(["Retain", "Delete"]), "whenDeleted": "Retain"}
        return {
            "replicas": self.rng.randint(1, 4),
            "serviceName": "db",
            "podManagementPolicy": policy,
            "volumeClaimTemplates": claims,
            "persistentVolumeClaimRetentionPolicy": retention,
            **self._selecting("db"),
        }

    def _agent(self) -> Object:
        rolling = self.rng.choice([{"maxSurge": 1, "maxUnavailable": 0}, {"maxUnavailable": 1}])
        return {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": rolling}, **self._selecting("agent")}

    def _work(self) -> Object:
        completions = self.rng.randint(1, 8)
        spec = {
            "completions": completions,
            "parallelism": self.rng.randint(1, 4),
            "completionMode": self.rng.choice(["Indexed", "NonIndexed"]),
            "backoffLimit": self.rng.choice([2, 50]),
            "template": _template("work", "Never"),
        }
        if spec["completionMode"] == "Indexed" and self.rng.random() < 0.5:
            spec |= {"backoffLimitPerIndex": 2, "maxFailedIndexes": completions}
        if self.rng.random() < 0.3:
            spec["podReplacementPolicy"] = "Failed"
        return spec

    def _selecting(self, name: str) -> Object:
        return {"selector": {"matchLabels": {"app": name}}, "template": _template(name)}

    async def start(self) -> None:
        await self.client.create(NAMESPACE, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": PLAY}})
        for name in WORKLOADS:
            await self.apply(name)
        least = {"selector": {"matchLabels": {"app": "web"}}, "maxUnavailable": 1}
        await self._create(POD_DISRUPTION_BUDGET, "web", least)
        await self._create(SERVICE, "web", {"selector": {"app": "web"}, "ports": [{"port": 80}]})

    async def apply(self, name: str) -> None:
        await self._create(WORKLOADS[name], name, self.specs[name])

    async def _create(self, resource: Resource, name: str, spec: Object) -> None:
        metadata = {"name": name, "namespace": PLAY}
        made = {
            "apiVersion": resource.api_version,
            "kind": resource.kind,
            "metadata": metadata,
            "spec": copy.deepcopy(spec),
        }
        await self.client.create(resource, made)

    async def act(self) -> None:
        """Make one change; the API may reject it."""
        deeds: list[tuple[int, Callable[[], Awaitable[None]]]] = [
            (6, self._roll),
            (3, self._scale),
            (2, self._orphan),
            (1, self._delete),
            (2, self.remake),
            (3, self._delete_pod),
            (2, self._disown),
            (2, self._release_pod),
            (3, self._return_pod),
            (4, self._evict),
            (2, self._another_job),
            (2, self._suspend),
            (1, self._resize_job),
            (2, self._pause),
            (2, self._partition),
            (2, self._taint),
        ]
        weights = [weight for weight, _ in deeds]
        (deed,) = self.rng.choices([deed for _, deed in deeds], weights)
        self.log.append(deed.__name__)
        try:
            await deed()
        except StatusError as error:
            self.log[-1] += f" ({error.reason})"

    async def _roll(self) -> None:
        name, image = self.rng.choice(["web", "db", "agent"]), self.rng.choice(IMAGES)
        self.specs[name]["template"]["spec"]["containers"][0]["image"] = image
        self.log[-1] += f" {name} to {image}"
        patch = {"spec": {"template": self.specs[name]["template"]}}
        await self.client.patch(WORKLOADS[name], name, patch, PLAY)

    async def _scale(self) -> None:
        name, replicas = self.rng.choice(["web", "db"]), self.rng.randint(0, 6)
        self.disturbed(name)
        self.specs[name]["replicas"] = replicas
        self.log[-1] += f" {name} to {replicas}"
        await self.client.patch(WORKLOADS[name], name, {"spec": {"replicas": replicas}}, PLAY)

    async def _orphan(self) -> None:
        name = self.rng.choice(list(WORKLOADS))
        self.disturbed(name)
        self.log[-1] += f" {name}"
        await self.client.delete(WORKLOADS[name], name, PLAY, propagation="Orphan")

    async def _delete(self) -> None:
        name, propagation = self.rng.choice(["web", "db", "agent"]), self.rng.choice(["Background", "Foreground"])
        self.disturbed(name)
        self.log[-1] += f" {name} {propagation}"
        await self.client.delete(WORKLOADS[name], name, PLAY, propagation=propagation)

    async def remake(self) -> None:
        """Create the workloads that are missing."""
        for name in WORKLOADS:
            if self.plane.server.objects.cached(WORKLOADS[name], name, PLAY) is None:
                self.disturbed(name)
                self.log[-1] += f" {name}"
                await self.apply(name)

    def _pods(self, *names: str) -> list[Object]:
        found = self.plane.server.objects.cached_list(POD, PLAY)
        return [p for p in found if not is_deleting(p) and not is_terminal(p) and labels_of(p).get("app") in names]

    async def _delete_pod(self) -> None:
        if pods := self._pods(*WORKLOADS):
            pod = self.rng.choice(pods)
            self.disturbed(labels_of(pod)["app"])
            self.log[-1] += f" {name_of(pod)}"
            await self.client.delete(POD, name_of(pod), PLAY)

    async def _disown(self) -> None:
        """Remove a pod's owner reference. Its labels still match, so its controller must adopt it again."""
        if pods := self._pods(*WORKLOADS):
            pod = self.rng.choice(pods)
            self.disturbed(labels_of(pod)["app"])
            self.log[-1] += f" {name_of(pod)}"
            await self.client.patch(POD, name_of(pod), {"metadata": {"ownerReferences": None}}, PLAY)

    async def _release_pod(self) -> None:
        if pods := self._pods(*WORKLOADS):
            pod = self.rng.choice(pods)
            self.disturbed(labels_of(pod)["app"])
            self.log[-1] += f" {name_of(pod)}"
            labels = {"app": None, "was": labels_of(pod)["app"], "batch.kubernetes.io/controller-uid": None}
            await self.client.patch(POD, name_of(pod), {"metadata": {"labels": labels}}, PLAY)

    async def _return_pod(self) -> None:
        away = [p for p in self.plane.server.objects.cached_list(POD, PLAY) if "was" in labels_of(p)]
        if away:
            pod = self.rng.choice(away)
            name = labels_of(pod)["was"]
            self.disturbed(name)
            self.log[-1] += f" {name_of(pod)}"
            await self.client.patch(POD, name_of(pod), {"metadata": {"labels": {"app": name, "was": None}}}, PLAY)

    async def _evict(self) -> None:
        if pods := self._pods("web"):
            pod = self.rng.choice(pods)
            self.log[-1] += f" {name_of(pod)}"
            eviction = {
                "apiVersion": "policy/v1",
                "kind": "Eviction",
                "metadata": {"name": name_of(pod), "namespace": PLAY},
            }
            await self.client.create(POD, eviction, PLAY, name=name_of(pod), subresource="eviction")
            self.evicted(pod)

    async def _another_job(self) -> None:
        """Delete a Job in one of several ways, and create a different one with the same name."""
        if self.plane.server.objects.cached(JOB, "work", PLAY) is not None:
            await self.client.delete(
                JOB, "work", PLAY, propagation=self.rng.choice(["Background", "Foreground", "Orphan"])
            )
        self.specs["work"] = self._work()

    async def _suspend(self) -> None:
        job = self.plane.server.objects.cached(JOB, "work", PLAY)
        if job is not None:
            await self.client.patch(JOB, "work", {"spec": {"suspend": not job["spec"].get("suspend")}}, PLAY)

    async def _resize_job(self) -> None:
        """Change the size of the Job. An indexed one may only change completions and parallelism together."""
        size = self.rng.randint(1, 8)
        self.log[-1] += f" to {size}"
        job = self.plane.server.objects.cached(JOB, "work", PLAY)
        elastic = job is not None and job["spec"].get("completions") == job["spec"].get("parallelism")
        spec = {"parallelism": size} | ({"completions": size} if elastic else {})
        await self.client.patch(JOB, "work", {"spec": spec}, PLAY)

    async def _pause(self) -> None:
        deployment = self.plane.server.objects.cached(DEPLOYMENT, "web", PLAY)
        if deployment is not None:
            await self.client.patch(DEPLOYMENT, "web", {"spec": {"paused": not deployment["spec"].get("paused")}}, PLAY)

    async def _partition(self) -> None:
        partition = self.rng.choice([0, 0, 1, 2])
        self.log[-1] += f" {partition}"
        await self._set_partition(partition)

    async def _set_partition(self, partition: int) -> None:
        strategy = {"type": "RollingUpdate", "rollingUpdate": {"partition": partition}}
        await self.client.patch(STATEFUL_SET, "db", {"spec": {"updateStrategy": strategy}}, PLAY)

    async def _taint(self) -> None:
        """Taint a node or remove its taint."""
        name, effect = node_name(self.rng.randint(1, NODES)), self.rng.choice(["NoSchedule", "NoExecute", ""])
        self.log[-1] += f" {name} {effect}"
        for workload in WORKLOADS:
            self.disturbed(workload)
        await self._set_taint(name, effect)

    async def _set_taint(self, name: str, effect: str) -> None:
        node = await self.client.get(NODE, name)
        taints = [taint for taint in node["spec"].get("taints") or () if taint["key"] != "repair"]
        taints += [{"key": "repair", "effect": effect}] if effect else []
        await self.client.update(NODE, {**node, "spec": {**node["spec"], "taints": taints}})

    async def settle(self) -> None:
        """Finish what is in progress: pauses, suspensions, partitions, repairs."""
        for resource, name, field in ((DEPLOYMENT, "web", "paused"), (JOB, "work", "suspend")):
            if self.plane.server.objects.cached(resource, name, PLAY) is not None:
                await self.client.patch(resource, name, {"spec": {field: False}}, PLAY)
        if self.plane.server.objects.cached(STATEFUL_SET, "db", PLAY) is not None:
            await self._set_partition(0)
        for number in range(1, NODES + 1):
            await self._set_taint(node_name(number), "")

    async def tidy(self) -> None:
        """Delete the pods that were taken out of their set: a StatefulSet cannot create another with the same name."""
        for pod in self.plane.server.objects.cached_list(POD, PLAY):
            if "was" in labels_of(pod):
                await self.client.delete(POD, name_of(pod), PLAY)

    async def leave(self) -> None:
        await self.client.delete(NAMESPACE, PLAY)
