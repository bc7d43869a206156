"""Measures how fast a complete control plane schedules pods that each claim one DRA device.

    ./run bench devices [--nodes N] [--pods N] [--upstream FOLDER]

Each node has 8 devices, and each claim selects by a CEL expression. Nodes, claims and pods exist before the clock
starts; creating the DeviceClass releases them. FOLDER has upstream's programs, as for `./run bench beside`.
"""

import argparse
from pathlib import Path

import orjson
import uvloop

from kajitori.api.meta import Object
from tools.benchmarks.controlplane.deployments import create_all
from tools.benchmarks.lib.work import Meter, Outcome, until
from tools.harness import control_planes
from tools.harness.connection import fetch
from tools.harness.control_planes import ControlPlane

GOAL_PER_S = 200
DEVICES = 8
DRIVER = "gpu.example.com"
_CONTROLLERS = "*,-node-lifecycle-controller,-node-ipam-controller"
"""The nodes have no kubelet, and would become unreachable during the measurement."""
_API, _PODS = "/apis/resource.k8s.io/v1", "/api/v1/namespaces/default/pods"


def node(name: str) -> Object:
    resources = {"cpu": "64", "memory": "256Gi", "pods": "110"}
    ready = [{"type": "Ready", "status": "True"}]
    return {
        "metadata": {"name": name},
        "status": {"capacity": resources, "allocatable": resources, "conditions": ready},
    }


def resource_slice(name: str) -> Object:
    devices = [{"name": f"gpu-{index}", "attributes": {"model": {"string": "A100"}}} for index in range(DEVICES)]
    pool = {"name": name, "generation": 1, "resourceSliceCount": 1}
    return {"metadata": {"name": name}, "spec": {"driver": DRIVER, "nodeName": name, "pool": pool, "devices": devices}}


def claim(name: str) -> Object:
    selector = {"cel": {"expression": f'device.attributes["{DRIVER}"].model == "A100"'}}
    request = {"name": "gpu", "exactly": {"deviceClassName": DRIVER, "selectors": [selector]}}
    return {"metadata": {"name": name}, "spec": {"devices": {"requests": [request]}}}


def pod(name: str) -> Object:
    """It tolerates all taints, because nothing removes that of a new node."""
    container = {"name": "main", "image": "app:1", "resources": {"claims": [{"name": "gpu"}]}}
    claims = [{"name": "gpu", "resourceClaimName": name}]
    spec = {"containers": [container], "resourceClaims": claims, "tolerations": [{"operator": "Exists"}]}
    return {"metadata": {"name": name}, "spec": spec}


async def measure(plane: ControlPlane, nodes: int, pods: int) -> Outcome:
    async def create(path: str, documents: list[Object]) -> None:
        await create_all(plane.target, path, list(map(orjson.dumps, documents)))

    async def first_pending() -> Object:
        page: Object = orjson.loads(await fetch(plane.target, "GET", f"{_PODS}?limit=1&fieldSelector=spec.nodeName%3D"))
        return page

    async def revision() -> int:
        return int((await first_pending())["metadata"]["resourceVersion"])

    async def all_bound() -> bool:
        return not (await first_pending())["items"]

    async def release() -> None:
        await create(f"{_API}/deviceclasses", [{"metadata": {"name": DRIVER}, "spec": {}}])
        await until(all_bound)

    node_names, pod_names = [f"node-{each}" for each in range(nodes)], [f"pod-{each}" for each in range(pods)]
    await create("/api/v1/nodes", list(map(node, node_names)))
    await create(f"{_API}/resourceslices", list(map(resource_slice, node_names)))
    await create(f"{_API}/namespaces/default/resourceclaims", list(map(claim, pod_names)))
    await create(_PODS, list(map(pod, pod_names)))
    return await Meter(revision, plane.pids).timed(f"pods with a claim scheduled on {nodes} nodes", pods, release)


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="./run bench devices", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--nodes", type=int, default=500, help="default 500")
    parser.add_argument("--pods", type=int, default=2500, help="default 2500")
    parser.add_argument("--upstream", type=Path, metavar="FOLDER", help="also measure upstream's control plane")
    arguments = parser.parse_args()
    if not 0 < arguments.pods <= arguments.nodes * DEVICES:
        parser.error(f"--pods must be from 1 to {DEVICES} times --nodes")
    with control_planes.own(schedules=True, controllers=_CONTROLLERS) as plane:
        ours = uvloop.run(measure(plane, arguments.nodes, arguments.pods))
    print(f"Kajitori: {ours}{'' if ours.rate >= GOAL_PER_S else f' (goal {GOAL_PER_S}/s: missed)'}", flush=True)
    if arguments.upstream:
        with control_planes.upstream(arguments.upstream, schedules=True, controllers=_CONTROLLERS) as plane:
            print(f"upstream: {uvloop.run(measure(plane, arguments.nodes, arguments.pods))}")


if __name__ == "__main__":
    main()
