"""The kubelet's listeners, and the limits of image transfers."""

import asyncio
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import ANY, AsyncMock, MagicMock, Mock, call

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.kit.http_messages import Failure
from kajitori.kubelet.images.loaded import CtrFailed
from kajitori.kubelet.server import loaded_images, server
from kajitori.kubelet.server.loaded_images import LoadedImages
from kajitori.kubelet.server.server import NodeServer
from tests.support.doubles import stub


@pytest.mark.parametrize(
    ("method", "error", "raised", "status", "reason"),
    [
        ("PUT", None, Failure, 405, "Not Allowed"),
        ("GET", CtrFailed("broken"), Failure, 500, "broken"),
        ("GET", TimeoutError(), ConnectionError, None, "of app"),
    ],
)
async def test_a_failed_transfer_frees_its_place(monkeypatch, method, error, raised, status, reason):
    stub(monkeypatch, loaded_images, "find_loaded", effect=error)
    images = LoadedImages(Path("socket"), VirtualClock())
    for _ in range(3):
        with pytest.raises(raised) as caught:
            await images.respond(SimpleNamespace(method=method, query={"name": ["app"]}), None)
        assert getattr(caught.value, "status", None) == status
        assert reason in (caught.value.message if status else str(caught.value))


async def test_a_third_transfer_at_once_is_rejected(monkeypatch):
    monkeypatch.setattr(loaded_images, "find_loaded", lambda *_: asyncio.sleep(0))
    images = LoadedImages(Path("socket"), VirtualClock())
    for _ in range(2):
        requests = (images.respond(SimpleNamespace(method="GET", query={}), None) for _ in range(3))
        assert [each.status for each in await asyncio.gather(*requests, return_exceptions=True)] == [404, 404, 503]


@pytest.mark.parametrize(("port", "health"), [(0, None), (10248, MagicMock()), (10248, OSError("taken"))])
async def test_the_api_is_served_with_tls_whatever_happens_to_the_health_port(monkeypatch, port, health):
    config = (node := Mock(sync_problem=lambda: "")).config
    config.healthz_port, config.version = port, "v1.36.0"
    context = stub(monkeypatch, server, "server_context", "context")
    stub(monkeypatch, server, "Measurements")
    start = stub(monkeypatch, asyncio, "start_server", effect=[api := AsyncMock(), health])
    await NodeServer(node, VirtualClock()).run()
    api.serve_forever.assert_awaited_once()
    context.assert_called_once_with(config.serving_certificate, config.serving_key, config.client_ca)
    secure, *plain = start.call_args_list
    assert secure == call(
        ANY, config.listen_address, config.port, ssl="context", ssl_handshake_timeout=10, ssl_shutdown_timeout=4 * 3600
    )
    assert callable(secure.args[0]) and plain == [call(ANY, config.healthz_address, port)] * bool(port)
    for path, status in ((b"/healthz/", b"200"), (b"/pods", b"404")) if port else ():
        reader, writer = asyncio.StreamReader(), Mock(drain=AsyncMock())
        reader.feed_data(b"GET %s HTTP/1.1\r\nHost: a\r\n\r\n" % path)
        await plain[0].args[0](reader, writer)
        assert writer.write.mock_calls[0].args[0].split()[1] == status and writer.close.called
