"""The commands of minikube that tutorials use between those of kubectl."""

import asyncio
import json
import posixpath
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import count

from kajitori.api.columns import cells
from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.api.objects.machines import ADOPT, FAKE
from kajitori.kit.tables import aligned
from kajitori.kit.translations import Message
from kajitori.learn.shell.addons import ADDONS
from kajitori.learn.shell.browsing import show_in_browser
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.filesystem import DIRECTORY, Mount
from kajitori.learn.shell.kubectl.kubeconfig import drop_alias, use_alias
from kajitori.learn.shell.processes import become
from kajitori.learn.shell.streams import Input
from kajitori.learn.shell.utilities import leading_options, options

DOCKER_OF_NODES = "MINIKUBE_ACTIVE_DOCKERD"
_BUILT_IN = ("dashboard", "default-storageclass", "ingress-dns", "registry", "storage-provisioner")
_NEEDLESS = re.compile(
    r"(start|status|tunnel|version|update-context|update-check|profile list|config view|config(?= set )"
    rf"|addons (list|enable ({'|'.join(_BUILT_IN)})))(?P<ignored> (-|set ).*)?"
)
_SVC_UNREACHABLE = 115
_STATUS = "type: Control Plane\nhost: Running\nkubelet: Running\napiserver: Running\nkubeconfig: Configured\n"


def _split_profile(arguments: Sequence[str]) -> tuple[str, list[str]]:
    """The value of `--profile`, which may stand anywhere before `--`, and the other words."""
    profile, others, remaining = "minikube", list[str](), iter(arguments)
    for word in remaining:
        flag, _, value = word.partition("=")
        if flag in ("-p", "--profile"):
            profile = value or next(remaining, profile)
        else:
            others += [word, *remaining] if word == "--" or (others == ["ssh"] and word[:1] != "-") else [word]
    return profile, others


async def run(call: Call) -> int:
    profile, words = _split_profile(call.arguments)
    call = replace(call, arguments=words)
    context, line = call.context, " ".join(words)
    if words[:1] == ["kubectl"]:
        with suppress(ValueError):
            words.remove("--")
        return await become(call, words)
    if context.containers and (code := await _run_image_command(call)) is not None:
        return code
    if context.containers and (code := await _run_cluster_command(call, profile)) is not None:
        return code
    if line == "ip":
        call.out(f"{await _node_address(call)}\n")
    elif line.startswith("service "):
        await _print_urls(call)
    elif words[:1] == ["dashboard"] and context.containers:
        note = Message("This is not minikube. The dashboard is this page: open Overview in its top bar.\n")
        call.err(context.translate(note))
    elif (needless := _NEEDLESS.fullmatch(line)) and context.containers:
        note = Message("This is not minikube. The cluster already runs, with metrics, Ingress and this dashboard.\n")
        call.err(context.translate(note))
        if ignored := needless["ignored"]:
            call.err(context.translate(Message(t"Ignored:{ignored}\n")))
        if words[0] == "start":
            use_alias(call, profile, namespace="default")
        elif line == "status":
            call.out(f"{profile}\n{_STATUS}")
        elif line == "addons list":
            call.out("".join(f"{name}: built in\n" for name in sorted((*ADDONS, *_BUILT_IN))))
    else:
        further = "`addons enable ingress`, `docker-env`, `image`, `mount`, `node add`, `ssh`, " * bool(
            context.containers
        )
        problem = Message(
            t"minikube: only {further}`ip` and `service NAME` are available here; this cluster is not minikube"
        )
        raise Failure(context.translate(problem), 2)
    return 0


async def _run_image_command(call: Call) -> int | None:
    """None for any other command."""
    match call.arguments:
        case ["image", "load", *names] | ["cache", "add", *names]:
            return await become(
                call, ["kind", "load", "docker-image", *options("minikube", "overwrite daemon", names).words]
            )
        case ["image", "ls" | "list"]:
            words = ["docker", "images", "--format={{.Repository}}:{{.Tag}}"]
            return await become(replace(call, env={**call.env, DOCKER_OF_NODES: "minikube"}), words)
        case ["image", "build" | "ls" | "list" | "rm" | "tag" | "pull", *_]:
            return await become(
                replace(call, env={**call.env, DOCKER_OF_NODES: "minikube"}), ["docker", *call.arguments]
            )
        case ["docker-env"] | ["docker-env", "--shell", "bash" | "zsh"] | ["docker-env", "--shell=bash"]:
            call.out(f'export {DOCKER_OF_NODES}="minikube"\n')
        case ["docker-env", "-u" | "--unset"]:
            call.out(f"unset {DOCKER_OF_NODES}\n")
        case _:
            return None
    return 0


async def _run_cluster_command(call: Call, profile: str) -> int | None:
    """None for any other command."""
    match call.arguments:
        case ["addons", "enable" | "disable" as verb, name] if name in ADDONS:
            call.err(call.context.translate(ADDONS[name].note) + "\n")
            words = ["apply"] if verb == "enable" else ["delete", "--ignore-not-found"]
            return await become(
                replace(call, stdin=Input.of(json.dumps(ADDONS[name].manifest))), ["kubectl", *words, "-f-"]
            )
        case ["ssh", *words]:
            flags = leading_options(replace(call, arguments=words), "n,node=")
            script = ["-c", " ".join(flags.words)] if flags.words else []
            return await become(call, ["docker", "exec", "-i", flags.text("node", "simulated-1"), "bash", *script])
        case ["node", "list"]:
            return await become(call, ["kind", "get", "nodes"])
        case ["node", "add"] | ["node", "add", "--worker"]:
            await _add_node(call)
        case ["stop", *_]:
            note = Message("[This is not minikube. The cluster keeps running until you close the tab.]\n")
            call.err(call.context.translate(note))
        case ["delete", *_]:
            drop_alias(call, profile)
        case ["mount", *words] if containers := call.context.containers:
            await _mount(call, containers.shared_folders, "".join(options("minikube", "", words, 1).words))
        case _:
            return None
    return 0


async def _add_node(call: Call) -> None:
    client = call.context.client
    taken = {name_of(each) for each in (await client.list(core.NODE)).items}
    name = next(each for number in count(1) if (each := f"worker-{number}") not in taken)
    metadata = {"name": name, "annotations": {ADOPT: FAKE}}
    await client.create(core.NODE, {"apiVersion": "v1", "kind": "Node", "metadata": metadata})
    note = Message(t"Added {name} to the playground's nodes. `kubectl delete node {name}` removes it.\n")
    call.out(call.context.translate(note))


async def _mount(call: Call, folders: dict[str, Mount], mapping: str) -> None:
    source, _, written = mapping.partition(":/")
    files, target = call.machine.files, posixpath.normpath("/" + written.lstrip("/"))
    if not source or target == "/" or files.kind(call.path(source)) != DIRECTORY:
        raise Failure(Message("Usage: minikube mount EXISTING_DIRECTORY:/DIRECTORY_ON_THE_NODES"), 2)
    if target in folders:
        raise Failure(Message(t"minikube: {target} is already mounted: end that command first"))
    note = Message(t"Until Ctrl-C, new pods find {source} at the hostPath {target}. + opens another terminal.\n")
    call.out(call.context.translate(note))
    folders[target] = files.locate(files.resolve(call.path(source)))
    try:
        await asyncio.Event().wait()
    finally:
        del folders[target]


async def _node_address(call: Call) -> str:
    for node in (await call.context.client.list(core.NODE, limit=10)).items:
        for each in node["status"].get("addresses") or ():
            return str(each["address"])
    raise Failure(Message("minikube: no node has an address"))


def _urls_of(service: Object, address: str) -> list[str]:
    return [f"http://{address}:{each['nodePort']}" for each in service["spec"].get("ports") or () if "nodePort" in each]


async def _require_running_pod(call: Call, service: Object) -> None:
    """The pod need not be ready, and any pod fits a Service without a selector, as in minikube."""
    if service["spec"].get("type") not in ("NodePort", "LoadBalancer"):
        return
    selector = cells.labels(labels) if (labels := service["spec"].get("selector")) else ""
    pods = await call.context.client.list(core.POD, namespace_of(service), label_selector=selector)
    if not any(each["status"].get("phase") == "Running" for each in pods.items):
        problem = f"service not available: no running pod for service {name_of(service)} found"
        raise Failure(f"X Exiting due to SVC_UNREACHABLE: {problem}", _SVC_UNREACHABLE)


async def _list_services(call: Call, namespace: str) -> list[Object]:
    address, rows = await _node_address(call), [("NAMESPACE", "NAME", "URL")]
    for each in (services := list((await call.context.client.list(core.SERVICE, namespace)).items)):
        rows.append((namespace_of(each), name_of(each), " ".join(_urls_of(each, address)) or "No node port"))
    call.out("".join(f"{line}\n" for line in aligned(rows)))
    return services


async def _print_urls(call: Call) -> None:
    flags = options("minikube", "url all n,namespace=", call.arguments[1:])
    if "all" in flags or flags.words == ["list"]:
        services = await _list_services(call, flags.text("namespace", "default" if "all" in flags else ""))
        for service in services if "all" in flags else ():
            await _require_running_pod(call, service)
        return
    if not flags.words:
        raise Failure(Message("Usage: minikube service NAME [--url] [-n NAMESPACE]"), 2)
    address, urls = await _node_address(call), list[str]()
    for name in flags.words:
        service = await call.context.client.get(core.SERVICE, name, flags.text("namespace", "default"))
        if not (own := _urls_of(service, address)):
            port = (service["spec"].get("ports") or [{"port": 80}])[0]["port"]
            forward = f"kubectl port-forward -n {namespace_of(service)} service/{name} 8080:{port}"
            fix = Message(t"give it the type NodePort, or run `{forward}`")
            raise Failure(Message(t"minikube: the Service {name} has no node port: {fix}"))
        call.out("".join(f"{url}\n" for url in own))
        await _require_running_pod(call, service)
        urls += own
    if "url" not in flags and call.context.containers:
        await show_in_browser(call, urls[0])
    elif "url" not in flags:
        call.err(call.context.translate(Message("Only curl in this terminal reaches it.\n")))
