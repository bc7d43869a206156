"""Devices and CSI volumes reach real containers, from drivers that register over real sockets."""

import json
import os
import subprocess
from dataclasses import replace
from functools import partial

import grpc.aio
import pytest

from kajitori.api.kinds.core import NODE, POD
from kajitori.api.kinds.storage import CSI_DRIVER
from kajitori.api.objects.resource_claims import as_consumer
from kajitori.kubelet.devices.api import device_plugin_pb2 as pb
from kajitori.kubelet.devices.api import pod_resources_pb2
from kajitori.kubelet.plugins.api import csi_pb2, registration_pb2
from kajitori.kubelet.plugins.interface import CallFailed
from kajitori.kubelet.plugins.paths import host_path
from kajitori.kubelet.plugins.sockets import SocketEndpoint
from tests.support.cluster.one_node import IMAGE, NODE_NAME, in_own_namespaces, one_node, output_of, pod_object
from tests.support.devices import DRIVER, resource_claim, uses
from tests.support.kubelet.device_drivers import GPU, DevicePlugin, DraDriver
from tools.harness.fakes import csi

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
    pytest.mark.needs("containerd"),
]
REQUESTS = {
    "GetDevicePluginOptions": pb.Empty,
    "GetPreferredAllocation": pb.PreferenceRequest,
    "Allocate": pb.AllocateRequest,
    "PreStartContainer": pb.DeviceIds,
}


async def serve(plugin, socket):
    def unary(name):
        async def respond(data, _context):
            return getattr(plugin, name)(REQUESTS[name].FromString(data)).SerializeToString()

        return grpc.unary_unary_rpc_method_handler(respond)

    async def watch(_data, _context):
        async for message in plugin.stream("", None, None):
            yield message.SerializeToString()

    methods = {name: unary(name) for name in REQUESTS} | {"ListAndWatch": grpc.unary_stream_rpc_method_handler(watch)}
    server = grpc.aio.server(handlers=[grpc.method_handlers_generic_handler("v1beta1.DevicePlugin", methods)])
    server.add_insecure_port(f"unix:{socket}")
    await server.start()
    return server


async def register(root, resource):
    request = pb.RegisterRequest(version="v1beta1", endpoint="gpu.sock", resource_name=resource)
    kubelet = SocketEndpoint(root / "device-plugins/kubelet.sock")
    await kubelet.call("/v1beta1.Registration/Register", request, pb.Empty, 60)


def test_a_container_gets_the_devices_of_a_plugin_and_of_a_claim(tmp_path):
    edits = {
        "env": ["CLAIMED=yes"],
        "deviceNodes": [{"path": "/dev/claimed", "hostPath": "/dev/full"}],
        "mounts": [{"hostPath": str(tmp_path), "containerPath": "/driver", "options": ["ro", "bind"]}],
    }
    (tmp_path / "gpu.json").write_text(json.dumps({"kind": GPU, "devices": [{"name": "x", "containerEdits": edits}]}))

    async def scenario():
        async with one_node() as node:
            await node.stop()
            node.config = replace(node.config, cdi_dir=tmp_path)
            await node.start()
            root = node.config.root_dir
            await node.run_pod("idle")
            await node.phase("idle", "Running")
            server = await serve(DevicePlugin("a", "b"), root / "device-plugins/gpu.sock")

            async def is_offered():
                return (await node.client.get(NODE, NODE_NAME))["status"]["allocatable"].get(GPU) == "2"

            with pytest.raises(CallFailed, match='the ResourceName "cpu" is invalid'):
                await register(root, "cpu")
            await register(root, GPU)
            await node.until(is_offered)
            await node.kubelet.devices.drivers.register(DraDriver().plugin)
            resources = {"limits": {GPU: "1"}, "claims": [{"name": "c"}]}
            main = {"name": "main", "image": IMAGE, "command": ["sleep", "1000"], "resources": resources}
            pod = await node.plane.add(pod_object("web", main, **uses("c")))
            result = {"request": "gpu", "driver": DRIVER, "pool": "a", "device": "x"}
            status = {"allocation": {"devices": {"results": [result]}}, "reservedFor": [as_consumer(pod)]}
            await node.plane.add(resource_claim("c") | {"status": status})
            await node.phase("web", "Running")
            script = (
                "echo $GPUS $CLAIMED $(ls /driver) $(cat /dev/b | head -c 3 | wc -c) $(head -c 2 /dev/claimed | wc -c)"
            )
            assert await output_of(node, "web", "sh", "-c", script) == "b yes gpu.json 3 2\n"
            lister, asked = (
                SocketEndpoint(root / "pod-resources/kubelet.sock"),
                {"pod_name": "web", "pod_namespace": "default"},
            )
            request = pod_resources_pb2.GetRequest(**asked)
            found = await lister.call("/v1.PodResourcesLister/Get", request, pod_resources_pb2.GetResponse, 60)
            (container,) = found.pod_resources.containers
            assert list(container.devices[0].device_ids) == ["b"]
            assert container.dynamic_resources[0].claim_resources[0].device_name == "x"
            everything = pod_resources_pb2.Empty(), pod_resources_pb2.ListResponse
            listed = await lister.call("/v1.PodResourcesLister/List", *everything, 60)
            by_name = {each.name: each for each in listed.pod_resources}
            assert by_name["web"] == found.pod_resources
            assert not by_name["idle"].containers[0].devices
            await server.stop(None)

    in_own_namespaces(scenario)


class MountingDriver(csi.MockDriver):
    """Publishes the directory `disk` by a real mount, and serves CSI and its registration on one socket."""

    def __init__(self, node, disk):
        super().__init__(node)
        self._disk = disk

    def _publish(self, handle, request):
        self._require(handle in self.staged, f"{handle} is published unstaged")
        target = host_path(self._node.config, request.target_path)
        if self.published.get(target) is None:
            target.mkdir(exist_ok=True)
            subprocess.run(("mount", "--bind", self._disk, target), check=True)
            self.published[target] = handle

    def _unpublish(self, handle, request):
        target = host_path(self._node.config, request.target_path)
        if self.published.pop(target, None):
            subprocess.run(("umount", target), check=True)

    async def serve(self):
        def unary(respond):
            async def handle(data, _context):
                return (await respond(data)).SerializeToString()

            return grpc.unary_unary_rpc_method_handler(handle)

        async def call(method, data):
            request, response = (getattr(csi_pb2, method + each, csi_pb2.Empty) for each in ("Request", "Response"))
            return await self.call(f"/csi.v1.Node/{method}", request.FromString(data), response, 0)

        async def describe(_data):
            return registration_pb2.PluginInfo(type="CSIPlugin", name=self.name, supported_versions=["1.0.0"])

        async def acknowledge(_data):
            return registration_pb2.RegistrationStatusResponse()

        steps = (f"Node{step}Volume" for step in ("Stage", "Unstage", "Publish", "Unpublish"))
        services = {
            "csi.v1.Node": {
                each: unary(partial(call, each)) for each in ("NodeGetInfo", "NodeGetCapabilities", *steps)
            },
            "pluginregistration.Registration": {
                "GetInfo": unary(describe),
                "NotifyRegistrationStatus": unary(acknowledge),
            },
        }
        server = grpc.aio.server(handlers=[grpc.method_handlers_generic_handler(*each) for each in services.items()])
        server.add_insecure_port(f"unix:{self._node.config.root_dir}/plugins_registry/mock.sock")
        await server.start()
        return server


async def start_device_plugin(node):
    """A real plugin starts over when the kubelet's socket is made again."""
    root = node.config.root_dir

    async def is_listening():
        try:
            await register(root, "cpu")
        except CallFailed as error:
            return "is invalid" in str(error)

    await node.until(is_listening)
    server = await serve(DevicePlugin("a", "b"), root / "device-plugins/gpu.sock")
    await register(root, GPU)

    async def is_offered():
        return node.kubelet.devices.plugins.allocatable().get(GPU) == "2" == await offered()

    async def offered():
        return (await node.client.get(NODE, NODE_NAME))["status"]["allocatable"].get(GPU)

    await node.until(is_offered)
    return server


async def keep_volume_and_device(disk):
    async def wait_for_runs(count):
        async def has_run():
            return (disk / "runs").exists() and len((disk / "runs").read_text().split()) >= count

        await node.until(has_run)
        assert (disk / "runs").read_text().split() == ["b"] * count

    async with one_node() as node:
        await node.client.create(CSI_DRIVER, {"metadata": {"name": csi.DRIVER}, "spec": {"attachRequired": False}})
        await csi.bound_claim(node.client, "data")
        driver = MountingDriver(node, disk)
        servers = [await driver.serve(), await start_device_plugin(node)]
        spec = csi.using("data")
        script = "test -c /dev/$GPUS && echo $GPUS >>/data/runs; until rm /data/crash 2>/dev/null; do sleep 1; done"
        main = spec["containers"][0] | {"image": IMAGE, "command": ["sh", "-c", script]}
        main["resources"] = {"limits": {GPU: "1"}}
        await node.client.create(POD, pod_object("web", main, volumes=spec["volumes"]))
        await wait_for_runs(1)

        await node.stop()
        await servers.pop().stop(None)
        await node.start()
        servers.append(await start_device_plugin(node))
        await wait_for_runs(1)
        (disk / "crash").touch()
        await wait_for_runs(2)
        assert driver.violations == []

        await node.reboot()
        for server in servers:
            await server.stop(None)
        await node.start()
        await node.ready()
        await node.clock.sleep(3)  # drivers are pods, and come after the kubelet
        driver = MountingDriver(node, disk)
        servers = [await start_device_plugin(node), await driver.serve()]
        await wait_for_runs(3)

        async def is_released():
            return driver.methods()[-1] == "Unstage"

        await node.client.delete(POD, "web", "default")
        await node.gone("web")
        await node.until(is_released)
        assert (driver.methods(), driver.violations) == (["Stage", "Publish", "Unpublish", "Unstage"], [])
        assert (disk / "runs").exists()
        for server in servers:
            await server.stop(None)


def test_a_csi_volume_and_a_device_outlast_a_restart_of_the_agent_and_a_reboot(tmp_path):
    in_own_namespaces(partial(keep_volume_and_device, tmp_path))
