"""Whatever users write into Services and slices, the kernel accepts the rules that are made from it."""

import json
import os
import random
import subprocess
import sys
from typing import Any

import pytest

from kajitori.network.family import IPV4, IPV6, IPFamily
from kajitori.network.kernel.tables.ruleset import Ruleset, difference, merge
from kajitori.network.proxy.endpoints import NodeView
from kajitori.network.proxy.rules import RuleConfig, compile_ranges, compile_rules, compile_service
from kajitori.network.proxy.table import TABLE, TableConfig, skeleton
from tests.support.network.ipv6_twins import mirrored_object

pytestmark = [pytest.mark.skipif(os.geteuid() != 0, reason="needs root"), pytest.mark.needs("nft")]

PORTS = [8080, 80, 0, 70000, -1, None, 2147483647]
RANGES = ["10.0.0.0/8", "10.1.0.0/16", "0.0.0.0/0", "192.0.2.1/32", " 192.0.2.0/24", "fd00::/8", "10.1.2.3/16"]


class RandomServices:
    """Services that the API accepts; several may claim the same external addresses and ports."""

    def __init__(self, seed: int) -> None:
        self.rng = random.Random(seed)

    def service(self, number: int) -> dict[str, Any]:
        rng = self.rng
        kind = rng.choice(["ClusterIP", "NodePort", "LoadBalancer", "ExternalName"])
        spec: dict[str, Any] = {"type": kind, "ports": [self._port(kind, index) for index in range(rng.randint(1, 4))]}
        if kind == "ExternalName":
            spec["externalName"] = "example.org"
        else:
            address = rng.choice([f"10.96.0.{number + 1}"] * 9 + ["None"])
            spec |= {"clusterIP": address, "clusterIPs": [address, "fd00::5"]}
        if rng.random() < 0.4:
            spec["externalIPs"] = rng.sample(["192.0.2.1", "192.0.2.2", "10.96.0.1", "fd00::1", "10.89.0.1"], 2)
        if rng.random() < 0.4:
            spec["sessionAffinity"] = "ClientIP"
            spec["sessionAffinityConfig"] = {"clientIP": {"timeoutSeconds": rng.choice([1, 86400])}}
        for policy in ("internalTrafficPolicy", "externalTrafficPolicy"):
            spec[policy] = rng.choice(["Cluster", "Local"])
        if kind == "LoadBalancer" and rng.random() < 0.5:
            spec["loadBalancerSourceRanges"] = rng.sample(RANGES, rng.randint(1, 4))
        addresses = [{"ip": rng.choice(["192.0.2.1", "192.0.2.9", "fd00::9"])}, {"hostname": "lb.test"}]
        name = rng.choice(["s", "s" * 50, "a.b"]) + str(number)
        return {
            "metadata": {"namespace": rng.choice(["a", "b" * 63]), "name": name},
            "spec": spec,
            "status": {"loadBalancer": {"ingress": rng.sample(addresses, rng.randint(0, 2))}},
        }

    def _port(self, kind: str, index: int) -> dict[str, Any]:
        port = {"name": f"p{index}", "port": 80 + index, "protocol": self.rng.choice(["TCP", "UDP", "SCTP"])}
        return port | ({"nodePort": self.rng.randint(30000, 30010)} if kind in ("NodePort", "LoadBalancer") else {})

    def slice_of(self, service: dict[str, Any]) -> dict[str, Any]:
        rng = self.rng
        labels = {"kubernetes.io/service-name": service["metadata"]["name"]}
        ports = [{"name": f"p{i}", "port": rng.choice(PORTS), "protocol": rng.choice(["TCP", "UDP"])} for i in range(4)]
        return {
            "metadata": {**service["metadata"], "labels": labels},
            "addressType": rng.choice(["IPv4"] * 5 + ["IPv6", "FQDN"]),
            "ports": ports,
            "endpoints": [self._endpoint() for _ in range(rng.randint(0, 4))],
        }

    def _endpoint(self) -> dict[str, Any]:
        rng = self.rng
        conditions = {name: rng.choice([True, False, None]) for name in ("ready", "serving", "terminating")}
        addresses = rng.sample(["10.244.0.2", "10.244.0.3", "192.0.2.7", "010.1.1.1", "host.test"], rng.randint(1, 2))
        hints = rng.choice([None, {"forZones": [{"name": "east"}]}])
        return {"addresses": addresses, "conditions": conditions, "nodeName": rng.choice(["one", None]), "hints": hints}


TABLES = {IPV4: TableConfig(), IPV6: TableConfig("2001:db8:1::/56", "2001:db8:2::/64", (), IPV6)}


@pytest.mark.parametrize("family", TABLES, ids=str)
@pytest.mark.parametrize("seed", range(6))
def test_kernel_accepts_the_rules_of_random_services(seed: int, family: IPFamily) -> None:
    world = RandomServices(seed)
    services = [world.service(number) for number in range(40)]
    slices = [world.slice_of(service) for service in services]
    if family is IPV6:
        services, slices = mirrored_object(services), mirrored_object(slices)
    config = RuleConfig(NodeView("one", "east"), TABLES[family], ranges=())
    text = compile_rules(services, slices, config)
    assert f" {family.nft} kajitori-proxy svc-" in text
    done = subprocess.run(["nft", "-c", "-f", "-"], input=text, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr[:500]


APPLY_ALL = """
import json, subprocess, sys
for text in json.load(sys.stdin):
    subprocess.run(["nft", "-f", "-"], input=text, text=True, check=True)
"""


@pytest.mark.sweep
@pytest.mark.parametrize("family", TABLES, ids=str)
def test_kernel_accepts_incremental_changes(family: IPFamily) -> None:
    """`nft` reads the declarations of the table's maps back from the kernel, and has to understand them."""
    world, config = RandomServices(7), RuleConfig(NodeView("one", "east"), TABLES[family], ranges=())
    known, changes = compile_ranges(config), [skeleton(TABLES[family])]
    for number in range(120):
        service = world.service(number)
        slices = [world.slice_of(service), world.slice_of(service)]
        if family is IPV6:
            service, slices = mirrored_object(service), mirrored_object(slices)
        rules = merge([known, compile_service(service, slices, config)])
        changes.append(difference(TABLE, known, rules, family))
        known = rules
    changes.append(difference(TABLE, known, Ruleset(), family))
    assert f"add chain {family.nft} {TABLE} any-" in "".join(changes)
    command = ["unshare", "--net", sys.executable, "-c", APPLY_ALL]
    done = subprocess.run(command, input=json.dumps(changes), capture_output=True, text=True)
    assert done.returncode == 0, done.stderr[:500]
