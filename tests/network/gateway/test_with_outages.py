"""The Gateway controller, while the API server is away and the machine's addresses change."""

from types import SimpleNamespace
from unittest.mock import ANY, AsyncMock, Mock, call

from kajitori.api.errors import Conflict
from kajitori.api.gateway import kinds
from kajitori.api.kinds.core import CONFIG_MAP
from kajitori.client.interface import Disconnected
from kajitori.kit.clock import VirtualClock
from kajitori.network.gateway import controller
from kajitori.network.gateway.controller import GatewayConfig, Gateways
from tests.support.doubles import running, stub
from tests.support.network.gateways import POOL, gateway, listener, world


async def test_the_class_is_retried_and_addresses_are_restored_after_a_kernel_event(monkeypatch):
    monkeypatch.setattr(controller, "_RETRY", SimpleNamespace(delay_s=float))
    link = stub(monkeypatch, controller, "Link", Mock(keep=AsyncMock())).return_value
    stub(
        monkeypatch, controller, "PeerAddresses", Mock(own=AsyncMock(return_value=()), find=AsyncMock(return_value=()))
    )
    seen = world(gateway(listener("a", "HTTP", 80), listener("b", "UDP", 53)))
    objects = {kinds.GATEWAY: seen.gateways, kinds.GATEWAY_CLASS: seen.classes}
    cache = Mock(informer=lambda kind, **_: Mock(synced=AsyncMock(), list=lambda: objects.get(kind, []), get={}.get))
    client = Mock(
        create=AsyncMock(side_effect=[Disconnected("away")] * 2 + [None]),
        update=AsyncMock(side_effect=Conflict("newer")),
    )
    gateways = Gateways(GatewayConfig((POOL,), "bridge"), client, cache, clock := VirtualClock(), kernel := Mock())
    assert list(gateways.ports()) == [] and not await gateways.find_rejected(None)
    async with running(gateways.run()):
        for count in (1, 2, 2, 3):
            await clock.advance(0.9)
            assert client.create.call_count == count
        await gateways.settled(["gateway-a"], Mock())
        await clock.advance(60)
        assert client.update.call_count == 2, "after a conflict, the watch brings the next attempt"
        kernel.subscribe.call_args.args[0]()
        await clock.advance(1)
    assert link.method_calls == [call.keep({"10.89.0.254"}), call.look_again(), call.keep({"10.89.0.254"})]
    owner = seen.gateways[0] | {"apiVersion": "gateway.networking.k8s.io/v1", "kind": "Gateway"}
    assert list(gateways.ports()) == [(owner, "TCP", "10.89.0.254", 80), (owner, "UDP", "10.89.0.254", 53)]
    assert kernel.subscribe.return_value.called


async def test_the_config_map_with_the_clients_ca_is_watched():
    validation = {"caCertificateRefs": [{"group": "", "kind": "ConfigMap", "name": "ca"}]}
    seen = world(gateway(listener("a", "HTTPS", 443), tls={"frontend": {"default": {"validation": validation}}}))
    objects, cache = {kinds.GATEWAY: seen.gateways, kinds.GATEWAY_CLASS: seen.classes}, Mock()
    cache.informer.side_effect = lambda kind, **_: Mock(
        synced=AsyncMock(), list=lambda: objects.get(kind, []), get={}.get
    )
    await Gateways(GatewayConfig((), ""), Mock(), cache, VirtualClock()).settled(["gateway-a"], Mock())
    cache.informer.assert_any_call(CONFIG_MAP, namespace="shop", field_selector="metadata.name=ca", owner=ANY)
