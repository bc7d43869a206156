"""A DRA driver and a device plugin for tests. Both are endpoints that a node can call without a socket."""

import asyncio
from pathlib import Path

from kajitori.kubelet.devices.api import device_plugin_pb2, dra_pb2
from kajitori.kubelet.plugins.interface import DEVICE_PLUGIN, DRA_PLUGIN, CallFailed, Plugin
from tests.support.devices import DRIVER

GPU = "example.com/gpu"


class _Driver:
    """A call goes to the method of its name, unless `failures` has an error for that name."""

    def __init__(self, kind, name, version, socket):
        self.plugin = Plugin(kind, name, (version,), self, Path(socket))
        self.calls, self.failures, self.durations_s, self._messages = [], {}, {}, asyncio.Queue()

    async def register(self, node):
        self._clock = node.clock
        await node.kubelet.plugins.handlers[self.plugin.type].register(self.plugin)
        await node.settle()
        return self

    async def call(self, method, request, response, timeout_s):
        name = method.rpartition("/")[2]
        if duration_s := self.durations_s.get(name):
            await self._clock.sleep(min(duration_s, timeout_s))
            if duration_s > timeout_s:
                raise CallFailed("DeadlineExceeded", "context deadline exceeded")
        if name in self.failures:
            raise self.failures[name]
        return getattr(self, name)(request)

    async def stream(self, method, request, response):
        while "stream" not in self.failures and (message := await self._messages.get()) is not None:
            yield message
        raise self.failures["stream"]

    def die(self):
        self.failures["stream"] = CallFailed("Unavailable", "connection refused")
        self._messages.put_nowait(None)


class DraDriver(_Driver):
    """Gives each claim the device `x` for its request `gpu`, with the CDI name `example.com/gpu=x`."""

    def __init__(self, socket="dra.sock"):
        super().__init__(DRA_PLUGIN, DRIVER, "v1.DRAPlugin", socket)

    def NodePrepareResources(self, request):
        self.calls += [("prepare", claim.name) for claim in request.claims]
        device = dra_pb2.Device(request_names=["gpu"], pool_name="a", device_name="x", cdi_device_ids=[f"{GPU}=x"])
        return dra_pb2.PrepareResponse(claims={c.uid: dra_pb2.Prepared(devices=[device]) for c in request.claims})

    def NodeUnprepareResources(self, request):
        self.calls += [("unprepare", claim.name) for claim in request.claims]
        return dra_pb2.UnprepareResponse(claims={claim.uid: dra_pb2.Unprepared() for claim in request.claims})

    def report(self, health, message=""):
        device = dra_pb2.DeviceIdentifier(pool_name="a", device_name="x")
        report = dra_pb2.DeviceHealth(device=device, health=health, message=message)
        self._messages.put_nowait(dra_pb2.HealthResponse(devices=[report]))


class DevicePlugin(_Driver):
    """Prefers its last devices. A container finds its IDs in `GPUS`, and `/dev/zero` as `/dev/ID`."""

    def __init__(self, *ids, needs_pre_start=True):
        self._needs_pre_start = needs_pre_start
        super().__init__(DEVICE_PLUGIN, GPU, "v1beta1", "gpu.sock")
        self.report(*ids)

    def report(self, *healthy, unhealthy=()):
        devices = [
            {"id": each, "health": "Healthy" if each in healthy else "Unhealthy"} for each in (*healthy, *unhealthy)
        ]
        self._messages.put_nowait(device_plugin_pb2.DeviceList(devices=devices))

    def GetDevicePluginOptions(self, _request):
        return device_plugin_pb2.Options(
            pre_start_required=self._needs_pre_start, get_preferred_allocation_available=True
        )

    def GetPreferredAllocation(self, request):
        (asked,) = request.containers
        ids = [*asked.must_include, *asked.available[::-1]][: asked.size]
        return device_plugin_pb2.PreferenceResponse(containers=[{"ids": ids}])

    def Allocate(self, request):
        ids = sorted(request.containers[0].ids)
        self.calls.append(("allocate", *ids))
        nodes = [{"container_path": f"/dev/{each}", "host_path": "/dev/zero", "permissions": "rw"} for each in ids]
        return device_plugin_pb2.AllocateResponse(containers=[{"envs": {"GPUS": ",".join(ids)}, "devices": nodes}])

    def PreStartContainer(self, request):
        self.calls.append(("pre-start", *sorted(request.ids)))
        return device_plugin_pb2.Empty()


def container(name="main", **limits):
    limits = {GPU if resource == "gpus" else resource: str(amount) for resource, amount in limits.items()}
    return {"name": name, "image": "app:1", "resources": {"limits": limits}}


def config_of(node, name="main"):
    """The runtime's configuration of a running container."""
    return node.runtime.configs[node.runtime.running(name).id]
