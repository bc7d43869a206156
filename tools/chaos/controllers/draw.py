"""Draws the scenario of a seed.

A seed uses only some kinds and some types of step. Their pairs then meet far more often than in a mixture of all
("swarm testing").
"""

import copy
import random
from collections.abc import Awaitable, Callable

from kajitori.api.meta import Object, name_of, spec_of, value_at
from kajitori.api.patch import merge
from kajitori.client.interface import Client
from tools.chaos.controllers.admission import WEBHOOK_TIMEOUT_S
from tools.chaos.controllers.objects import DEVICE_KINDS, INTEGERS, SKELETONS, Objects
from tools.chaos.controllers.scenario import NODES, Scenario, Step
from tools.harness.fakes.cluster import ControlPlane

_WORKLOADS = {
    "Deployment": 4,
    "StatefulSet": 4,
    "Job": 4,
    "CronJob": 3,
    "DaemonSet": 3,
    "Pod": 2,
    "ReplicaSet": 1,
    "ReplicationController": 1,
}
"""The weight of each, which follows its number of features."""
_STORAGE = ("StorageClass", "PersistentVolume", "PersistentVolumeClaim")
_OTHERS = ("PriorityClass", "ResourceQuota", "Service", "PodDisruptionBudget", "HorizontalPodAutoscaler")
_CREATED_BY = {
    "Deployment": ("ReplicaSet",),
    "StatefulSet": ("ControllerRevision", "PersistentVolumeClaim"),
    "DaemonSet": ("ControllerRevision",),
    "CronJob": ("Job",),
    "Service": ("EndpointSlice", "Endpoints"),
    "PersistentVolume": ("VolumeAttachment",),
}
_WAITS_S = (0, 0, 0.5, 2, 2, 5, 5, 15, 15, 45, 200)
_IMAGES = ("app:1", "app:slow", "app:busy", "app:broken")
_TAINTS = (
    {"key": "a", "effect": "NoSchedule"},
    {"key": "a", "effect": "NoExecute"},
    {"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"},
)


async def draw_scenario(seed: int, steps: int) -> Scenario:
    """Draw the objects of a small cluster, and this many things that happen to it."""
    async with ControlPlane() as validator:
        validator.server.backend.tracks_fields = False
        return Scenario(seed, await _Draw(validator.client, random.Random(seed)).draw(steps))


class _Draw:
    def __init__(self, validator: Client, rng: random.Random) -> None:
        self._rng = rng
        kinds = rng.choices(list(_WORKLOADS), list(_WORKLOADS.values()), k=rng.choice((1, 2, 2)))
        kinds += [kind for kind in _OTHERS if rng.random() < 0.25]
        kinds += _STORAGE if rng.random() < 0.35 else ()
        kinds += DEVICE_KINDS if rng.random() < 0.2 else ()
        self._kinds = [kind for kind in SKELETONS if kind in kinds]
        present = [*self._kinds, *(made for kind in self._kinds for made in _CREATED_BY.get(kind, ()))]
        self._targets = ["Pod", *rng.choices(present, k=3)]
        """The kinds to which things happen."""
        self._targets += ["Widget"] if rng.random() < 0.2 else []
        self._changes = rng.choice((2, 8, 16, 24))
        self._objects = Objects(validator, rng, self._kinds)
        self._manifests: list[Object] = []
        """The objects as their users last wrote them."""

    async def draw(self, count: int) -> list[Step]:
        rng = self._rng
        for kind in self._kinds:
            has_two = kind == "PriorityClass" or rng.random() < (0.6 if kind in _STORAGE else 0.15)
            for name in "ab" if has_two else "a":
                self._manifests.append(await self._draw_object(kind, name))
        steps: list[Step] = [{"do": "create", "obj": copy.deepcopy(obj)} for obj in self._manifests]
        if rng.random() < 0.3:
            rng.shuffle(steps)
        # The objects before this pause are in force when the others arrive.
        steps.insert(rng.randrange(len(steps)), {"do": "wait", "seconds": 0.5})
        for name in "ab" if "Widget" in self._targets else "":
            widget = {"kind": "Widget", "target": name}
            dependent, owner = rng.sample([widget, self._any_target()], k=2)
            steps.append({"do": "create", "obj": {"kind": "Widget", "metadata": {"name": name}}})
            steps.append({"do": "add_owner", **dependent, "owner": owner})
        for lasting_fault in ("make_api_unreliable", "hang_deleted_pods"):
            if rng.random() < 0.3:
                steps.insert(0, {"do": lasting_fault})
        types = rng.sample(self._step_types(), k=rng.randint(3, 7))
        types += [self._roll] if rng.random() < 0.4 else []  # most policies are about rollouts
        waits_s = rng.sample(_WAITS_S, k=4)
        for _ in range(count):
            if wait_s := rng.choice(waits_s):
                steps.append({"do": "wait", "seconds": wait_s})
            steps += await rng.choice(types)()
        steps.append({"do": "wait", "seconds": rng.choice((1, 45, 200, 700))})
        if rng.random() < 0.6:
            # Every deadline passes while the faults still last.
            steps += [{"do": "step_clock", "seconds": 100_000}, {"do": "wait", "seconds": 20}]
        if rng.random() < 0.1:
            steps.append({"do": "delete", "kind": "Namespace", "target": "play"})
        return steps

    async def _draw_object(self, kind: str, name: str) -> Object:
        # Most changes of a class, a volume or a claim keep it from binding, after which little can happen.
        is_plain = kind in _STORAGE and self._rng.random() < 0.7
        return await self._objects.draw(kind, name, 0 if is_plain else self._rng.randint(0, self._changes))

    def _step_types(self) -> list[Callable[[], Awaitable[list[Step]]]]:
        of_users = [self._edit, self._scale, self._roll, self._delete, self._recreate]
        of_metadata = [self._finalize, self._relate, self._edit_pod]
        faults = [self._hurt_pod, self._hurt_node, self._reject, self._delay, self._lag, self._restart, self._jump]
        return [*of_users, *of_users, *of_metadata, *faults, self._hurt_pod, self._hurt_node]

    def _any_target(self) -> Step:
        return {"kind": self._rng.choice(self._targets), "target": self._rng.randrange(6)}

    def _patch(self, manifest: Object, patch: Object) -> list[Step]:
        self._manifests[self._manifests.index(manifest)] = merge.apply(copy.deepcopy(manifest), copy.deepcopy(patch))
        return [{"do": "patch", "kind": manifest["kind"], "target": name_of(manifest), "patch": patch}]

    def _any_workload(self) -> Object:
        return self._rng.choice([obj for obj in self._manifests if obj["kind"] in _WORKLOADS])

    async def _edit(self) -> list[Step]:
        manifest = self._rng.choice([self._any_workload(), self._rng.choice(self._manifests)])
        patch = await self._objects.edit(manifest)
        return self._patch(manifest, patch) if patch else []

    async def _scale(self) -> list[Step]:
        workload = self._any_workload()
        size = self._rng.randrange(5) if self._rng.random() < 0.9 else min(abs(self._rng.choice(INTEGERS)), 2**31 - 1)
        sizes: Object = {field: size for field in ("replicas", "parallelism") if field in spec_of(workload)}
        if spec_of(workload).get("completionMode") == "Indexed" and self._rng.random() < 0.5:
            sizes["completions"] = size
        return self._patch(workload, {"spec": sizes}) if sizes else await self._edit()

    async def _roll(self) -> list[Step]:
        """Roll out another image, or pause, suspend or resume a workload."""
        workload = self._any_workload()
        if workload["kind"] in ("Job", "CronJob"):
            return self._patch(workload, {"spec": {"suspend": not workload["spec"].get("suspend")}})
        if workload["kind"] == "Deployment" and self._rng.random() < 0.15:
            return self._patch(workload, {"spec": {"paused": not workload["spec"].get("paused")}})
        containers = copy.deepcopy(value_at(workload, ("spec", "template", "spec", "containers")))
        if not containers:
            return await self._edit()
        containers[0]["image"] = self._rng.choice(_IMAGES)
        return self._patch(workload, {"spec": {"template": {"spec": {"containers": containers}}}})

    async def _delete(self) -> list[Step]:
        target = self._any_target()
        how = self._rng.choice(({}, {}, {"propagation": "Foreground"}, {"propagation": "Orphan"}, {"grace_s": 0}))
        impatience = [{"do": "remove_finalizers", **target}] if self._rng.random() < 0.3 else []
        return [{"do": "delete", **target, **how}, *impatience]

    async def _recreate(self) -> list[Step]:
        """Delete an object, and soon create the same one or another with its name."""
        position = self._rng.randrange(len(self._manifests))
        kind, name = self._manifests[position]["kind"], name_of(self._manifests[position])
        if self._rng.random() < 0.5:
            self._manifests[position] = await self._draw_object(kind, name)
        return [
            {"do": "delete", "kind": kind, "target": name, "propagation": self._rng.choice(("Background", "Orphan"))},
            {"do": "wait", "seconds": self._rng.choice((0, 0.5, 10))},
            {"do": "create", "obj": copy.deepcopy(self._manifests[position])},
        ]

    async def _finalize(self) -> list[Step]:
        return [{"do": self._rng.choice(("add_finalizer", "add_finalizer", "remove_finalizers")), **self._any_target()}]

    async def _relate(self) -> list[Step]:
        """Change the owners or the labels of an object."""
        if self._rng.random() < 0.3:
            return [{"do": "add_owner", **self._any_target(), "owner": self._any_target()}]
        metadata = self._rng.choice(({"ownerReferences": None}, {"labels": {"app": "a"}}, {"labels": {"app": "b"}}))
        return [{"do": "patch", **self._any_target(), "patch": {"metadata": metadata}}]

    async def _edit_pod(self) -> list[Step]:
        """Change one of the few mutable fields of a pod's spec, in one pod or in several."""
        target = self._rng.randrange(6)
        if self._rng.random() < 0.3:
            return [{"do": "tolerate", "target": target, "toleration": dict(self._rng.choice(_TAINTS))}]
        patch = {"spec": {"activeDeadlineSeconds": 65536}}
        return [{"do": "patch", "kind": "Pod", "target": each, "patch": patch} for each in range(target + 1)]

    async def _hurt_pod(self) -> list[Step]:
        harm = self._rng.choice(("evict", "evict", "fail_pod", "make_unready"))
        return [{"do": harm, "target": self._rng.randrange(6)}]

    async def _hurt_node(self) -> list[Step]:
        name = self._rng.choice((*NODES, *range(6)))
        choices: list[Step] = [
            {"do": "lose_node", "name": name},
            {"do": "lose_node", "name": name},
            {"do": "recover_node", "name": name},
            {"do": "delete_node", "name": name},
            {"do": "cordon", "name": name},
            {"do": "taint", "name": name, "taint": dict(self._rng.choice(_TAINTS))},
            {"do": "taint", "name": name, "taint": dict(self._rng.choice(_TAINTS))},
        ]
        return [self._rng.choice(choices)]

    async def _reject(self) -> list[Step]:
        kind, operation = self._rng.choice(self._targets), self._rng.choice(("CREATE", "UPDATE", "DELETE"))
        return [{"do": "reject", "kind": kind, "operation": operation, "seconds": self._rng.choice((5, 60, 600))}]

    async def _delay(self) -> list[Step]:
        delay_s = self._rng.choice((2, 8, WEBHOOK_TIMEOUT_S, WEBHOOK_TIMEOUT_S))
        return [{"do": "delay_admission", "delay_s": delay_s, "seconds": self._rng.choice((20, 60, 200))}]

    async def _lag(self) -> list[Step]:
        kind = self._rng.choice([*self._targets, "Node"])
        return [{"do": "delay_watch", "kind": kind, "seconds": self._rng.choice((3, 8, 30))}]

    async def _restart(self) -> list[Step]:
        return [{"do": self._rng.choice(("restart", "change_leader")), "after_turns": self._rng.randrange(40)}]

    async def _jump(self) -> list[Step]:
        return [{"do": "step_clock", "seconds": self._rng.choice((-3600, -30, 30, 3600, 100_000, 100_000, 2**31))}]
