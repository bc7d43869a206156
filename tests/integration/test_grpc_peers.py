"""Each gRPC client, behind a bad network. `tests/storage/test_etcd_network.py` has that of etcd."""

import asyncio
import time

import grpc
import pytest
from google.protobuf.empty_pb2 import Empty

from kajitori.apiserver.authn.keyring import Keyring
from kajitori.apiserver.encryption.kms_service import GrpcPlugin, PluginFailed
from kajitori.apiserver.serviceaccounts.external_signer import ExternalSigner, open_channel
from kajitori.apiserver.serviceaccounts.token_requests import TokenLifetimes
from kajitori.kit.clock import VirtualClock
from kajitori.kit.rpc import Channel
from kajitori.kubelet.plugins.interface import CallFailed
from kajitori.kubelet.plugins.sockets import SocketEndpoint
from kajitori.kubelet.probes.grpc import probe_grpc
from kajitori.kubelet.runtime.cri_runtime import CriRuntime, RuntimeFailure
from tests.support.faulty_link import LIMIT_S, faulty_link

pytestmark = pytest.mark.slow

SERVING = b"\x08\x01"
TIMEOUTS = {"runtime": RuntimeFailure, "plugin": CallFailed, "kms": PluginFailed, "signer": ValueError}


class AnyMethod(grpc.GenericRpcHandler):
    """Responds to every call, after `before_response`."""

    def __init__(self):
        self.before_response = lambda: None

    def service(self, details):
        return grpc.unary_unary_rpc_method_handler(self._respond)

    async def _respond(self, request, context):
        self.before_response()
        return SERVING


@pytest.fixture
def peer():
    return AnyMethod()


@pytest.fixture
async def link(peer, tmp_path):
    server = grpc.aio.server(handlers=[peer])
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    async with faulty_link(port, tmp_path / "s") as opened:
        yield opened
    await server.stop(None)


async def call_all(link, timeout_s):
    """One call of each client, at the same time. Returns their results or errors. CSI drivers, device plugins and DRA
    drivers share the client `plugin`."""
    runtime = CriRuntime(str(link.path))
    kms = GrpcPlugin(f"unix:{link.path}", timeout_s, time.monotonic, lambda *_: None)
    signer = ExternalSigner(open_channel(str(link.path)), Keyring(()), TokenLifetimes(None), VirtualClock())
    calls = {
        "runtime": runtime._call("Version", Empty(), timeout_s),
        "plugin": SocketEndpoint(link.path).call("/s/m", Empty(), Empty, timeout_s),
        "kms": kms.status(),
        "signer": signer._call("Metadata", timeout_s=timeout_s),
        "probe": probe_grpc("127.0.0.1", link.port, "", timeout_s),
    }
    results = await asyncio.gather(*calls.values(), return_exceptions=True)
    await asyncio.gather(runtime.close(), kms.close(), signer.close())
    return dict(zip(calls, results, strict=True))


async def test_calls_succeed_through_connections_that_open_slowly(link):
    link.opening_s = 3
    results = await call_all(link, LIMIT_S)
    assert not [each for each in results.values() if isinstance(each, Exception)] and results["probe"].passed
    assert len(link.connections) == len(results)


@pytest.mark.parametrize("opening_s", [3600, 0], ids=["never opens", "falls silent"])
async def test_calls_end_at_their_timeouts(link, peer, opening_s):
    link.opening_s, peer.before_response = opening_s, link.silence
    results = await call_all(link, 0.5)
    assert results.pop("probe").message.startswith("timeout: ")
    for name, error in results.items():
        assert isinstance(error, TIMEOUTS[name]) and "deadline exceeded" in str(error), name


async def test_the_pause_between_attempts_to_connect_stays_short(link):
    link.refusals, channel = 15, Channel(link.address)
    assert await channel.call("/s/m", b"", LIMIT_S, wait=True) == SERVING
    await channel.close()


async def test_a_new_channel_does_not_inherit_a_silent_connection(link):
    channels = [Channel(link.address), Channel(link.address)]
    for channel in channels:
        assert await channel.call("/s/m", b"", LIMIT_S) == SERVING
        link.silence()
    await asyncio.gather(*(each.close() for each in channels))


async def test_the_authority_of_a_socket_is_a_host_name(link):
    await SocketEndpoint(link.path).call("/s/m", Empty(), Empty, LIMIT_S)
    assert b":authority\x09localhost" in link.sent
