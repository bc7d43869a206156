"""Plugin registration over real sockets."""

import asyncio
import contextlib
import os
import socket
from itertools import pairwise
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import grpc.aio
import pytest

from kajitori.kit.clock import SystemClock, VirtualClock
from kajitori.kit.system.sockets import short_path
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.plugins import watcher as watching
from kajitori.kubelet.plugins.api import registration_pb2 as pb
from kajitori.kubelet.plugins.interface import CallFailed, PluginRejected
from kajitori.kubelet.plugins.root import make_directories
from kajitori.kubelet.plugins.sockets import SocketEndpoint
from kajitori.kubelet.plugins.watcher import PluginWatcher
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig
from tests.support.doubles import running


class Handler:
    def __init__(self):
        self.calls = asyncio.Queue()

    async def register(self, plugin):
        if plugin.name == "hangs":
            await asyncio.Event().wait()
        if plugin.name == "unwanted":
            raise PluginRejected("no version in common")
        self.calls.put_nowait(("register", plugin))

    async def deregister(self, plugin):
        self.calls.put_nowait(("deregister", plugin))

    async def next(self):
        return await asyncio.wait_for(self.calls.get(), 30)


@contextlib.asynccontextmanager
async def registrar(path, **info):
    """Yields the queue of statuses that the kubelet sends."""
    statuses = asyncio.Queue()

    async def get_info(_request, _context):
        return pb.PluginInfo(**{"type": "Test", "name": "a", **info}).SerializeToString()

    async def notify(request, _context):
        statuses.put_nowait(pb.RegistrationStatus.FromString(request))
        return b""

    methods = {"GetInfo": get_info, "NotifyRegistrationStatus": notify}
    handlers = {name: grpc.unary_unary_rpc_method_handler(method) for name, method in methods.items()}
    service = grpc.method_handlers_generic_handler("pluginregistration.Registration", handlers)
    server = grpc.aio.server(handlers=[service])
    with short_path(path) as address:
        server.add_insecure_port(f"unix:{address}")
        await server.start()
        try:
            yield statuses
        finally:
            await server.stop(5)


@contextlib.asynccontextmanager
async def watched(tmp_path):
    root = tmp_path / ("long" * 30)
    make_directories(root)
    containerd = ContainerdConfig(root=root, state=root, cni_conf_dir=root)
    watcher = PluginWatcher(
        KubeletConfig(node_name="n", node_ips=("192.0.2.1",), root_dir=root, containerd=containerd), SystemClock()
    )
    handler = watcher.handlers["Test"] = Handler()
    task = asyncio.create_task(watcher.run())
    yield root / "plugins_registry", handler
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


async def test_a_plugin_is_registered_while_its_socket_exists(tmp_path):
    async with watched(tmp_path) as (registry, handler):
        (registry / "nested").mkdir()
        for _ in range(2):
            async with registrar(
                registry / "nested/a.sock", endpoint="/var/lib/kubelet/plugins/a/csi.sock"
            ) as statuses:
                what, plugin = await handler.next()
                assert (what, plugin.endpoint.path) == ("register", registry.parent / "plugins/a/csi.sock")
                assert (await statuses.get()).plugin_registered
            assert await handler.next() == ("deregister", plugin)


@pytest.mark.parametrize(
    ("info", "reason"),
    [({"name": "unwanted"}, "no version in common"), ({"type": "Other"}, "no handler registered for plugin type")],
)
async def test_rejected_plugin_gets_the_reason(tmp_path, info, reason):
    async with watched(tmp_path) as (registry, _):
        async with registrar(registry / "a.sock", **info) as statuses:
            status = await asyncio.wait_for(statuses.get(), 30)
        assert not status.plugin_registered
        assert reason in status.error


async def test_a_plugin_that_hangs_delays_no_other(tmp_path):
    async with (
        watched(tmp_path) as (registry, handler),
        registrar(registry / "a.sock", name="hangs"),
        registrar(registry / "b.sock", name="b"),
    ):
        assert (await handler.next())[1].name == "b"


async def test_a_missing_socket_is_unavailable():
    with pytest.raises(CallFailed, match="code = Unavailable desc = cannot connect to /missing/a"):
        await SocketEndpoint(Path("/missing/a.sock")).call("/a/b", pb.InfoRequest(), pb.PluginInfo, 1)


def bind(path):
    path.unlink(missing_ok=True)
    with socket.socket(socket.AF_UNIX) as listener, short_path(path) as address:
        listener.bind(address)


@pytest.fixture
async def polled(tmp_path, monkeypatch):
    """A watcher without inotify. `fails` gets the name of each method that is called, and may raise an error."""
    monkeypatch.setattr(watching, "DirectoryWatch", Mock(side_effect=OSError("too many watches")))
    make_directories(tmp_path)
    world = Mock(clock=VirtualClock(), directory=tmp_path / "plugins_registry", handler=AsyncMock())

    async def call(method, *_):
        world.fails(method.rpartition("/")[2])
        return pb.PluginInfo(type="Test", name="a")

    watcher = PluginWatcher(Mock(root_dir=tmp_path), world.clock, lambda _: Mock(call=call))
    watcher.handlers["Test"] = world.handler
    async with running(watcher.run()):
        await world.clock.settle()
        yield world


async def test_without_inotify_sockets_are_found_by_polling_except_hidden_ones(polled):
    for name in ("a", "b", "c", "d"):
        bind(polled.directory / name)
        bind(polled.directory / f".{name}")
        await polled.clock.advance(watching.RESCAN_S)
        assert polled.handler.register.call_args.args[0].socket.name == name
    assert (polled.handler.register.call_count, polled.handler.deregister.call_count) == (4, 0)


async def test_a_failing_plugin_is_retried_with_a_growing_pause_until_its_socket_is_new(polled):
    times_s = []

    def fail(_):
        times_s.append(polled.clock.monotonic())
        raise CallFailed("Unavailable", "starting")

    polled.fails.side_effect = fail
    for stamp in (1, 2):
        bind(polled.directory / "a")
        os.utime(polled.directory / "a", (stamp, stamp))
        await polled.clock.advance(watching.RESCAN_S - 0.01 * stamp)
        times_s.clear()
        await polled.clock.advance(0.5)
        assert [later - earlier for earlier, later in pairwise(times_s)] == pytest.approx([0.05, 0.1, 0.2], abs=1e-3)
        await polled.clock.advance(watching.RESCAN_S - 0.5 + 0.01 * stamp)


@pytest.mark.parametrize("rejection", [None, PluginRejected("too old")])
async def test_a_plugin_that_cannot_be_notified_does_not_stay_registered(polled, rejection, caplog):
    polled.fails.side_effect = [None, CallFailed("Unavailable", "gone")]
    polled.handler.register.side_effect = rejection
    bind(polled.directory / "a")
    await polled.clock.advance(watching.RESCAN_S)
    assert polled.handler.deregister.call_args_list == ([] if rejection else [polled.handler.register.call_args])
    assert ("too old" in caplog.text) == bool(rejection)
