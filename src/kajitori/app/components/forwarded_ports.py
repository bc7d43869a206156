"""The services of a node in a sandbox that forward its ports to the host's loopback."""

import asyncio
from collections.abc import Callable, Iterator
from functools import partial

from kajitori.client.events import EventRecorder
from kajitori.client.informer import Informer
from kajitori.cluster.datadir.sandbox import Forward, SandboxLayout
from kajitori.cluster.sandbox.control import Message, request
from kajitori.cluster.sandbox.object_ports import ObjectPort, pod_ports, port_of, service_ports
from kajitori.cluster.sandbox.port_sync import PortSync, node_group
from kajitori.kit.clock import Clock
from kajitori.kit.duty import Problems
from kajitori.network.gateway.controller import Gateways
from kajitori.network.ingress.controller import IngressController


class ForwardedPorts:
    """Each `of_` method runs until it is cancelled. `report` receives the forwards of this node's pods."""

    def __init__(
        self,
        sandbox: SandboxLayout,
        node_ip: str,
        events: EventRecorder,
        clock: Clock,
        report: Callable[[list[Forward]], None],
        problems: Problems | None = None,
    ) -> None:
        async def forward(message: Message) -> Message:
            return (await asyncio.to_thread(request, sandbox, message))[0]

        self._node_ip = node_ip
        self._report = report
        self._of_pods: list[Forward] = []
        self._sync = partial(PortSync, forward=forward, events=events, clock=clock, problems=problems)

    async def of_services(self, services: Informer) -> None:
        sync = self._sync("services")
        sync.on_forwarded = lambda _: self._report(self._of_pods)
        await sync.follow(services, partial(service_ports, node_ip=self._node_ip))

    async def of_pods(self, node: str, pods: Informer) -> None:
        def note(forwards: list[Message]) -> None:
            self._of_pods = [Forward(**each) for each in forwards]
            self._report(self._of_pods)

        sync = self._sync(node_group(node))
        sync.on_forwarded = note
        await sync.follow(pods, pod_ports)

    async def of_envoy(self, ingress: IngressController, gateways: Gateways) -> None:
        def ports() -> Iterator[ObjectPort]:
            for config_map, protocol, number in ingress.stream_ports():
                yield port_of(config_map, "Ingress", protocol, number, (self._node_ip, number))
            for gateway, protocol, address, number in gateways.ports():
                yield port_of(gateway, "Gateway", protocol, number, (address, number))

        sync = self._sync("envoy")
        sync.on_forwarded = lambda _: self._report(self._of_pods)
        ingress.on_written = sync.mark
        await ingress.ready.wait()
        await sync.run(ports)
