"""The sockets for device plugins and for the pod-resources API."""

import os
import stat
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.kit.rpc import Channel, RpcError
from kajitori.kit.system.sockets import short_path
from kajitori.kubelet.devices.api import device_plugin_pb2
from kajitori.kubelet.devices.api import pod_resources_pb2 as pb
from kajitori.kubelet.devices.device_plugins import PluginDevice
from kajitori.kubelet.devices.servers import serve
from kajitori.kubelet.plugins.interface import CallFailed
from tests.support.doubles import SkippingClock, running, write_files

WEB = {"metadata": {"name": "web", "namespace": "a", "uid": "u"}, "spec": {"containers": [{"name": "c"}]}}


@pytest.fixture
async def manager(tmp_path):
    write_files(tmp_path, {"device-plugins/checkpoint": "", "pod-resources/other": ""})
    os.mknod(tmp_path / "device-plugins/old.sock", stat.S_IFSOCK)
    manager = Mock(clock=SkippingClock())
    manager.plugins.register = AsyncMock()

    async def send(directory, method, request):
        with short_path(tmp_path / directory / "kubelet.sock") as path:
            channel = Channel(f"unix:{path}")
            try:
                return await channel.call(method, request.SerializeToString(), 60, wait=True)
            finally:
                await channel.close()

    manager.send = send
    async with running(serve(manager, Mock(root_dir=tmp_path), lambda: [WEB])):
        await manager.clock.settle()
        yield manager


def register(manager, directory="device-plugins", **fields):
    request = device_plugin_pb2.RegisterRequest(
        **{"version": "v1beta1", "endpoint": "/gpu.sock", "resource_name": "a.test/gpu"} | fields
    )
    return manager.send(directory, "/v1beta1.Registration/Register", request)


async def test_a_plugin_may_listen_a_little_after_it_registers(manager, tmp_path):
    manager.plugins.register.side_effect = [*[CallFailed("Unavailable", "")] * 6, None]
    await register(manager)
    found = {(each.name, each.socket) for (each,), _ in manager.plugins.register.call_args_list}
    assert found == {("a.test/gpu", tmp_path / "device-plugins/gpu.sock")}
    assert {path.name for path in (tmp_path / "device-plugins").iterdir()} == {"checkpoint", "kubelet.sock"}


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ({"version": "v1"}, "Unknown .*version v1 "),
        ({"resource_name": "cpu"}, '"cpu" is invalid'),
        ({"endpoint": "../a"}, "outside"),
        ({"directory": "pod-resources"}, "Unimplemented"),
    ],
)
async def test_an_invalid_registration_is_rejected(manager, fields, reason):
    with pytest.raises(RpcError, match=reason):
        await register(manager, **fields)
    assert not manager.plugins.register.called


async def test_monitoring_sees_devices_cpus_and_claims(manager):
    async def ask(method, request, response):
        return response.FromString(await manager.send("pod-resources", f"/v1.PodResourcesLister/{method}", request))

    manager.allocations.held = lambda *key: {("u", "c"): {"gpu": {"ids": ["g"]}}}[key]
    manager.allocations.device = lambda *key: {("gpu", "g"): PluginDevice(True, (1,))}[key]
    manager.cpus = Mock(allocatable={3, 2}, exclusive=lambda *key: {("u", "c"): [2]}[key])
    manager.plugins = Mock(resources=["gpu"], healthy={"gpu": ["g"]}.get)
    manager.claims.uses.return_value = [
        Mock(claim="k", devices=[{"cdi": ["x"], "driver": "d", "pool": "p", "device": "n", "shareID": "s"}])
    ]
    devices = [{"resource_name": "gpu", "device_ids": ["g"], "topology": {"nodes": [{"id": 1}]}}]
    claimed = pb.ClaimedDevice(
        cdi_devices=[{"name": "x"}], driver_name="d", pool_name="p", device_name="n", share_id="s"
    )
    claims = [pb.Claim(claim_name="k", claim_namespace="a", claim_resources=[claimed])]
    pod = pb.Pod(
        name="web",
        namespace="a",
        containers=[pb.Container(name="c", devices=devices, cpu_ids=[2], dynamic_resources=claims)],
    )
    assert list((await ask("List", pb.Empty(), pb.ListResponse)).pod_resources) == [pod]
    assert (await ask("Get", pb.GetRequest(pod_name="web", pod_namespace="a"), pb.GetResponse)).pod_resources == pod
    assert await ask("GetAllocatableResources", pb.Empty(), pb.AllocatableResponse) == pb.AllocatableResponse(
        devices=devices, cpu_ids=[2, 3]
    )
    with pytest.raises(RpcError, match="Unknown desc = pod web in namespace b not found"):
        await ask("Get", pb.GetRequest(pod_name="web", pod_namespace="b"), pb.GetResponse)
