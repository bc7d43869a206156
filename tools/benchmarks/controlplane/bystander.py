"""Measures how soon a namespace is served while another one has made a mistake.

    ./run bench bystander [--upstream FOLDER] [--case NAME]

FOLDER has upstream's etcd, kube-apiserver, kube-controller-manager and kube-scheduler. Every case gets a new control
plane. The table shows the median times from the creation of a Deployment, and that of a ConfigMap's creation.
"""

import argparse
import asyncio
import math
import socket
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path
from statistics import median

import uvloop

from kajitori.api.meta import Object
from kajitori.api.objects.pods import node_name
from kajitori.api.registry import built_in
from kajitori.client.http import DirectClient
from kajitori.client.interface import Client
from kajitori.client.kubeconfig import read_kubeconfig
from kajitori.kit.clock import SystemClock
from tools.harness import control_planes

ROUNDS, WAIT_MAX_S = 5, 20.0
_KINDS = {resource.kind: resource for resource in built_in() if resource.version == "v1"}
_TENANT = "tenant"
_IN_TENANT = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": _TENANT}}}
_PODS = [{"apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"], "operations": ["*"]}]
_POD = {"containers": [{"name": "c", "image": "app:1"}], "tolerations": [{"operator": "Exists"}]}
_ROOT = "resource.kubernetes.io/pcieRoot"
_NODES = [f"node-{number}" for number in range(60)]


async def _create(client: Client, kind: str, name: str, namespace: str = "", **fields: object) -> None:
    resource = _KINDS[kind]
    obj = {"apiVersion": resource.api_version, "kind": kind, "metadata": {"name": name}, **fields}
    await client.create(resource, obj, namespace)


async def _deploy(client: Client, name: str, namespace: str, replicas: int = 1, **more: object) -> None:
    template = {"metadata": {"labels": {"app": name}}, "spec": _POD | more}
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template}
    await _create(client, "Deployment", name, namespace, spec=spec)


async def _wait_for(
    client: Client, kind: str, app: str, count: int = 1, counts: Callable[[Object], object] = bool
) -> None:
    """Raises TimeoutError."""
    async with asyncio.timeout(WAIT_MAX_S):
        while True:
            found = await client.list(_KINDS[kind], label_selector=f"app={app}")
            if len(list(filter(counts, found.items))) >= count:
                return
            await asyncio.sleep(0.02)


async def no_mistake(_client: Client, _ends: ExitStack) -> None:
    """For comparison."""


async def claim_too_many_devices(client: Client, _ends: ExitStack) -> None:
    """24 pods each claim eight aligned pairs of a GPU and a NIC. The nodes have seven NICs."""
    for kind, count in (("gpu", 8), ("nic", 7)):
        driver = f"{kind}.example.com"
        selector = {"cel": {"expression": f'device.driver == "{driver}"'}}
        await _create(client, "DeviceClass", kind, spec={"selectors": [selector]})
        devices = [{"name": f"{kind}{n}", "attributes": {_ROOT: {"string": f"pci0000:0{n}"}}} for n in range(count)]
        for node in _NODES:
            pool = {"name": node, "generation": 1, "resourceSliceCount": 1}
            spec = {"driver": driver, "nodeName": node, "pool": pool, "devices": devices}
            await _create(client, "ResourceSlice", f"{node}-{kind}", spec=spec)
    requests = [
        {"name": f"{kind}{n}", "exactly": {"deviceClassName": kind}} for n in range(8) for kind in ("gpu", "nic")
    ]
    constraints = [{"requests": [f"gpu{n}", f"nic{n}"], "matchAttribute": _ROOT} for n in range(8)]
    claim = {"devices": {"requests": requests, "constraints": constraints}}
    await _create(client, "ResourceClaimTemplate", "pairs", _TENANT, spec={"spec": claim})
    await _deploy(client, "train", _TENANT, 24, resourceClaims=[{"name": "c", "resourceClaimTemplateName": "pairs"}])


async def scale_down_under_silent_webhook(client: Client, ends: ExitStack) -> None:
    """100 pods are deleted while their namespace's webhook accepts connections, and never responds."""
    await _deploy(client, "many", _TENANT, 100)
    await _wait_for(client, "Pod", "many", 100, node_name)
    silent = ends.enter_context(socket.create_server(("127.0.0.1", 0), backlog=1000))
    webhook = {
        "name": "silent.example.com",
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        "timeoutSeconds": 30,
        "clientConfig": {"url": f"https://127.0.0.1:{silent.getsockname()[1]}/"},
        "rules": _PODS,
        **_IN_TENANT,
    }
    await _create(client, "ValidatingWebhookConfiguration", "silent", webhooks=[webhook])
    await asyncio.sleep(2)
    await client.patch(_KINDS["Deployment"], "many", {"spec": {"replicas": 0}}, _TENANT)


async def retry_against_costly_policy(client: Client, _ends: ExitStack) -> None:
    """Six Deployments retry against a policy that reaches CEL's cost limit."""
    numbers = list(range(100))
    expression = f"{numbers}.all(a, {numbers}.all(b, {numbers}.all(c, a + b + c >= 0)))"
    spec = {"matchConstraints": {"resourceRules": _PODS, **_IN_TENANT}, "validations": [{"expression": expression}]}
    await _create(client, "ValidatingAdmissionPolicy", "costly", spec=spec)
    binding = {"policyName": "costly", "validationActions": ["Deny"]}
    await _create(client, "ValidatingAdmissionPolicyBinding", "costly", spec=binding)
    await asyncio.sleep(2)
    for number in range(6):
        await _deploy(client, f"denied-{number}", _TENANT)


CASES = {
    "none": no_mistake,
    "devices": claim_too_many_devices,
    "webhook": scale_down_under_silent_webhook,
    "policy": retry_against_costly_policy,
}


async def _serve_bystander(client: Client, name: str) -> list[float]:
    """The seconds for a ConfigMap, and until a Deployment has its ReplicaSet, its pod, and a node for that."""
    began_s = time.monotonic()
    await _create(client, "ConfigMap", name, "default")
    times_s = [time.monotonic() - began_s]
    began_s = time.monotonic()
    await _deploy(client, name, "default")
    with suppress(TimeoutError):
        for kind, counts in (("ReplicaSet", bool), ("Pod", bool), ("Pod", node_name)):
            await _wait_for(client, kind, name, counts=counts)
            times_s.append(time.monotonic() - began_s)
    return times_s + [math.inf] * (4 - len(times_s))


async def measure(kubeconfig: Path, case: str) -> list[float]:
    client = DirectClient(read_kubeconfig(kubeconfig), SystemClock())
    await _create(client, "Namespace", _TENANT)
    capacity = {"cpu": "64", "memory": "512Gi", "pods": "110"}
    for node in _NODES:
        await _create(client, "Node", node, status={"capacity": capacity, "allocatable": capacity})
    await _serve_bystander(client, "warm-up")
    rounds: list[list[float]] = []
    with ExitStack() as ends:
        await CASES[case](client, ends)
        await asyncio.sleep(2)
        # After a timeout, the mistake's effect may be over.
        while len(rounds) < ROUNDS and not any(math.inf in each for each in rounds):
            rounds.append(await _serve_bystander(client, f"web-{len(rounds)}"))
    await client.close()
    return [median(column) for column in zip(*rounds, strict=True)]


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="./run bench bystander", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--upstream", type=Path, metavar="FOLDER")
    parser.add_argument("--case", choices=CASES, action="append", help="may be repeated (default: all)")
    arguments = parser.parse_args()
    print(f"| mistake | control plane | ConfigMap | ReplicaSet | pod | pod has a node |\n|---|---|{'--:|' * 4}")
    for case in arguments.case or CASES:
        planes = {"Kajitori": control_planes.own(schedules=True)}
        if arguments.upstream:
            planes["upstream"] = control_planes.upstream(arguments.upstream, schedules=True)
        for side, starting in planes.items():
            with starting as plane:
                times_s = uvloop.run(measure(plane.kubeconfig, case))
            cells = [f"{each:.2f} s" if each < math.inf else f"over {WAIT_MAX_S:g} s" for each in times_s]
            print(f"| {case} | {side} | {' | '.join(cells)} |", flush=True)
