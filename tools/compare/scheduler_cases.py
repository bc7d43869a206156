"""Random clusters and pending pods for the comparison with kube-scheduler."""

import random
from collections.abc import Iterator, Sequence
from typing import Any

from kajitori.api.meta import Object

ZONE, HOST, GPU = "topology.kubernetes.io/zone", "kubernetes.io/hostname", "example.com/gpu"
DRIVER, DISKS = "gpu.example.com", "disks.example.com"
REQUIRED, PREFERRED = (f"{word}DuringSchedulingIgnoredDuringExecution" for word in ("required", "preferred"))
_APPS, _COLORS, _MODELS = ("web", "db", "cache"), ("red", "green", "blue"), ("small", "large")
_CLASSES = {"low": 10, "middle": 100, "high": 1000}
_VOLUMES = 12


def document(kind: str, name: str, version: str = "v1", **fields: Any) -> Object:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


def _resource(kind: str, name: str, **fields: Any) -> Object:
    return document(kind, name, "resource.k8s.io/v1", **fields)


def shared_objects() -> Iterator[Object]:
    """The classes and the bound volumes that all clusters use."""
    for name, value in _CLASSES.items():
        yield document("PriorityClass", name, "scheduling.k8s.io/v1", value=value)
    yield _resource("DeviceClass", "gpu", spec={"selectors": [{"cel": {"expression": f'device.driver == "{DRIVER}"'}}]})
    for name in (f"disk-{number}" for number in range(_VOLUMES)):
        both = {"accessModes": ["ReadWriteMany"], "storageClassName": ""}
        volume = {"capacity": {"storage": "1Gi"}, "csi": {"driver": DISKS, "volumeHandle": name}}
        volume |= {"claimRef": {"namespace": "default", "name": name}}
        yield document("PersistentVolume", name, spec=both | volume, status={"phase": "Bound"})
        spec = both | {"volumeName": name, "resources": {"requests": {"storage": "1Gi"}}}
        claim = document("PersistentVolumeClaim", name, spec=spec, status={"phase": "Bound"})
        claim["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
        yield claim


class Generator(random.Random):
    """One cluster and its pending pods."""

    def __init__(self, seed: str, prefix: str, nodes: int, *, crowded: bool) -> None:
        super().__init__(seed)
        self.nodes = [f"{prefix}-node-{number}" for number in range(nodes)]
        self._prefix = prefix
        self._crowded = crowded

    def _chance(self, share: float) -> bool:
        return self.random() < share

    def cluster(self) -> Iterator[Object]:
        """The nodes come last, so that a scheduler that sees them all has had time to see the rest."""
        for name in self.nodes:
            if self._chance(0.7):
                driver = {"name": DISKS, "nodeID": name, "allocatable": {"count": self.randint(1, 3)}}
                yield document("CSINode", name, "storage.k8s.io/v1", spec={"drivers": [driver]})
            if self._chance(0.6):
                yield from self._devices(name)
        with_port: set[str] = set()
        # Distinct start times leave no ties in the choice of victims.
        for number, second in enumerate(self.sample(range(86_400), len(self.nodes) * (4 if self._crowded else 2))):
            pod = self._pod(f"{self._prefix}-bound-{number}", ("low", "middle"), 0.3)
            pod["spec"]["nodeName"] = node = self.choice(self.nodes)
            if node in with_port:  # a kubelet rejects a second pod with the same host port
                pod["spec"]["containers"][0].pop("ports", None)
            elif "ports" in pod["spec"]["containers"][0]:
                with_port.add(node)
            started = f"2026-01-01T{second // 3600:02}:{second // 60 % 60:02}:{second % 60:02}Z"
            yield pod | {"status": {"phase": "Running", "startTime": started}}
        for number in range(min(len(self.nodes) // 2, 30)):
            # These pods are never tried, so both schedulers keep their nominations.
            pod = self._pod(f"{self._prefix}-nominated-{number}", ("low", "middle", "high"), 1.0)
            pod["spec"]["schedulingGates"] = [{"name": "example.com/never"}]
            yield pod | {"status": {"nominatedNodeName": self.choice(self.nodes)}}
        yield from map(self._node, self.nodes)

    def _node(self, name: str) -> Object:
        labels = {HOST: name, ZONE: self.choice(("a", "b", "c")), "color": self.choice(_COLORS)}
        if self._chance(0.1):
            del labels[self.choice((ZONE, "color"))]
        cpu = self.choice(("2", "3900m") if self._crowded else ("2", "4", "8", "16"))
        resources = {"cpu": cpu, "memory": self.choice(("7777Mi", "16Gi", "64Gi")), "pods": "110"}
        resources |= {GPU: self.choice(("1", "4"))} if self._chance(0.4) else {}
        taints = [{"key": "a", "effect": self.choice(("NoSchedule", "PreferNoSchedule"))}] * self._chance(0.2)
        features = ["RestartAllContainersOnContainerExits"] * self._chance(0.7)
        status = {"capacity": resources, "allocatable": resources, "declaredFeatures": features}
        node = document("Node", name, spec={"taints": taints}, status=status)
        node["metadata"]["labels"] = labels
        return node

    def _devices(self, node: str) -> Iterator[Object]:
        devices = [
            {"name": f"gpu-{n}", "attributes": {"model": {"string": self.choice(_MODELS)}, "numa": {"int": n // 2}}}
            for n in range(self.choice((1, 2, 4)))
        ]
        pool = {"name": node, "generation": 1, "resourceSliceCount": 1}
        yield _resource(
            "ResourceSlice", node, spec={"driver": DRIVER, "nodeName": node, "pool": pool, "devices": devices}
        )
        if self._chance(0.4):
            result = {"request": "r", "driver": DRIVER, "pool": node, "device": self.choice(devices)["name"]}
            spec = {"devices": {"requests": [{"name": "r", "exactly": {"deviceClassName": "gpu"}}]}}
            yield _resource("ResourceClaim", node, spec=spec, status={"allocation": {"devices": {"results": [result]}}})

    def _device_request(self) -> Object:
        request: Object = {"deviceClassName": "gpu"}
        request |= {"allocationMode": "All"} if self._chance(0.15) else {"count": self.choice((1, 1, 2, 3))}
        if self._chance(0.4):
            expression = f'device.attributes["{DRIVER}"].model == "{self.choice(_MODELS)}"'
            request["selectors"] = [{"cel": {"expression": expression}}]
        return request

    def _claim(self, name: str) -> Object:
        requests = [
            {"name": f"r{number}", "firstAvailable": [{"name": each, **self._device_request()} for each in "ab"]}
            if self._chance(0.3)
            else {"name": f"r{number}", "exactly": self._device_request()}
            for number in range(self.choice((1, 1, 2)))
        ]
        constraints = [{"matchAttribute": f"{DRIVER}/{self.choice(('numa', 'model'))}"}] * self._chance(0.3)
        claim = _resource("ResourceClaim", name, spec={"devices": {"requests": requests, "constraints": constraints}})
        # With the finalizer in place, a scheduler's first write is the allocation, which names the node.
        claim["metadata"]["finalizers"] = ["resource.kubernetes.io/delete-protection"]
        return claim

    def _term(self) -> Object:
        return {"labelSelector": {"matchLabels": {"app": self.choice(_APPS)}}, "topologyKey": self.choice((HOST, ZONE))}

    def _pod(self, name: str, classes: Sequence[str], rules: float) -> Object:
        """`rules` scales the share of pods with affinity terms."""
        cpu = self.choice(("700m", "1", "1200m") if self._crowded else ("100m", "250m", "500m", "1", "3"))
        limits = {GPU: "1"} if self._chance(0.08) else {}
        requests = {"cpu": cpu, "memory": self.choice(("64Mi", "500M", "1500Mi")), **limits}
        container: Object = {"name": "c", "image": "image:1", "resources": {"requests": requests, "limits": limits}}
        if self._chance(0.1):
            container["ports"] = [{"containerPort": 80, "hostPort": 80}]
        spec: Object = {"containers": [container], "affinity": {"podAffinity": {}, "podAntiAffinity": {}}}
        for terms in spec["affinity"].values():
            # In a large cluster, one zone-wide rule of a running pod would keep almost every pod away.
            if self._chance(0.1 * rules):
                terms[REQUIRED] = [self._term() | ({"topologyKey": HOST} if len(self.nodes) > 50 else {})]
            if self._chance(0.2 * rules):
                terms[PREFERRED] = [{"weight": self.randint(1, 100), "podAffinityTerm": self._term()}]
        if self._chance(0.35):
            disks = (f"disk-{number}" for number in self.sample(range(_VOLUMES), self.randint(1, 2)))
            spec["volumes"] = [{"name": disk, "persistentVolumeClaim": {"claimName": disk}} for disk in disks]
        if self._chance(0.8):
            spec["priorityClassName"] = self.choice(classes)
        pod = document("Pod", name, spec=spec)
        pod["metadata"]["labels"] = {"app": self.choice(_APPS)}
        return pod

    def pending(self, number: int) -> list[Object]:
        """A pod, preceded by its ResourceClaim if it has one."""
        name = f"{self._prefix}-pod-{number}"
        pod = self._pod(name, ("low", "middle", "high", "high"), 1.0)
        spec = pod["spec"]
        if self._chance(0.15):
            spec["nodeSelector"] = {"color": self.choice(_COLORS)}
        if self._chance(0.3):
            spec["tolerations"] = [{"key": "a", "operator": "Exists"}]
        if self._chance(0.3):
            when = self.choice(("DoNotSchedule", "ScheduleAnyway"))
            spec["topologySpreadConstraints"] = [
                self._term() | {"maxSkew": self.randint(1, 3), "whenUnsatisfiable": when}
            ]
        if self._chance(0.05):
            rule = {"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [42]}}
            spec["containers"][0] |= {"restartPolicy": "Never", "restartPolicyRules": [rule]}
        if not self._chance(0.35):
            return [pod]
        spec["resourceClaims"] = [{"name": "gpu", "resourceClaimName": name}]
        return [self._claim(name), pod]
