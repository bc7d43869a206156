"""The kubelet's two gRPC sockets: registration of device plugins, and the pod-resources API.

They are separate servers, because a pod that may read the second must not be able to register devices.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable, Mapping
from functools import partial
from pathlib import Path
from typing import Any

from kajitori.api.meta import Object, key_of
from kajitori.kit.rpc import RpcError, parse, serving, unary
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.devices.api import device_plugin_pb2, pod_resources_pb2
from kajitori.kubelet.devices.device_plugins import VERSION, check_registration
from kajitori.kubelet.devices.manager import DeviceManager
from kajitori.kubelet.devices.pod_resources import allocatable_message, pod_message
from kajitori.kubelet.plugins.interface import DEVICE_PLUGIN, CallFailed, Plugin, PluginRejected
from kajitori.kubelet.plugins.sockets import SocketEndpoint

logger = logging.getLogger(__name__)

SOCKET = "kubelet.sock"
MESSAGE_BYTES_MAX = 4 << 20
CONNECT_PAUSES_S = (0.1, 0.2, 0.5, 1.0, 2.0, 5.0)
"""Some plugins register just before their own server listens."""

Method = tuple[Any, Callable[[Any], Awaitable[Any]]]
"""The class of the request, and the handler."""


async def serve(manager: DeviceManager, config: KubeletConfig, pods: Callable[[], Iterable[Object]]) -> None:
    """Runs until cancelled. `pods` lists the active pods."""
    async with asyncio.TaskGroup() as group:
        group.create_task(_serve_registration(manager, config.root_dir / "device-plugins"))
        group.create_task(_serve_pod_resources(manager, config.root_dir / "pod-resources", pods))


async def _serve_registration(manager: DeviceManager, directory: Path) -> None:
    """Removes the plugins' sockets first: that is their signal to register again."""

    async def register(request: device_plugin_pb2.RegisterRequest) -> device_plugin_pb2.Empty:
        socket = directory / request.endpoint.lstrip("/")
        plugin = Plugin(DEVICE_PLUGIN, request.resource_name, (request.version,), SocketEndpoint(socket), socket)
        try:
            check_registration(plugin.name, plugin.versions)
            if ".." in socket.relative_to(directory).parts:
                raise PluginRejected(f'the endpoint "{request.endpoint}" is outside the device-plugins directory')
            await _connect(manager, plugin)
        except (PluginRejected, CallFailed) as error:
            logger.warning("cannot register the device plugin for %s: %s", plugin.name, error)
            raise RpcError("Unknown", str(error)) from error
        return device_plugin_pb2.Empty()

    _remove_sockets(directory)
    await _serve(directory, f"{VERSION}.Registration", {"Register": (device_plugin_pb2.RegisterRequest, register)})


def _remove_sockets(directory: Path) -> None:
    for path in directory.iterdir():
        if path.is_socket():
            path.unlink(missing_ok=True)


async def _connect(manager: DeviceManager, plugin: Plugin) -> None:
    for pause_s in CONNECT_PAUSES_S:
        try:
            return await manager.plugins.register(plugin)
        except CallFailed as error:
            if error.code != "Unavailable":
                raise
        await manager.clock.sleep(pause_s)
    return await manager.plugins.register(plugin)


async def _serve_pod_resources(manager: DeviceManager, directory: Path, pods: Callable[[], Iterable[Object]]) -> None:
    pb = pod_resources_pb2

    async def list_pods(_request: Any) -> Any:
        return pb.ListResponse(pod_resources=[pod_message(manager, pod) for pod in pods()])

    async def get(request: Any) -> Any:
        pod = next((pod for pod in pods() if key_of(pod) == (request.pod_namespace, request.pod_name)), None)
        if pod is None:
            message = f"pod {request.pod_name} in namespace {request.pod_namespace} not found"
            raise RpcError("Unknown", message)
        return pb.GetResponse(pod_resources=pod_message(manager, pod))

    async def allocatable(_request: Any) -> Any:
        return allocatable_message(manager)

    methods: dict[str, Method] = {
        "List": (pb.Empty, list_pods),
        "Get": (pb.GetRequest, get),
        "GetAllocatableResources": (pb.Empty, allocatable),
    }
    await _serve(directory, "v1.PodResourcesLister", methods)


async def _serve(directory: Path, service: str, methods: Mapping[str, Method]) -> None:
    """Runs until cancelled. A node that cannot listen still runs pods without devices."""
    handlers = {name: unary(partial(_respond, method)) for name, method in methods.items()}
    try:
        async with serving(directory / SOCKET, service, handlers, MESSAGE_BYTES_MAX):
            await asyncio.get_running_loop().create_future()
    except OSError:
        logger.exception("cannot listen on %s", directory / SOCKET)


async def _respond(method: Method, request: bytes) -> bytes:
    kind, handler = method
    response: bytes = (await handler(parse(kind, request))).SerializeToString()
    return response
