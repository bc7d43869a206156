"""`kubectl cluster-info`."""

import posixpath
from collections.abc import AsyncIterator

from kajitori.api.errors import StatusError
from kajitori.api.meta import Object, labels_of, name_of, namespace_of
from kajitori.api.objects.pods import containers_of
from kajitori.client.wire import read_all
from kajitori.learn.shell.kubectl.command import Kubectl
from kajitori.learn.shell.kubectl.kubeconfig import SERVER
from kajitori.learn.shell.kubectl.printing import as_printed, json_text

_DUMPED = ("events", "replication-controllers", "services", "daemonsets", "deployments", "replicasets", "pods")


async def show(k: Kubectl) -> None:
    path = f"/api/v1/namespaces/{k.flags.text('namespace') or 'kube-system'}/services"
    services = await k.items(path, labelSelector="kubernetes.io/cluster-service=true")
    k.say(f"Kubernetes control plane is running at {SERVER}")
    for each in services:
        port = (each["spec"].get("ports") or [{}])[0].get("name")
        name = f"{name_of(each)}:{port}" if port else name_of(each)
        k.say(f"{labels_of(each).get('kubernetes.io/name', name_of(each))} is running at {SERVER}{path}/{name}/proxy")
    k.say("\nTo further debug and diagnose cluster problems, use 'kubectl cluster-info dump'.")


async def dump(k: Kubectl) -> None:
    directory = k.flags.text("output-directory") or "-"
    async for name, text in _dump_files(k):
        if directory == "-":
            k.call.out(text)
        else:
            path = k.call.path(f"{directory}/{name}")
            k.call.machine.files.make_directories(posixpath.dirname(path))
            k.call.machine.files.write(path, text)
    if directory != "-":
        k.say(f"Cluster info dumped to {directory}")


async def _dump_files(k: Kubectl) -> AsyncIterator[tuple[str, str]]:
    yield "nodes.json", json_text(as_printed(await k.read("/api/v1/nodes")), 4) + "\n"
    namespaces = k.flags.listed("namespaces") or ["kube-system", k.namespace]
    for namespace in map(name_of, await k.items("/api/v1/namespaces")) if k.all_namespaces else namespaces:
        for name in _DUMPED:
            found = await k.read((await k.kind(name.replace("-", ""))).path(namespace))
            yield f"{namespace}/{name}.json", json_text(as_printed(found), 4) + "\n"
            for pod in found["items"] if name == "pods" else ():
                logs = [await _read_log(k, pod, each["name"]) for each in containers_of(pod["spec"])]
                yield f"{namespace}/{name_of(pod)}/logs.txt", "".join(logs)


async def _read_log(k: Kubectl, pod: Object, container: str) -> str:
    title = f"logs for container {container} of pod {namespace_of(pod)}/{name_of(pod)} ====\n"
    try:
        path = f"/api/v1/namespaces/{namespace_of(pod)}/pods/{name_of(pod)}/log"
        async with k.stream(path, "*/*", container=container) as pieces:
            text = (await read_all(pieces)).decode(errors="replace")
    except StatusError as error:
        text = f"Request log error: {error}\n"
    return f"==== START {title}{text}==== END {title}"
