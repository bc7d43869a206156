"""The services of a node in a sandbox that forward its ports to the host's loopback."""

import asyncio
from collections.abc import Callable, Iterator
from functools import partial

from kajitori.client.events import EventRecorder
from kajitori.client.informer import Informer
from kajitori.cluster.datadir.sandbox import SandboxLayout
from kajitori.cluster.sandbox.control import Message, request
from kajitori.cluster.sandbox.object_ports import ObjectPort, describe_load_balancers, pod_ports, port_of, service_ports
from kajitori.cluster.sandbox.port_sync import PortSync, node_group
from kajitori.kit.clock import Clock
from kajitori.network.gateway.controller import Gateways
from kajitori.network.ingress.controller import IngressController


class ForwardedPorts:
    """Each method runs until it is cancelled."""

    def __init__(self, sandbox: SandboxLayout, node_ip: str, events: EventRecorder, clock: Clock) -> None:
        async def forward(message: Message) -> Message:
            return (await asyncio.to_thread(request, sandbox, message))[0]

        self._node_ip = node_ip
        self._sync = partial(PortSync, forward=forward, events=events, clock=clock)

    async def of_services(self, services: Informer, report: Callable[[str], None]) -> None:
        sync = self._sync("services")
        sync.on_forwarded = lambda forwards: report(describe_load_balancers(forwards))
        await sync.follow(services, partial(service_ports, node_ip=self._node_ip))

    async def of_pods(self, node: str, pods: Informer) -> None:
        await self._sync(node_group(node)).follow(pods, pod_ports)

    async def of_envoy(self, ingress: IngressController, gateways: Gateways) -> None:
        def ports() -> Iterator[ObjectPort]:
            for config_map, protocol, number in ingress.stream_ports():
                yield port_of(config_map, "Ingress", protocol, number, (self._node_ip, number))
            for gateway, protocol, address, number in gateways.ports():
                yield port_of(gateway, "Gateway", protocol, number, (address, number))

        sync = self._sync("envoy")
        ingress.on_written = sync.mark
        await ingress.ready.wait()
        await sync.run(ports)
