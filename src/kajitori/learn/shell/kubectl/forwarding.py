"""`kubectl port-forward` and `proxy`. Their ports exist only within the playground's page."""

import asyncio
import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from functools import partial

from kajitori.api.meta import uid_of
from kajitori.api.objects.components import is_component_pod, no_container_message
from kajitori.kit.translations import Message
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.logs import pod_of
from kajitori.learn.shell.kubectl.streams import authorize, containers_of, select_one
from kajitori.learn.traffic.api_requests import pass_to_api
from kajitori.learn.traffic.responses import Fault, Listener, Request, Response, failed

_FREE_PORTS = range(40000, 65536)


@contextmanager
def _listening(
    k: Kubectl, listeners: Mapping[int, Listener], announcement: str, *, has_pages: bool = False
) -> Iterator[None]:
    ports = k.call.machine.network.listeners
    for port in ports.keys() & listeners:
        raise Error(f"listen tcp 127.0.0.1:{port}: bind: address already in use")
    k.call.out(announcement)
    url = f"http://localhost:{next(iter(listeners))}"
    if has_pages:
        note = Message(t"[Only this page reaches {url}: use the browser pane or curl. + opens another terminal.]")
    else:
        note = Message(t"[Only this page reaches {url}: use curl. + opens another terminal.]")
    k.note(k.call.context.translate(note))
    ports.update(listeners)
    k.call.process.ports = tuple(listeners)
    try:
        yield
    finally:
        for port in listeners:
            del ports[port]


def _free_port(k: Kubectl, *taken: int) -> int:
    return next(each for each in _FREE_PORTS if each not in k.call.machine.network.listeners and each not in taken)


async def proxy(k: Kubectl) -> None:
    containers_of(k)
    port = k.flags.number("port", 8001) or _free_port(k)
    with _listening(k, {port: partial(pass_to_api, k.connection)}, f"Starting to serve on 127.0.0.1:{port}\n"):
        await asyncio.Event().wait()


def _number(word: str) -> int | None:
    return int(word) if re.fullmatch("[0-9]{1,5}", word) and int(word) < 65536 else None


def _remote_port(target: Target, pod: Target, word: str) -> tuple[int, int]:
    """The number of the port that was named, and that in the pod."""
    if target.kind.kind == "Service":
        for each in target.obj["spec"].get("ports") or ():
            if word in (str(each["port"]), each.get("name")):
                return each["port"], _remote_port(pod, pod, str(each["targetPort"]))[1]
        raise Error(f"Service {target.name} does not have a service port {word}")
    declared = (each for container in pod.obj["spec"]["containers"] for each in container.get("ports") or ())
    if port := _number(word) or next((each["containerPort"] for each in declared if each.get("name") == word), 0):
        return port, port
    raise Error(f"Pod '{pod.name}' does not have a named port '{word}'")


async def port_forward(k: Kubectl) -> None:
    if len(k.flags.words) < 2:
        raise k.usage("TYPE/NAME and list of ports are required for port-forward")
    target = await select_one(k, k.flags.words[0])
    pod = await pod_of(k, target, is_quiet=True)
    ports: dict[int, int] = {}
    for word in k.flags.words[1:]:
        local, colon, remote = word.rpartition(":")
        named, in_pod = _remote_port(target, pod, remote)
        if (number := _number(local or "0") if colon else named) is None:
            raise Error(f"error parsing local port '{local}'")
        ports[number or _free_port(k, *ports)] = in_pod
    if is_component_pod(pod.obj):
        raise Error(no_container_message(pod.obj))
    if (phase := pod.obj["status"]["phase"]) != "Running":
        raise Error(f"unable to forward port because pod is not running. Current status={phase}")
    await authorize(k, pod, "portforward")
    lost = asyncio.Event()

    async def forward(port: int, request: Request) -> Response:
        k.say(f"Handling connection for {request.url.port}")
        if (response := await _send(k, pod, port, request)).fault is not Fault.NO_CONNECTION:
            return response
        k.note(f"an error occurred forwarding {request.url.port} -> {port}: {response.reason}")
        lost.set()
        return failed(Fault.EMPTY, "")

    named_addresses = ",".join(k.flags.listed("address")) or "localhost"
    addresses = named_addresses.replace("localhost", "127.0.0.1,[::1]").split(",")
    lines = (f"Forwarding from {host}:{local} -> {port}\n" for local, port in ports.items() for host in addresses)
    with _listening(
        k, {local: partial(forward, port) for local, port in ports.items()}, "".join(lines), has_pages=True
    ):
        await lost.wait()
    raise Error("lost connection to pod")


async def _send(k: Kubectl, pod: Target, port: int, request: Request) -> Response:
    present = await k.items(pod.collection, fieldSelector=f"metadata.name={pod.name}")
    if uid_of(pod.obj) not in map(uid_of, present):
        return failed(Fault.NO_CONNECTION, f"pod {pod.name} is gone")
    inside = containers_of(k).pod_network(pod.obj)
    url = replace(request.url, host="127.0.0.1" if inside else pod.obj["status"]["podIP"], port=port)
    return (await (inside or k.call.machine.network).send(replace(request, url=url))).responses[0]
