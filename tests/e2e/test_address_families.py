"""Clusters with both address families, and with IPv6 alone: a server on one node and its client on the other."""

import json
import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from ipaddress import ip_address
from itertools import product
from typing import Any

import pytest

from tests.support.cluster.one_node import IMAGE, busybox_archive
from tests.support.cluster.own_namespace import obj
from tools.harness.cluster import TIMEOUT, eventually
from tools.harness.machines import Machine, laboratory

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.machines,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
    pytest.mark.needs("nft"),
]

FAMILIES = {"10.244.0.0/16,fd00:10:244::/56": [4, 6], "fd00:10:244::/56": [6]}
"""The families of a cluster, by the pod ranges with which it is made."""
SERVE = "mkdir /tmp/w && echo hello > /tmp/w/index.html && exec httpd -f -p 8080 -h /tmp/w"


@pytest.fixture(scope="module", params=FAMILIES)
def first(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Machine, str]]:
    """The first machine. With both families there is a second one, whose node is `a2`."""
    archive, joins = str(busybox_archive()), len(FAMILIES[request.param]) > 1
    with laboratory(tmp_path_factory.mktemp("machines") / f"families-{os.getpid()}", a=1 + joins) as machines:
        machine = machines["a1"]
        machine.kajitori("up", "--nodes", "2", "--pod-cidr", request.param, "--detach", "--wait")
        machine.kajitori("image", "load", archive)
        if joins:
            machines["a2"].run("ip", "address", "add", "fd00:a::12/64", "dev", "eth0", "nodad")
            machines["a2"].run(*machine.run("kajitori", "token", "create").stdout.split(), "--detach", "--wait")
            machines["a2"].kajitori("image", "load", archive)
        probe = {"tcpSocket": {"port": 8080}, "periodSeconds": 1}
        server = {"name": "main", "image": IMAGE, "command": ["sh", "-c", SERVE], "readinessProbe": probe}
        client = {"name": "main", "image": IMAGE, "command": ["sleep", "infinity"]}
        ports = {"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8080}]}
        pods = [
            obj("Pod", name, labels={"app": name}, spec={"nodeName": node, "containers": [container]})
            for name, node, container in (
                ("web", "node-1", server),
                ("neighbour", "node-1", client),
                ("client", "node-2", client),
                *([("far", "a2", client)] if joins else []),
            )
        ]
        items = [*pods, obj("Service", "web", spec={"ipFamilyPolicy": "PreferDualStack", **ports})]
        machine.kubectl("apply", "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        machine.kubectl("wait", "--for=condition=Ready", "pod", "--all", TIMEOUT)
        yield machine, request.param


def versions(addresses: list[str]) -> list[int]:
    return [ip_address(address).version for address in addresses]


def found(machine: Machine, *what: str) -> Any:
    return json.loads(machine.kubectl("get", *what, "-o", "json"))


ASK = """\
mkfifo /tmp/request-$$
exec 3<>/tmp/request-$$
printf 'GET / HTTP/1.0\\r\\n\\r\\n' >&3
exec nc -w 5 "$0" "$1" <&3
"""
"""The pipe stays open, and so does the connection until the response has come: `nc` closes its side at the end of its
input, and a proxy takes a client that does so for gone."""


def page(machine: Machine, address: str, port: int = 80, pod: str = "client") -> str:
    return machine.kubectl("exec", pod, "--", "sh", "-c", ASK, address, str(port), check=False)


def test_nodes_and_pods_have_an_address_of_each_family(first: tuple[Machine, str]) -> None:
    machine, ranges = first
    for node in found(machine, "nodes")["items"]:
        internal = [a["address"] for a in node["status"]["addresses"] if a["type"] == "InternalIP"]
        assert versions(internal) == FAMILIES[ranges]
    status = found(machine, "pod", "web")["status"]
    for field in ("podIPs", "hostIPs"):
        assert versions([entry["ip"] for entry in status[field]]) == FAMILIES[ranges]


def test_service_and_pod_are_reachable_at_each_address(first: tuple[Machine, str]) -> None:
    machine, ranges = first
    addresses = found(machine, "service", "web")["spec"]["clusterIPs"]
    assert versions(addresses) == FAMILIES[ranges]
    ways = [(address, 80) for address in addresses]
    ways += [(entry["ip"], 8080) for entry in found(machine, "pod", "web")["status"]["podIPs"]]
    clients = [name for pod in found(machine, "pods")["items"] if (name := pod["metadata"]["name"]) != "web"]
    assert len(clients) == 1 + len(FAMILIES[ranges])
    for client, way in product(clients, ways):
        responds = partial(page, machine, *way, pod=client)
        eventually(lambda responds=responds: "hello" in responds(), f"an answer from {way} for {client}", 20)


def test_an_ingress_responds_in_each_family(first: tuple[Machine, str]) -> None:
    machine, ranges = first
    backend = {"service": {"name": "web", "port": {"number": 80}}}
    rule = {"http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}
    machine.kubectl(
        "apply", "-f", "-", stdin=json.dumps(obj("Ingress", "web", "networking.k8s.io/v1", spec={"rules": [rule]}))
    )
    addresses = [entry["ip"] for entry in found(machine, "pod", "web")["status"]["hostIPs"]]
    assert versions(addresses) == FAMILIES[ranges]
    for address in addresses:
        eventually(lambda address=address: "hello" in page(machine, address), f"an answer from {address}", 20)


def test_network_policy_cannot_be_bypassed_through_any_address(first: tuple[Machine, str]) -> None:
    machine, _ = first
    shown = machine.kubectl("exec", "web", "--", "ip", "-6", "address", "show", "dev", "eth0", "scope", "link")
    own = shown.split("inet6 ")[1].partition("/")[0]
    addresses = [f"{own}%eth0", *(entry["ip"] for entry in found(machine, "pod", "web")["status"]["podIPs"])]

    def reached() -> list[str]:
        """An address without a response takes five seconds, so all are asked at the same time."""
        with ThreadPoolExecutor() as pool:
            pages = pool.map(lambda address: page(machine, address, 8080, "neighbour"), addresses)
            return [address for address, text in zip(addresses, pages, strict=True) if "hello" in text]

    eventually(lambda: reached() == addresses, "an answer from each address", 20)
    spec = {"podSelector": {"matchLabels": {"app": "web"}}, "policyTypes": ["Ingress"]}
    policy = obj("NetworkPolicy", "closed", "networking.k8s.io/v1", spec=spec)
    machine.kubectl("apply", "-f", "-", stdin=json.dumps(policy))
    eventually(lambda: not reached(), "no answer from any address", 20)


def test_nothing_of_the_network_is_left(first: tuple[Machine, str]) -> None:
    machine, _ = first
    machine.kajitori("down", "--purge")
    for command in (("ip", "-6", "route"), ("ip", "link"), ("nft", "list", "tables")):
        left = machine.run(*command).stdout
        assert "fd00:10:" not in left and "kajitori" not in left, left
