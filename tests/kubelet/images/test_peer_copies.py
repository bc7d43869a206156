"""A copy from another node counts only if `ctr` has imported all of it."""

import http.client
import socket
from contextlib import nullcontext
from unittest.mock import ANY, Mock, call

import pytest

from kajitori.api.objects.machines import MACHINE_IP
from kajitori.kubelet.images import peer_images
from kajitori.kubelet.images.peer_images import PeerImages
from tests.support.doubles import SkippingClock, stub

PEER = {
    "metadata": {"name": "b", "annotations": {MACHINE_IP: "192.0.2.2"}},
    "status": {
        "conditions": [{"type": "Ready", "status": "True"}],
        "addresses": [{"type": "InternalIP", "address": "192.0.2.2"}],
    },
}


@pytest.mark.parametrize(
    ("status", "code", "is_copied", "is_avoided"),
    [(200, 0, True, False), (404, 0, False, False), (200, 1, False, True)],
)
async def test_only_a_node_whose_copy_failed_is_avoided(monkeypatch, tmp_path, status, code, is_copied, is_avoided):
    connect, clock = Mock(), SkippingClock()
    connect.return_value.getresponse.return_value.status = status
    monkeypatch.setattr(http.client, "HTTPSConnection", connect)
    stub(monkeypatch, peer_images, "tls_context", "the node's identity")
    stub(monkeypatch, peer_images, "syncing_file_system", nullcontext())
    stub(monkeypatch, peer_images, "pass_on", effect=lambda _, image, to: to.write(image.encode()))
    ctr = stub(monkeypatch, peer_images, "ctr_command", ["sh", "-c", f"cat >{tmp_path}/got; exit {code}"])
    images = PeerImages("a", lambda: [PEER], Mock(), Mock(), clock)
    assert await images.copy("app:1", True) is is_copied
    connect.assert_called_once_with("192.0.2.2", 10250, timeout=ANY, context="the node's identity")
    assert connect.return_value.mock_calls == [
        call.connect(),
        call.request("GET", "/loadedImages?name=app%3A1"),
        call.getresponse(),
        call.close(),
    ]
    if is_copied:
        assert ((tmp_path / "got").read_text(), ctr.call_args.args[1]) == ("app:1", ("images", "import", ANY, "-"))
    for wait_s, requests in [(599, 2), (1, 3)]:
        await clock.sleep(wait_s)
        await images.copy("app:1", True)
        assert connect.call_count == requests - is_avoided


async def test_a_copy_that_takes_too_long_is_cut_off_even_after_it_has_closed():
    near, far = socket.socketpair()
    with near, far:
        peer_images._cut(near)
        assert near.recv(1, socket.MSG_DONTWAIT) == b""
    peer_images._cut(near)
