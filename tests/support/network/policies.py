"""Random policies and pods, a naive reading of the NetworkPolicy API, and a tiny interpreter of our chains.

Neither the reading nor the interpreter calls the code that they judge.
"""

import random
import re
from collections.abc import Iterable, Mapping
from ipaddress import ip_address, ip_network
from typing import Any, NamedTuple

from kajitori.api.meta import Object, ObjectKey
from kajitori.network.kernel.tables.ruleset import Ruleset
from kajitori.network.policy.selections import Pod
from kajitori.network.policy.table import REJECT, SELF

NAMESPACES = ("a", "b", "c")
PORTS = (53, 80, 81, 443, 8080)
NAMES = ("web", "dns")
PROTOCOLS = ("TCP", "UDP")
BLOCKS = ("10.0.0.0/24", "10.0.0.0/30", "192.0.2.0/25", "192.0.2.7/32", "0.0.0.0/0")


class Connection(NamedTuple):
    client: str
    server: str
    protocol: str
    port: int


class PlainCluster:
    """The cluster's objects as plain values."""

    def __init__(self) -> None:
        self.pods: dict[ObjectKey, Pod] = {}
        self.namespaces: dict[str, dict[str, str]] = {}
        self.policies: dict[ObjectKey, Object] = {}

    def allows(self, connection: Connection, node: str) -> bool:
        """The API's rules, read without any index. Only pods of this node are protected."""
        ends = {pod.ip: key for key, pod in self.pods.items()}
        client, server = ends.get(connection.client), ends.get(connection.server)
        if connection.client == connection.server:
            return True
        sides = (
            ("Egress", "egress", "to", client, connection.server),
            ("Ingress", "ingress", "from", server, connection.client),
        )
        for kind, way, side, own, other in sides:
            if own is None or self.pods[own].node != node:
                continue
            selecting = [
                policy
                for key, policy in self.policies.items()
                if key.namespace == own.namespace
                and kind in policy["spec"]["policyTypes"]
                and _selects(policy["spec"]["podSelector"], self.pods[own].labels)
            ]
            rules = [(p, rule) for p in selecting for rule in p["spec"].get(way) or ()]
            if selecting and not any(self._holds(p, rule, side, other, connection) for p, rule in rules):
                return False
        return True

    def _holds(self, policy: Object, rule: Object, side: str, other: str, connection: Connection) -> bool:
        server = next((pod for pod in self.pods.values() if pod.ip == connection.server), None)
        ports, peers = rule.get("ports") or (), rule.get(side) or ()
        namespace = policy["metadata"]["namespace"]
        return (not ports or any(_is_port(port, connection, server) for port in ports)) and (
            not peers or any(self._is_peer(peer, namespace, other) for peer in peers)
        )

    def _is_peer(self, peer: Object, own_namespace: str, ip: str) -> bool:
        if block := peer.get("ipBlock"):
            inside = [
                ip_address(ip) in ip_network(cidr, strict=False) for cidr in (block["cidr"], *block.get("except", ()))
            ]
            return inside[0] and not any(inside[1:])
        key = next((key for key, pod in self.pods.items() if pod.ip == ip), None)
        if key is None or not _selects(peer.get("podSelector") or {}, self.pods[key].labels):
            return False
        if (chosen := peer.get("namespaceSelector")) is None:
            return key.namespace == own_namespace
        labels = self.namespaces.get(key.namespace)
        return not chosen or (labels is not None and _selects(chosen, labels))


def _selects(selector: Object, labels: Mapping[str, str]) -> bool:
    return selector.get("matchLabels", {}).items() <= labels.items() and all(
        (labels.get(each["key"]) in each["values"]) == {"In": True, "NotIn": False}[each["operator"]]
        for each in selector.get("matchExpressions", ())
    )


def _is_port(port: Object, connection: Connection, server: Pod | None) -> bool:
    if port["protocol"] != connection.protocol:
        return False
    if isinstance(port.get("port"), str):
        return server is not None and server.ports.get((port["protocol"], port["port"])) == connection.port
    return port.get("port") is None or port["port"] <= connection.port <= port.get("endPort", port["port"])


def some_labels(rng: random.Random) -> dict[str, str]:
    return {key: rng.choice("xyz") for key in ("app", "tier") if rng.random() < 0.7}


def some_selector(rng: random.Random) -> Object:
    key, value = rng.choice(("app", "tier")), rng.choice("xyz")
    expression = {"key": key, "operator": "NotIn", "values": [value]}
    several = {"key": key, "operator": "In", "values": ["x", value]}
    return rng.choice(
        ({}, {"matchLabels": {key: value}}, {"matchExpressions": [expression]}, {"matchExpressions": [several]})
    )


def some_pod(rng: random.Random, number: int) -> Pod:
    ports = {(rng.choice(PROTOCOLS), name): rng.choice(PORTS) for name in NAMES if rng.random() < 0.5}
    return Pod(f"10.0.0.{number}", rng.choice(("here", "there")), some_labels(rng), ports)


def some_policy(rng: random.Random, namespace: str) -> Object:
    def peer() -> Object:
        if rng.random() < 0.3:
            return {"ipBlock": {"cidr": rng.choice(BLOCKS), "except": rng.sample(BLOCKS[1:4], rng.randint(0, 2))}}
        found = {}
        if rng.random() < 0.6:
            found["podSelector"] = some_selector(rng)
        if not found or rng.random() < 0.5:
            found["namespaceSelector"] = some_selector(rng)
        return found

    def port() -> Object:
        number = rng.choice((*PORTS, *NAMES, None))
        found = {"protocol": rng.choice(PROTOCOLS)}
        if number is not None:
            found["port"] = number
        return found | ({"endPort": number + 30} if isinstance(number, int) and rng.random() < 0.3 else {})

    def rules(side: str) -> list[Object]:
        return [
            {side: [peer() for _ in range(rng.randint(0, 2))], "ports": [port() for _ in range(rng.randint(0, 2))]}
            for _ in range(rng.randint(0, 2))
        ]

    spec = {"podSelector": some_selector(rng), "ingress": rules("from"), "egress": rules("to")}
    kinds = rng.choice((["Ingress"], ["Egress"], ["Ingress", "Egress"]))
    return {"metadata": {"namespace": namespace, "name": "p"}, "spec": {**spec, "policyTypes": kinds}}


# --- the kernel's part


def passes(rules: Ruleset, connection: Connection) -> bool:
    """Whether the chains let a packet of the connection pass."""
    if f"{connection.client} . {connection.server}" in rules.elements.get(SELF, ()):
        return True
    for side, ip in (("egress", connection.client), ("ingress", connection.server)):
        entry = rules.maps.get(side, {}).get(ip)
        if entry and not _returns(rules, entry.removeprefix("jump "), connection):
            return False
    return True


def _returns(rules: Ruleset, chain: str, connection: Connection) -> bool:
    if chain == REJECT:
        return False
    for rule in rules.chains[chain]:
        verdict = _verdict(rules, rule, connection)
        if verdict == "return":
            return True
        if verdict:
            return _returns(rules, verdict.removeprefix("goto "), connection)
    raise AssertionError(f"{chain} ends without a verdict")


def _verdict(rules: Ruleset, rule: str, connection: Connection) -> str:
    """The rule's verdict; "" when it does not match."""
    if found := re.fullmatch(r"meta l4proto (\w+) (.*)", rule):
        if found[1] != connection.protocol.lower():
            return ""
        rule = found[2]
    # In conntrack, only these two addresses are those of the pods: the original destination may be a Service, and the
    # destination of replies a masquerading node.
    ip = "ip6" if ":" in connection.client else "ip"
    began, reached = f"ct original {ip} saddr", f"ct reply {ip} saddr"
    ends = {began: connection.client, reached: connection.server}
    if found := re.fullmatch(rf"{reached} \. ct reply proto-src @(\S+) return", rule):
        return "return" if f"{connection.server} . {connection.port}" in rules.elements[found[1]] else ""
    if found := re.fullmatch(rf"({began}|{reached}) @(\S+) return", rule):
        return "return" if ends[found[1]] in rules.elements[found[2]] else ""
    if found := re.fullmatch(rf"({began}|{reached}) {{ (.*) }} return", rule):
        address = int(ip_address(ends[found[1]]))
        blocks = (block.partition("-") for block in found[2].split(", "))
        return "return" if any(int(ip_address(a)) <= address <= int(ip_address(b or a)) for a, _, b in blocks) else ""
    if found := re.fullmatch(r"ct reply proto-src vmap { (.*) }", rule):
        return _of_port(found[1].split(", "), connection.port)
    assert re.fullmatch(r"return|goto \S+", rule), rule
    return rule


def _of_port(entries: Iterable[str], port: int) -> str:
    for ports, verdict in (entry.split(" : ") for entry in entries):
        first, _, last = ports.partition("-")
        if int(first) <= port <= int(last or first):
            return verdict
    return ""


def plain(rules: Ruleset) -> tuple[Any, ...]:
    def full(found: Mapping[str, Any]) -> dict[str, Any]:
        return {name: content for name, content in found.items() if content}

    maps = full({name: dict(entries) for name, entries in rules.maps.items()})
    return dict(rules.chains), maps, full({name: set(some) for name, some in rules.elements.items()}), dict(rules.sets)
