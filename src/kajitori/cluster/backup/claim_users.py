"""Words how to stop the pods of a claim, and how to start them again, so that no claim is deleted.

Scaling a StatefulSet down deletes the claims of all removed replicas if its policy is `whenScaled: Delete`. So the
command that stops it also retains its claims, in the same write.
"""

import json
import shlex
from collections.abc import Sequence
from dataclasses import dataclass

from kajitori.api.errors import NotFound
from kajitori.api.kinds.apps import DEPLOYMENT, REPLICA_SET, STATEFUL_SET
from kajitori.api.meta import Object, ObjectKey, controller_of, name_of, namespace_of
from kajitori.api.objects.pods import phase
from kajitori.client.interface import Client

_POLICY = "persistentVolumeClaimRetentionPolicy"
_SCALABLE = {(each.api_version, each.kind): each for each in (DEPLOYMENT, REPLICA_SET, STATEFUL_SET)}


@dataclass(frozen=True, slots=True)
class _Pause:
    """The commands for one workload or pod; empty where there is none."""

    stop: str = ""
    start: str = ""
    remark: str = ""


async def describe_stop(client: Client, claim: ObjectKey, pods: Sequence[Object]) -> str:
    """Return the message about the pods that use a claim, with one command on each indented line."""
    pauses = dict.fromkeys([await _pause_pod(client, pod) for pod in pods])
    wait = _kubectl(claim.namespace, "wait", "--for=delete", *(f"pod/{name_of(pod)}" for pod in pods), "--timeout=10m")
    remarks = [each.remark for each in pauses if each.remark]
    if any("ephemeral" in volume for pod in pods for volume in pod["spec"]["volumes"]):
        remarks.append("Ephemeral volumes are deleted with their pods.")
    lines = [" ".join((f"pod {name_of(pods[0])} uses the claim {claim}.", *remarks, "Stop its pods:"))]
    lines += [f"  {command}" for command in (*(each.stop for each in pauses), wait) if command]
    if starts := [f"  {each.start}" for each in pauses if each.start]:
        return "\n".join((*lines, "Repeat this command, and then start them again:", *starts))
    return "\n".join((*lines, "Then repeat this command"))


async def _pause_pod(client: Client, pod: Object) -> _Pause:
    workload = await _find_workload(client, pod)
    if workload is not None:
        return _pause_workload(workload)
    delete = _kubectl(namespace_of(pod), "delete", f"pod/{name_of(pod)}")
    if phase(pod) in ("Succeeded", "Failed"):
        return _Pause(delete)
    if (owner := controller_of(pod)) is not None:
        return _Pause(remark=f"Let {owner['kind']} {owner['name']} remove its pods, in a way that keeps their claims.")
    return _Pause(delete, remark=f"Pod {name_of(pod)} has no controller, so keep its manifest.")


async def _find_workload(client: Client, pod: Object) -> Object | None:
    """Return the pod's StatefulSet, or its ReplicaSet or the Deployment of that."""
    workload = await _read_controller(client, pod)
    return workload and (await _read_controller(client, workload) or workload)


async def _read_controller(client: Client, obj: Object) -> Object | None:
    """Return the object's controller, if it exists and has a kind that can be scaled."""
    owner = controller_of(obj)
    if owner is None or (resource := _SCALABLE.get((owner["apiVersion"], owner["kind"]))) is None:
        return None
    try:
        return await client.get(resource, owner["name"], namespace_of(obj)) | {"kind": resource.kind}
    except NotFound:
        return None


def _pause_workload(workload: Object) -> _Pause:
    title = f"{workload['kind']} {name_of(workload)}"
    stopped: Object = {"replicas": 0}
    started: Object = {"replicas": workload["spec"]["replicas"]}
    remarks = []
    if workload["kind"] == STATEFUL_SET.kind:
        policy = (workload["spec"].get(_POLICY) or {}).get("whenScaled", "Retain")
        stopped[_POLICY] = {"whenScaled": "Retain"}
        started[_POLICY] = {"whenScaled": policy}
        if policy == "Delete":
            remarks.append(f"Do not merely scale {title} down: with whenScaled: Delete, that deletes its claims.")
    if (owner := controller_of(workload)) is not None:
        remarks.append(f"{owner['kind']} {owner['name']} controls {title}, so pause its operator first.")
    if not started["replicas"]:  # its pods are already terminating
        return _Pause()
    return _Pause(_patch(workload, stopped), _patch(workload, started), " ".join(remarks))


def _patch(workload: Object, spec: Object) -> str:
    name = f"{workload['kind'].lower()}/{name_of(workload)}"
    return _kubectl(namespace_of(workload), "patch", name, "-p", json.dumps({"spec": spec}, separators=(",", ":")))


def _kubectl(namespace: str, *words: str) -> str:
    return shlex.join(("kubectl", "-n", namespace, *words))
