"""Fills one real node with pods that have probes and a volume, and measures its agent: ours, and upstream's kubelet.

Each side gets an isolated machine, on which this module runs as a program and prints its result as JSON.
"""

import asyncio
import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable
from pathlib import Path

from kajitori.api.kinds.core import CONFIG_MAP, NODE, POD
from kajitori.api.meta import Object, condition_is, name_of
from kajitori.api.objects.pods import is_ready
from kajitori.client.http import DirectClient
from kajitori.kit.clock import SystemClock
from tools.harness.cluster import ROOT
from tools.harness.kubelets import IMAGE, RunningKubelet, own_kubelet, upstream_kubelet
from tools.harness.machines import laboratory
from tools.harness.measured_cluster import proportional_mb, spent_s

PODS = 100
_SETTLE_S, _RUN_S, _POLL_S, _STEP_MAX_S = 20.0, 60.0, 2.0, 900.0
_NAMESPACE = "default"

Results = dict[str, float]


def _pod(name: str, node: str) -> Object:
    probe = {"httpGet": {"path": "/page", "port": 8080}, "timeoutSeconds": 10}
    script = "trap 'exit 0' TERM; /busybox httpd -p 8080 -h /site; /busybox sleep 3600 & wait"
    container = {
        "name": "web",
        "image": IMAGE,
        "imagePullPolicy": "Never",
        "command": ["/busybox", "sh", "-c", script],
        "volumeMounts": [{"name": "site", "mountPath": "/site"}],
        "readinessProbe": probe,
        "livenessProbe": {**probe, "initialDelaySeconds": 10},
        "resources": {"requests": {"cpu": "5m", "memory": "8Mi"}, "limits": {"memory": "64Mi"}},
    }
    spec = {
        "nodeName": node,
        # Upstream's side runs no controllers, so it has no ServiceAccount for a token.
        "automountServiceAccountToken": False,
        "containers": [container],
        "volumes": [{"name": "site", "configMap": {"name": name}}],
    }
    return {"metadata": {"name": name}, "spec": spec}


async def _until(what: str, holds: Callable[[], Awaitable[bool]]) -> None:
    until_s = time.monotonic() + _STEP_MAX_S
    while not await holds():
        if time.monotonic() > until_s:
            sys.exit(f"bench: not {what} after {_STEP_MAX_S:g} s: is the machine too busy?")
        await asyncio.sleep(_POLL_S)


async def _load(kubelet: RunningKubelet, pods: int) -> Results:
    client = DirectClient(kubelet.access, SystemClock())
    results: Results = {}

    async def measure(name: str, step: Awaitable[None]) -> None:
        began_s, before_s = time.monotonic(), spent_s(kubelet.first_agent_pid)
        await step
        results[f"{name}: time (s)"] = time.monotonic() - began_s
        results[f"{name}: CPU time (s)"] = spent_s(kubelet.first_agent_pid) - before_s

    async def has_ready_node() -> bool:
        return any(condition_is(each, "Ready") for each in (await client.list(NODE)).items)

    async def are_ready() -> bool:
        return sum(map(is_ready, (await client.list(POD, _NAMESPACE)).items)) == pods

    async def are_gone() -> bool:
        return not (await client.list(POD, _NAMESPACE, limit=1)).items

    async def start(node: str) -> None:
        for name in (f"web-{number}" for number in range(pods)):
            await client.create(CONFIG_MAP, {"metadata": {"name": name}, "data": {"page": name}}, _NAMESPACE)
            await client.create(POD, _pod(name, node), _NAMESPACE)
        await _until("all pods ready", are_ready)

    async def delete() -> None:
        await client.delete_collection(POD, _NAMESPACE)
        await _until("all pods deleted", are_gone)

    await _until("a ready node", has_ready_node)
    await measure("start", start(name_of((await client.list(NODE)).items[0])))
    await asyncio.sleep(_SETTLE_S)
    await measure("run", asyncio.sleep(_RUN_S))
    results["memory (PSS, MB)"] = proportional_mb(kubelet.first_agent_pid)
    await measure("delete", delete())
    await client.close()
    return results


def _on_machine(pods: int, programs: Path | None) -> Results:
    with laboratory(Path(tempfile.mkdtemp(prefix="bench-node-", dir="/var/tmp")), a=1) as machines:
        machine = machines["a1"]
        folder = machine.disk / "bench"
        folder.mkdir()
        program = (sys.executable, "-m", __name__, str(pods), str(folder), str(programs or ""))
        command = machine.command("env", f"PYTHONPATH={ROOT}/src:{ROOT}", *program)
        result = subprocess.run(command, stdout=subprocess.PIPE, check=False)
        if result.returncode:
            sys.exit("bench: the measurement has failed (its own message stands above)")
        return dict(json.loads(result.stdout))


def show(pods: int, programs: Path | None) -> None:
    """Print the table. `programs` is the folder with upstream's kubelet and kube-apiserver. Needs root."""
    ours = _on_machine(pods, None)
    theirs = _on_machine(pods, programs.resolve()) if programs else {}
    print(f"| {pods} probed pods | Kajitori's node agent | kubelet | ratio |\n|---|--:|--:|--:|")
    for name, value in ours.items():
        beside = f"{theirs[name]:.1f} | {value / theirs[name]:.2f}" if theirs else "|"
        print(f"| {name} | {value:.1f} | {beside} |")


def _main(pods: str, folder: str, programs: str) -> None:
    with upstream_kubelet(Path(programs), Path(folder)) if programs else own_kubelet(Path(folder)) as kubelet:
        print(json.dumps(asyncio.run(_load(kubelet, int(pods)))))


if __name__ == "__main__":
    _main(*sys.argv[1:])
