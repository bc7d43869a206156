"""A webhook may redirect within its server, but may not make the API server call another."""

import base64
import random

import pytest

from kajitori.apiserver.admission.webhook_calls import CallFailed
from kajitori.apiserver.external.remote import RemoteError, ReviewCaller
from kajitori.apiserver.streams.service_endpoints import ServiceEndpoints
from kajitori.apiserver.streams.webhook_caller import WebhookCaller
from kajitori.client.kubeconfig import ClusterAccess, write_kubeconfig
from kajitori.kit.clock import VirtualClock
from tools.harness.awkward_peers import Peer, Redirect
from tools.harness.certificate_forms import ca, signed_by
from tools.harness.fakes.objects import FakeObjects

SETUP = signed_by(ca())


async def call_admission_webhook(url, _):
    objects = FakeObjects()
    caller = WebhookCaller(objects, ServiceEndpoints(objects, random.Random(1)), VirtualClock())
    try:
        await caller.call({"url": url, "caBundle": base64.b64encode(SETUP.bundle).decode()}, b"{}", 5)
    finally:
        caller.close()


async def call_authorizer(url, folder):
    write_kubeconfig(folder / "config", ClusterAccess(server=url, certificate_authority=SETUP.bundle, token="secret"))
    caller = ReviewCaller(folder / "config", VirtualClock())
    try:
        await caller.post({})
    finally:
        await caller.close()


@pytest.mark.parametrize("call", [call_admission_webhook, call_authorizer])
async def test_a_redirect_is_followed_only_within_the_server_and_not_without_end(call, tmp_path):
    def respond(request):
        targets = {"/slash": f"{peer.url}/slash/", "/away": other.url, "/loop": "loop", "/file": "file:///hook"}
        moved = targets.get(request.path.split("?")[0])
        return Redirect(moved, 307) if moved else {}

    with Peer(respond, SETUP) as peer, Peer(respond, SETUP) as other:
        await call(f"{peer.url}/slash", tmp_path)
        assert (peer.requests[-1].path, peer.requests[-1].body.strip()) == ("/slash/", b"{}")
        for path in ("/away", "/loop", "/file"):
            with pytest.raises((CallFailed, RemoteError), match="307"):
                await call(peer.url + path, tmp_path)
        assert other.requests == []
