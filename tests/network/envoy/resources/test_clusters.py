"""Requests for a Service reach the right pods or hosts, ExternalNames included."""

from typing import Any

import pytest

from kajitori.api.meta import Object, ObjectKey
from kajitori.network.envoy.resources.clusters import Backend, Upstream, assignment, find_upstream


def service(name: str, namespace: str = "other", **spec: Any) -> Object:
    return {"metadata": {"namespace": namespace, "name": name}, "spec": spec}


SERVICES = {
    ObjectKey(found["metadata"]["namespace"], found["metadata"]["name"]): found
    for found in (
        service("web", clusterIP="10.96.0.1", ports=[{"name": "http", "port": 80, "targetPort": 8080}]),
        service("pods", clusterIP="None", ports=[{"port": 80}]),
        service("again", type="ExternalName", externalName="web.other.svc.cluster.local."),
        service("circle", type="ExternalName", externalName="circle.other.svc.cluster.local"),
    )
}


def upstream(target: str, port: str = "80") -> Upstream | str:
    alias = service("alias", "shop", type="ExternalName", externalName=target)
    return find_upstream(Backend("shop", "alias", port), {**SERVICES, ObjectKey("shop", "alias"): alias}.get)


def addresses(found: Upstream) -> list[int]:
    ports = [{"name": "http", "port": 8080}]
    piece = {"addressType": "IPv4", "ports": ports, "endpoints": [{"addresses": ["10.244.0.2"]}]}
    (locality,) = assignment(found, [piece])["endpoints"]
    return [e["endpoint"]["address"]["socket_address"]["port_value"] for e in locality["lb_endpoints"]]


@pytest.mark.parametrize("target", ["web.other.svc.cluster.local", "again.other.svc.cluster.local"])
def test_external_name_inside_the_cluster_resolves_to_the_services_pods(target: str) -> None:
    found = upstream(target)
    assert isinstance(found, Upstream)
    assert (found.key, found.external) == (ObjectKey("other", "web"), "")
    assert addresses(found) == [8080]


def test_headless_service_pods_use_the_named_port() -> None:
    found = upstream("pods.other.svc.cluster.local", "5000")
    assert isinstance(found, Upstream)
    assert addresses(found) == [5000]


@pytest.mark.parametrize(
    ("target", "reason"),
    [
        ("gone.other.svc.cluster.local", "points to Service other/gone, which does not exist"),
        ("circle.other.svc.cluster.local", "a cycle of ExternalName Services"),
        ("localhost", "the node itself"),
        ("127.0.0.1", "the node itself"),
        ("169.254.169.254", "the node itself"),
    ],
)
def test_unresolvable_or_node_local_external_name_is_rejected(target: str, reason: str) -> None:
    found = upstream(target)
    assert isinstance(found, str)
    assert reason in found


def test_external_name_needs_no_port_in_its_service() -> None:
    found = upstream("example.org", "8443")
    assert isinstance(found, Upstream)
    assert (found.external, found.number) == ("example.org", 8443)
