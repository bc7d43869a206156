"""Rules that must hold for the pods of a node, whatever fails around its agent."""

from collections import Counter
from collections.abc import Iterable

from kajitori.api.meta import Object, name_of, uid_of
from kajitori.api.objects.pods import is_sidecar
from kajitori.kubelet.pods.state import reported_containers
from kajitori.kubelet.runtime import labels
from kajitori.kubelet.runtime.interface import ContainerState
from tools.chaos.node_faults import FaultyRuntime

OVER = ("Succeeded", "Failed")


class NodeInvariants:
    def __init__(self, runtime: FaultyRuntime) -> None:
        self._runtime = runtime
        self.changed: Counter[str] = Counter()
        """The number of times that a running container was given another image, by its pod's uid."""
        self._over: dict[str, str] = {}
        self._restarts: dict[tuple[str, str], int] = {}

    def check(self, pods: Iterable[Object]) -> None:
        """Check at any moment that ended pods stay ended, and that no restart is forgotten."""
        for pod in pods:
            uid, phase = uid_of(pod), (pod.get("status") or {}).get("phase", "")
            if self._over.setdefault(uid, phase if phase in OVER else "") not in ("", phase):
                self._runtime.wrong(f"{name_of(pod)} was {self._over[uid]} and is {phase}")
            if phase in OVER:
                self._over[uid] = phase
            for status in reported_containers(pod):
                key, count = (uid, status["name"]), int(status.get("restartCount") or 0)
                if count < self._restarts.get(key, 0):
                    self._runtime.wrong(
                        f"{name_of(pod)}: {key[1]} has had {count} restarts, once {self._restarts[key]}"
                    )
                self._restarts[key] = count

    def check_calm(self, pods: Iterable[Object]) -> None:
        """Check after a long calm that each pod is as its spec and history require, and that no container is left."""
        known = {uid_of(pod): pod for pod in pods}
        for record in self._runtime.found.values():
            if record.state is ContainerState.RUNNING and record.labels[labels.POD_UID] not in known:
                self._runtime.wrong(f"{record.name} runs as {record.id}, and its pod is gone")
        for pod in known.values():
            self._check_pod(pod)

    def _check_pod(self, pod: Object) -> None:
        uid, name, spec, status = uid_of(pod), name_of(pod), pod["spec"], pod.get("status") or {}
        records = [r for r in self._runtime.found.values() if r.labels[labels.POD_UID] == uid]
        runs = {f"containerd://{record.id}" for record in records if record.state is ContainerState.RUNNING}
        reported = {entry["containerID"] for entry in reported_containers(pod) if "running" in entry["state"]}
        if reported != runs:
            self._runtime.wrong(f"{name}: told as running {reported}, running {runs}")
        policy, phase = spec["restartPolicy"], status.get("phase")
        wanted = len(spec["containers"]) + sum(is_sidecar(c) for c in spec.get("initContainers") or ())
        if policy == "Always" and (len(runs), phase) != (wanted, "Running"):
            self._runtime.wrong(f"{name}: {len(runs)} of {wanted} containers run, {phase}")
        if phase in OVER and runs:
            self._runtime.wrong(f"{name} is {phase}, and {runs} run")
        if policy == "Never":
            for container in spec["containers"]:
                if self._runtime.started[uid, container["name"]] > 1 + self.changed[uid]:
                    self._runtime.wrong(f"{name}: {container['name']} was started again")
        codes = [((e["state"].get("terminated")) or {}).get("exitCode") for e in status.get("containerStatuses") or ()]
        if phase == "Succeeded" and any(codes):
            self._runtime.wrong(f"{name} has succeeded with the exit codes {codes}")
        if codes and not any(codes) and None not in codes and policy != "Always" and phase != "Succeeded":
            self._runtime.wrong(f"{name} is {phase} with the exit codes {codes}")
