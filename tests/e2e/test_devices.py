"""Devices reach real containers, from drivers that register over real sockets."""

import json
import os
from dataclasses import replace

import grpc.aio
import pytest

from kajitori.api.kinds.core import NODE
from kajitori.api.objects.resource_claims import as_consumer
from kajitori.kubelet.devices.api import device_plugin_pb2 as pb
from kajitori.kubelet.devices.api import pod_resources_pb2
from kajitori.kubelet.plugins.interface import CallFailed
from kajitori.kubelet.plugins.sockets import SocketEndpoint
from tests.support.cluster.one_node import IMAGE, NODE_NAME, in_own_namespaces, one_node, output_of, pod_object
from tests.support.devices import DRIVER, resource_claim, uses
from tests.support.kubelet.device_drivers import GPU, DevicePlugin, DraDriver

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

            async def register(resource):
                request = pb.RegisterRequest(version="v1beta1", endpoint="gpu.sock", resource_name=resource)
                kubelet = SocketEndpoint(root / "device-plugins/kubelet.sock")
                await kubelet.call("/v1beta1.Registration/Register", request, pb.Empty, 60)

            async def is_offered():
                return (await node.client.get(NODE, NODE_NAME))["status"]["allocatable"].get(GPU) == "2"

            with pytest.raises(CallFailed, match='the ResourceName "cpu" is invalid'):
                await register("cpu")
            await register(GPU)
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
