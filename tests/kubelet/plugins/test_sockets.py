"""A plugin that is away is `Unavailable`, which callers retry instead of rejecting the pod."""

from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.kit.rpc import RpcError
from kajitori.kubelet.devices.device_plugins import PluginResource
from kajitori.kubelet.plugins import sockets
from kajitori.kubelet.plugins.api.registration_pb2 import PluginInfo
from kajitori.kubelet.plugins.interface import CallFailed
from kajitori.kubelet.plugins.sockets import SocketEndpoint
from tests.support.doubles import write_files


async def test_an_error_names_the_plugins_socket_instead_of_its_alias(tmp_path, monkeypatch):
    monkeypatch.setattr(
        sockets, "Channel", lambda target: AsyncMock(call=AsyncMock(side_effect=RpcError("Unavailable", target)))
    )
    for path in (write_files(tmp_path, {"dead": ""}) / "dead", tmp_path / "missing"):
        with pytest.raises(CallFailed, match=f"Unavailable.*{path}"):
            await SocketEndpoint(path).call("Method", Mock(), Mock, 1)


async def test_a_disconnected_device_plugin_is_unavailable():
    with pytest.raises(CallFailed) as raised:
        await PluginResource().call("Allocate", Mock(), Mock)
    assert raised.value.code == "Unavailable"


async def test_each_message_of_a_stream_is_decoded_and_the_connection_is_closed(tmp_path, monkeypatch):
    async def echo(method, request):
        yield request
        yield PluginInfo(name=method).SerializeToString()

    channel = AsyncMock(stream=echo)
    monkeypatch.setattr(sockets, "Channel", Mock(return_value=channel))
    messages = sockets.SocketEndpoint(tmp_path).stream("/Watch", PluginInfo(name="asked"), PluginInfo)
    assert [each.name async for each in messages] == ["asked", "/Watch"]
    assert channel.close.await_count == 1
