"""The table's content follows every change, and says what a naive reading of the policies says."""

import random
from dataclasses import replace

import pytest

from kajitori.api.meta import Object, ObjectKey
from kajitori.network.family import IPV4, IPV6, IPFamily
from kajitori.network.kernel.tables.kernel_table import Applied
from kajitori.network.kernel.tables.ruleset import Ruleset
from kajitori.network.policy.documents import read_policy
from kajitori.network.policy.rules import PolicyRules
from kajitori.network.policy.selections import Pod
from tests.support.network.ipv6_twins import mirrored, mirrored_object
from tests.support.network.policies import (
    NAMESPACES,
    PORTS,
    PROTOCOLS,
    Connection,
    PlainCluster,
    passes,
    plain,
    some_labels,
    some_pod,
    some_policy,
)


def change(rng: random.Random, cluster: PlainCluster, rules: PolicyRules, family: IPFamily = IPV4) -> None:
    kind, namespace = rng.choice(("pod", "pod", "policy", "namespace")), rng.choice(NAMESPACES)
    stays = rng.random() < 0.8
    if kind == "pod":
        number = rng.randint(1, 9)
        key = ObjectKey(NAMESPACES[number % 3], str(number))
        pod = some_pod(rng, number) if stays else None
        if pod and family is IPV6:
            pod = replace(pod, ip=mirrored(pod.ip))
        cluster.pods.pop(key, None)
        if pod:
            cluster.pods[key] = pod
        rules.put_pod(key, pod)
    elif kind == "policy":
        key = ObjectKey(namespace, f"p{rng.randint(1, 3)}")
        policy = some_policy(rng, namespace) if stays else None
        if policy and family is IPV6:
            policy = mirrored_object(policy)
        cluster.policies.pop(key, None)
        if policy:
            cluster.policies[key] = policy
        rules.put_policy(key, read_policy(policy, family) if policy else None)
    else:
        labels = some_labels(rng) if stays else None
        cluster.namespaces.pop(namespace, None)
        if labels is not None:
            cluster.namespaces[namespace] = labels
        rules.put_namespace(namespace, labels)


@pytest.mark.parametrize(
    ("seed", "family"), [*((seed, IPV4) for seed in range(40)), (40, IPV6), (41, IPV6), (42, IPV6)]
)
def test_connections_pass_exactly_if_the_policies_allow_them(seed: int, family: IPFamily) -> None:
    rng, cluster, rules = random.Random(seed), PlainCluster(), PolicyRules("here", family)
    applied = Applied(Ruleset())
    addresses = [*(f"10.0.0.{number}" for number in range(1, 10)), "192.0.2.7", "192.0.2.200", "198.51.100.1"]
    if family is IPV6:
        addresses = list(map(mirrored, addresses))
    for _ in range(25):
        for _ in range(rng.randint(1, 6)):
            change(rng, cluster, rules, family)
        rules.settle()
        applied.replace(rules.touched.of(applied.rules), rules.touched.of(rules.rules))
        rules.touched.clear()
        assert plain(applied.rules) == plain(rules.rules), "only what is named as touched travels to the kernel"
        for _ in range(40):
            client, server = rng.choices(addresses, k=2)
            connection = Connection(client, server, rng.choice(PROTOCOLS), rng.choice((*PORTS, 90, 1)))
            assert passes(applied.rules, connection) == cluster.allows(connection, "here"), connection


def policy(namespace: str, **spec: object) -> Object:
    return {"metadata": {"name": "p", "namespace": namespace}, "spec": {"podSelector": {}, **spec}}


def test_nothing_is_left_when_the_last_policy_goes() -> None:
    rules = PolicyRules("here")
    rules.put_pod(ObjectKey("a", "web"), Pod("10.0.0.1", "here", {"app": "web"}))
    key, allow = ObjectKey("a", "p"), {"from": [{"podSelector": {}}, {"ipBlock": {"cidr": "10.0.0.0/8"}}]}
    rules.put_policy(key, read_policy(policy("a", ingress=[allow])))
    rules.settle()
    assert rules.rules.maps["ingress"]
    rules.put_policy(key, None)
    rules.settle()
    assert plain(rules.rules) == ({}, {}, {}, {})


def test_reused_address_gets_the_new_pods_rules() -> None:
    rules = PolicyRules("here")
    rules.put_policy(ObjectKey("a", "p"), read_policy(policy("a")))
    old, new = ObjectKey("b", "old"), ObjectKey("a", "new")
    rules.put_pod(old, Pod("10.0.0.1", "here"))
    rules.put_pod(new, Pod("10.0.0.1", "here"))
    rules.put_pod(old, Pod("10.0.0.1", "here", {"changed": "late"}))
    rules.settle()
    assert "10.0.0.1" in rules.rules.maps["ingress"]
    rules.put_pod(old, None)
    rules.settle()
    assert "10.0.0.1" in rules.rules.maps["ingress"]


def test_many_policies_for_one_pod_make_no_more_lookups_than_one() -> None:
    def lookups(count: int) -> int:
        rules = PolicyRules("here")
        rules.put_pod(ObjectKey("a", "web"), Pod("10.0.0.1", "here"))
        for number in range(count):
            peers = [
                {"podSelector": {"matchLabels": {"app": str(number)}}},
                {"ipBlock": {"cidr": f"10.1.{number}.0/24"}},
            ]
            rule = {"from": peers, "ports": [{"port": 80}]}
            rules.put_policy(ObjectKey("a", str(number)), read_policy(policy("a", ingress=[rule])))
        rules.settle()
        return sum(len(found) for found in rules.rules.chains.values())

    assert lookups(1) == lookups(100)


def test_pods_elsewhere_cost_nothing_while_no_rule_names_them() -> None:
    rules = PolicyRules("here")
    rules.put_policy(ObjectKey("a", "p"), read_policy(policy("a", ingress=[{"from": [{"podSelector": {}}]}])))
    for number in range(1, 200):
        rules.put_pod(ObjectKey("a", str(number)), Pod(f"10.0.0.{number}", "there"))
    rules.settle()
    assert not rules.touched
    rules.put_pod(ObjectKey("a", "0"), Pod("10.0.0.0", "here"))
    rules.settle()
    assert [len(members) for name, members in rules.rules.elements.items() if name != "self"] == [200]
