"""The machines that serve Ingresses, by their Nodes."""

from typing import Any

from kajitori.api.objects.machines import MACHINE_IP, SERVES_INGRESS
from kajitori.network.envoy.control.peers import places_of


def node(name: str, address: str, *, serves: bool = True, ready: str = "True") -> dict[str, Any]:
    annotations = {MACHINE_IP: address} | ({SERVES_INGRESS: "true"} if serves else {})
    conditions = [{"type": "Ready", "status": ready}]
    return {"metadata": {"name": name, "annotations": annotations}, "status": {"conditions": conditions}}


def test_every_other_machine_that_is_ready_and_serves_ingresses_counts_once() -> None:
    nodes = [
        node("node-1", "192.0.2.1"),
        node("far", "198.51.100.9"),
        node("near", "192.0.2.20"),
        node("twin", "192.0.2.20"),
        node("next", "192.0.2.3"),
        node("plain", "192.0.2.4", serves=False),
        node("lost", "192.0.2.5", ready="Unknown"),
        node("odd", "; reboot"),
        node("both", "2001:db8::6,192.0.2.6"),
    ]
    assert places_of(nodes, "node-1") == ("192.0.2.3", "192.0.2.6", "192.0.2.20", "198.51.100.9", "2001:db8::6")
