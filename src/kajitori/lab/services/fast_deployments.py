"""The fast mode's ReplicaSet controller and kubelets for services. They also feed the model of demand."""

from collections import Counter
from dataclasses import dataclass, field
from functools import partial

from kajitori.api.meta import Object, ObjectKey, name_of, owner_reference, uid_of
from kajitori.api.objects.pods import amounts, is_ready, node_name
from kajitori.api.times import timestamp
from kajitori.api.well_known import LABEL_ZONE
from kajitori.controllers.autoscaling.replicas import TargetPod
from kajitori.controllers.pods import first_to_delete, standing_of
from kajitori.kit.clock import VirtualClock
from kajitori.lab.engine.fast import FastBackend
from kajitori.lab.engine.ledger import Ledger
from kajitori.lab.errors import RunFailed
from kajitori.lab.services.fast_hpa import FastHpa
from kajitori.lab.services.service import Resources, Service
from kajitori.sim.demand.model import Demand


@dataclass(slots=True)
class _Deployment:
    service: Service
    owner: Object
    hpa: FastHpa | None
    replicas: int = 0
    created: int = 0
    pods: dict[str, _Pod] = field(default_factory=dict)
    """Its pods, by UID."""
    targets: dict[str, TargetPod] = field(default_factory=dict)
    """The same pods as the HPA reads them."""


@dataclass(slots=True)
class _Pod:
    deployment: _Deployment
    document: Object
    resources: Resources
    ready_s: float
    """The time from its start to its readiness."""
    has_warmed_up: bool = False


class FastDeployments:
    """While `has_lost_pods`, call `replace_lost_pods`."""

    def __init__(self, backend: FastBackend, clock: VirtualClock, ledger: Ledger, demand: Demand) -> None:
        self._backend, self._clock, self._ledger, self._demand = backend, clock, ledger, demand
        self._deployments: dict[ObjectKey, _Deployment] = {}
        self._pods: dict[str, _Pod] = {}
        self.has_lost_pods = False
        ledger.on_start, ledger.on_leave, backend.on_node = self._on_start, self._on_leave, self._on_node
        for name in ledger.nodes:
            self._on_node(name)

    async def create(self, service: Service, hpa: Object | None) -> None:
        replica_set: Object = service.deployment() | {"kind": "ReplicaSet"}  # the scheduler spreads the pods of one
        await self._backend.create(service.service())
        uid = await self._backend.create(replica_set)
        owner = owner_reference(replica_set | {"metadata": replica_set["metadata"] | {"uid": uid}})
        autoscaler = FastHpa(hpa, service, self._demand) if hpa else None
        deployment = self._deployments[service.key] = _Deployment(service, owner, autoscaler, service.replicas)
        await self._add_pods(deployment, ready_s=0.0)

    async def replicas(self, service: Service) -> int:
        return self._deployments[service.key].replicas

    async def scale(self, service: Service, replicas: int) -> None:
        deployment = self._deployments[service.key]
        deployment.replicas = replicas
        await self._add_pods(deployment, service.ready_s)
        if (surplus := len(deployment.pods) - replicas) > 0:
            standings = {name_of(pod.document): standing_of(pod.document) for pod in deployment.pods.values()}
            crowd = Counter(standing.node for standing in standings.values())
            for name in first_to_delete(standings.values(), crowd, surplus, self._clock.now()):
                self._backend.terminate(standings[name].uid)

    async def replace_lost_pods(self) -> None:
        self.has_lost_pods = False
        for deployment in self._deployments.values():
            await self._add_pods(deployment, deployment.service.ready_s)

    async def resize(self, service: Service, resources: Resources) -> None:
        """A pod whose node has no room keeps its size until a later call."""
        for uid, pod in self._deployments[service.key].pods.items():
            if pod.resources == resources:
                continue
            spec = pod.document["spec"]
            container = spec["containers"][0] | {"resources": resources.document()}
            document = pod.document | {"spec": spec | {"containers": [container]}}
            if self._backend.resize(uid, document):
                pod.resources = resources
                self._update(pod, document)

    async def roll_out(self, service: Service) -> None:
        raise RunFailed("a rollout works only in the full mode: set `mode: full`")

    async def sync_hpa(self, service: Service) -> None:
        deployment = self._deployments[service.key]
        assert deployment.hpa is not None
        wanted = await deployment.hpa.decide(deployment.replicas, deployment.targets, self._clock.now())
        if wanted != deployment.replicas:
            await self.scale(service, wanted)

    def publish(self, key: ObjectKey, value: float) -> None:
        self._demand.published[key] = value

    def lasting_failures(self) -> list[str]:
        return [each.hpa.failure for each in self._deployments.values() if each.hpa and each.hpa.failure]

    async def _add_pods(self, deployment: _Deployment, ready_s: float) -> None:
        service = deployment.service
        for _ in range(deployment.replicas - len(deployment.pods)):
            deployment.created += 1
            metadata = service.template["metadata"] | {
                "name": f"{service.key.name}-{deployment.created}",
                "namespace": service.key.namespace,
                "ownerReferences": [deployment.owner],
            }
            manifest = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": service.template["spec"]}
            uid = await self._backend.create(manifest | {"status": {"phase": "Pending"}})
            document = self._ledger.open[uid].pod
            assert document is not None
            pod = self._pods[uid] = deployment.pods[uid] = _Pod(deployment, document, service.resources, ready_s)
            self._update(pod, document)

    def _on_start(self, uid: str, document: Object, node: str) -> None:
        running = document | {"spec": document["spec"] | {"nodeName": node}}
        if (pod := self._pods.get(uid)) is None:
            self._demand.put_pod(running)
            return
        pod.document, pod.has_warmed_up = running, not pod.ready_s
        self._report_readiness(pod)
        if pod.ready_s:
            # A kubelet counts from the start time in the status, which has whole seconds.
            self._clock.call_later(max(0.0, pod.ready_s - self._clock.now() % 1), partial(self._warm_up, uid))

    def _warm_up(self, uid: str) -> None:
        if pod := self._pods.get(uid):
            pod.has_warmed_up = True
            self._report_readiness(pod)

    def _on_leave(self, uid: str) -> None:
        self._demand.remove_pod(uid)
        if pod := self._pods.pop(uid, None):
            deployment = pod.deployment
            del deployment.pods[uid], deployment.targets[uid]
            self.has_lost_pods |= len(deployment.pods) < deployment.replicas

    def _on_node(self, name: str) -> None:
        shape = self._ledger.nodes[name].shape
        cores = amounts(shape.capacity).get("cpu", 0) / 1000
        self._demand.put_node(
            name, cores, is_lost=self._backend.has_failed(name), zone=shape.labels.get(LABEL_ZONE, "")
        )
        for running in list(self._demand.pods_on(name)):
            if pod := self._pods.get(uid_of(running.document)):
                self._report_readiness(pod)

    def _report_readiness(self, pod: _Pod) -> None:
        document = pod.document
        ready = pod.has_warmed_up and not self._backend.has_failed(node_name(document))
        if "conditions" in document["status"] and ready == is_ready(document):
            return
        condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": timestamp(self._clock.now())}
        self._update(pod, document | {"status": document["status"] | {"conditions": [condition]}})

    def _update(self, pod: _Pod, document: Object) -> None:
        pod.document = document
        pod.deployment.targets[uid_of(document)] = TargetPod(document)
        self._demand.put_pod(document)
