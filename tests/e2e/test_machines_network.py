"""Pods, Services and names across three machines: a1 and a2 on one link, b1 behind a router."""

import os
import subprocess
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest

from kajitori.network.podnet.pod_routes import PROTOCOL
from tests.support.cluster.one_node import IMAGE
from tests.support.cluster.own_namespace import obj
from tests.support.cluster.three_machines import LARGE_BYTES, NODES, Web
from tests.support.network.ingress_nodes import SYSTEM
from tools.harness.cluster import TIMEOUT, eventually

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.machines,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
    pytest.mark.needs("nft"),
]


def curl(command: Callable[..., tuple[str, ...]], target: str, *options: str, limit_s: int = 30) -> str:
    asking = command("curl", "-s", *options, "-m", str(limit_s), f"http://{target}/cgi-bin/who")
    return subprocess.run(asking, capture_output=True, text=True, check=False).stdout.strip()


def test_pods_reach_each_other_with_their_own_addresses(web: Web) -> None:
    for here, own in web.pods.items():
        targets = {f"{address}:8080": name for name, address in web.pods.items()}
        assert web.ask(here, *targets) == {target: {f"{name} {own}"} for target, name in targets.items()}


def test_large_streams_and_packets_pass_both_ways(web: Web) -> None:
    for here, there in (("on-a1", "on-b1"), ("on-b1", "on-a1"), ("on-a1", "on-a2"), ("on-a2", "on-a1")):
        address = web.pods[there]
        download = f"printf 'GET /large HTTP/1.0\\r\\n\\r\\n' | nc {address} 8080 | wc -c"
        got, *heard = web.run_in(
            here, f"{download}; for s in 1372 1472 8000; do ping -c 2 -s $s {address}; done"
        ).splitlines()
        assert int(got) > LARGE_BYTES, (here, there)
        for size in (1372, 1472, 8000):
            assert any(line.startswith(f"{size + 8} bytes from") for line in heard), (here, there, heard)


def test_services_policies_and_dns_work_on_every_machine(web: Web) -> None:
    everyone = web.service("web", {"app": "web"})
    near = web.service("near", {"app": "web"}, internalTrafficPolicy="Local")
    far = web.service("far", {"on": "b1"})
    for pod, address in web.pods.items():
        eventually(lambda pod=pod: web.ask(pod, f"{far}:80")[f"{far}:80"], f"the Service for {pod}", 20)
        responses = web.ask(pod, f"{everyone}:80", f"{near}:80", f"{far}:80", times=20)
        assert {response.split()[0] for response in responses[f"{everyone}:80"]} == set(web.pods), "every endpoint"
        assert {response.split()[0] for response in responses[f"{near}:80"]} == {pod}, "only the node's own endpoint"
        if pod != "on-b1":
            assert responses[f"{far}:80"] == {f"on-b1 {address}"}, "the pod's address is kept"
        assert far in web.run_in(pod, "nslookup far.default.svc.cluster.local"), f"names on {pod}"


def test_node_ports_respond_on_every_machine(web: Web) -> None:
    web.service("open", {"on": "b1"}, type="NodePort", port={"nodePort": 30080})
    web.service("local", {"on": "a2"}, type="NodePort", port={"nodePort": 30081}, externalTrafficPolicy="Local")
    machines, router = web.machines, f"/proc/{web.machines.router}/ns/net"

    def outside(*command: str) -> tuple[str, ...]:
        return ("nsenter", f"--net={router}", *command)

    a1, a2, b1 = (machines[name].address for name in NODES)
    for target in (f"{a2}:30081", *(f"{ip}:30080" for ip in (a1, a2, b1))):
        eventually(lambda target=target: curl(outside, target), f"the node port {target}", 20)
    for client in (outside, *(machine.command for machine in machines.machines.values())):
        assert [curl(client, f"{ip}:30080").split()[:1] for ip in (a1, a2, b1)] == [["on-b1"]] * 3
    assert curl(outside, f"{a2}:30081") == "on-a2 192.168.10.1", "the policy Local keeps the client's address"
    assert curl(outside, f"{a1}:30081", limit_s=2) == "", "a machine without an endpoint does not answer"
    responses = web.ask("on-b1", f"{a1}:30080", f"{a2}:30080", f"{b1}:30080", f"{a2}:30081")
    assert responses.pop(f"{a2}:30081") == {f"on-a2 {b1}"}, "a pod of another node comes as its machine"
    assert all(len(found) == 1 for found in responses.values())


def test_a_gateway_responds_on_every_machine(web: Web) -> None:
    web.service("gated", {"on": "b1"})
    listeners = [{"name": "http", "protocol": "HTTP", "port": 80}]
    api = {"apiVersion": "gateway.networking.k8s.io/v1"}
    gateway = obj("Gateway", "gate", spec={"gatewayClassName": "kajitori", "listeners": listeners})
    rules = [{"backendRefs": [{"name": "gated", "port": 80}]}]
    route = obj("HTTPRoute", "gated", spec={"parentRefs": [{"name": "gate"}], "rules": rules})
    web.apply(gateway | api, route | api)
    for name in NODES:
        machine = web.machines[name]
        found = lambda machine=machine: curl(machine.command, machine.address).startswith("on-b1")  # noqa: E731
        eventually(found, f"the Gateway on {name}", 20)
    addresses = {web.machines[name].address for name in NODES}
    listing = ("get", "gateway", "gate", "-o", "jsonpath={.status.addresses[*].value}")
    eventually(lambda: addresses <= set(web.first.kubectl(*listing).split()), "all addresses in the status", 20)


def test_a_policy_for_kube_system_admits_the_ingress_of_every_machine_and_nothing_else(web: Web) -> None:
    cluster_ip = web.service("shop", {"on": "a2"}, type="NodePort", port={"nodePort": 30082})
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": "shop", "port": {"number": 80}}}}
    api, direct = "networking.k8s.io/v1", f"{web.pods['on-a2']}:8080"
    web.apply(obj("Ingress", "shop", api, spec={"rules": [{"host": "shop.test", "http": {"paths": [path]}}]}))
    bridges = {name: web.pods[f"on-{name}"].rpartition(".")[0] + ".1" for name in NODES}
    others = [
        client
        for own, other in ((web.machines["a1"], web.machines["b1"]), (web.machines["b1"], web.machines["a1"]))
        for client in (
            (own.command, direct),
            (own.command, direct, "--interface", bridges[own.name]),
            (own.command, cluster_ip, "--interface", bridges[own.name]),
            (own.command, f"{other.address}:30082"),
        )
    ]

    def responses() -> list[str]:
        with ThreadPoolExecutor(len(others)) as pool:
            return list(pool.map(lambda client: curl(*client, limit_s=2), others))

    def admit(peer: dict) -> None:
        web.apply(obj("NetworkPolicy", "shop", api, spec={"podSelector": {}, "ingress": [{"from": [peer]}]}))

    def through_ingress(name: str, limit_s: int = 30) -> str:
        return curl(web.machines[name].command, "127.0.0.1", "-H", "Host: shop.test", limit_s=limit_s)

    eventually(lambda: all(responses()), "all clients served without a policy")
    eventually(lambda: all("on-a2" in through_ingress(name) for name in bridges), "the route on every machine")
    try:
        admit(SYSTEM)
        eventually(lambda: not any(responses()), "all other clients blocked")
        for name, bridge in bridges.items():
            assert through_ingress(name) == f"on-a2 {bridge}"
        admit({"podSelector": {}})
        assert "NetworkPolicy shop blocks" in web.first.kajitori("why", "ingress/shop", check=False)
        eventually(lambda: "on-a2" not in through_ingress("a1", limit_s=2), "the Ingress blocked")
    finally:
        web.first.kubectl("delete", "networkpolicy/shop", "ingress/shop")


def test_a_dns_server_on_port_53_of_a_machine_leaves_cluster_dns_alone(web: Web) -> None:
    cluster_ip = web.service("pi-hole", {"on": "none"}, type="LoadBalancer", port={"port": 53, "protocol": "UDP"})
    machine = web.machines["b1"]
    eventually(lambda: f"{machine.address} . udp . 53 " in machine.run("nft", "list", "ruleset").stdout, "the rule")
    server = {"name": "main", "image": IMAGE, "command": ["httpd", "-f", "-p", "53"]}
    spec = {"nodeName": "b1", "hostNetwork": True, "terminationGracePeriodSeconds": 0, "containers": [server]}
    web.apply(obj("Pod", "pi-hole", spec=spec))
    eventually(lambda: "404" in curl(machine.command, f"{machine.address}:53"), "the pod on port 53")
    assert cluster_ip in web.run_in("on-b1", "nslookup pi-hole.default.svc.cluster.local")
    web.first.kubectl("delete", "service/pi-hole", "pod/pi-hole", TIMEOUT)


def test_pod_connectivity_is_restored_after_routes_are_removed(web: Web) -> None:
    targets = [f"{address}:8080" for address in web.pods.values()]
    for command in (
        ("ip", "link", "delete", "kajitori-vxlan"),
        ("ip", "route", "flush", "proto", str(PROTOCOL)),
        ("nft", "flush", "ruleset"),
    ):
        web.machines["b1"].run(*command)
        eventually(
            lambda: all(web.ask("on-b1", *targets, limit_s=2).values()), f"the way after `{' '.join(command)}`", 30
        )


def test_every_machine_trusts_the_proxies_in_the_config_map(web: Web) -> None:
    web.service("staff", {"on": "a2"})
    allowlist = "nginx.ingress.kubernetes.io/allowlist-source-range=203.0.113.7/32"
    web.first.kubectl("create", "ingress", "staff", "--rule=staff.test/*=staff:80", f"--annotation={allowlist}")

    def statuses() -> set[str]:
        headers = ("-H", "Host: staff.test", "-H", "X-Forwarded-For: 203.0.113.7")
        options = (*headers, "-o", os.devnull, "-w", "%{http_code}")
        return {curl(web.machines[name].command, "127.0.0.1", *options) for name in NODES}

    eventually(lambda: statuses() == {"403"}, "the header ignored on every machine")
    config_map = ("--namespace=kube-system", "configmap", "trusted-proxies")
    web.first.kubectl("create", *config_map, "--from-literal=forwarded-headers=127.0.0.1")
    eventually(lambda: statuses() == {"200"}, "the header trusted on every machine")
    web.first.kubectl("delete", *config_map)
    eventually(lambda: statuses() == {"403"}, "the trust withdrawn on every machine")
    web.first.kubectl("delete", "ingress/staff")
