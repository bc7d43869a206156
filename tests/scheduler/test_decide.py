"""Decisions of the default profile for each plugin, and its messages when no node fits."""

import random
from collections import Counter

import numpy as np
import pytest

from kajitori.api.meta import ObjectKey
from kajitori.api.selectors import LabelSelector, Requirement
from kajitori.scheduler.model.pod_view import AffinityTerm, PodView

ZONE = "topology.kubernetes.io/zone"
BOUND = {"pv.kubernetes.io/bind-completed": "yes"}


def _term(labels, key="kubernetes.io/hostname", **more):
    return {"labelSelector": {"matchLabels": labels}, "topologyKey": key, **more}


def _spread(labels, key, when="DoNotSchedule", skew=1):
    return {"maxSkew": skew, "whenUnsatisfiable": when, **_term(labels, key)}


def test_no_nodes(placer, pod):
    assert placer.decide(pod()).message == "no nodes available to schedule pods"


def test_oversized_pod_reports_the_insufficient_resources(placer, pod):
    placer.node("a", cpu="1", memory="1Gi")
    placer.node("b", cpu="8", memory="1Gi")
    decision = placer.decide(pod(cpu="2", memory="2Gi"))
    assert decision.message == "0/2 nodes are available: 1 Insufficient cpu, 2 Insufficient memory."
    assert decision.plugins == {"NodeResourcesFit"}


def test_capacity_is_consumed_and_released(placer, pod):
    placer.node("a", cpu="1")
    first = pod(cpu="600m")
    assert placer.place(first) == "a"
    assert placer.decide(pod(cpu="600m")).node == ""
    placer.nodes.remove_pod(first["metadata"]["uid"])
    assert placer.decide(pod(cpu="600m")).node == "a"


def test_the_number_of_pods_is_limited(placer, pod):
    placer.node("a", pods="2")
    assert [placer.place(pod()) for _ in range(3)] == ["a", "a", ""]
    assert placer.decide(pod()).message == "0/1 nodes are available: 1 Too many pods."


def test_empty_pods_spread_evenly(placer, pod):
    for name in "abc":
        placer.node(name)
    assert Counter(placer.place(pod()) for _ in range(9)) == {"a": 3, "b": 3, "c": 3}


@pytest.mark.parametrize(
    ("toleration", "fits"),
    [
        (None, False),
        ({"key": "k", "operator": "Exists"}, True),
        ({"key": "k", "value": "v", "effect": "NoSchedule"}, True),
        ({"key": "k", "value": "w", "effect": "NoSchedule"}, False),
        ({"key": "k", "value": "v", "effect": "NoExecute"}, False),
        ({"operator": "Exists"}, True),
    ],
)
def test_taints_need_tolerations(placer, pod, toleration, fits):
    placer.node("a", taints=[{"key": "k", "value": "v", "effect": "NoSchedule"}])
    decision = placer.decide(pod(tolerations=[toleration] if toleration else []))
    assert bool(decision.node) is fits
    if not fits:
        assert decision.message == "0/1 nodes are available: 1 node(s) had untolerated taint(s)."


def test_soft_taints_are_avoided_while_there_is_another_node(placer, pod):
    placer.node("a", taints=[{"key": "k", "effect": "PreferNoSchedule"}])
    placer.node("b")
    assert {placer.place(pod()) for _ in range(5)} == {"b"}


def test_cordoned_nodes_take_no_pods(placer, pod):
    placer.node("a", unschedulable=True)
    assert placer.decide(pod()).message == "0/1 nodes are available: 1 node(s) were unschedulable."


def test_node_selector(placer, pod):
    placer.node("a", labels={"disk": "ssd"})
    placer.node("b", labels={"disk": "hdd"})
    assert placer.decide(pod(nodeSelector={"disk": "hdd"})).node == "b"
    rejection = placer.decide(pod(nodeSelector={"disk": "tape"}))
    assert rejection.message == "0/2 nodes are available: 2 node(s) didn't match Pod's node affinity/selector."


@pytest.mark.parametrize(
    ("operator", "values", "expected"),
    [
        ("In", ["1", "2"], {"a", "b"}),
        ("NotIn", ["1"], {"b", "c", "d"}),
        ("Exists", [], {"a", "b", "c"}),
        ("DoesNotExist", [], {"d"}),
        ("Gt", ["1"], {"b", "c"}),
        ("Lt", ["2"], {"a"}),
    ],
)
def test_operators_of_node_affinity(placer, pod, operator, values, expected):
    for name, number in (("a", "1"), ("b", "2"), ("c", "10")):
        placer.node(name, labels={"n": number})
    placer.node("d")
    term = {"matchExpressions": [{"key": "n", "operator": operator, "values": values}]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    asking = pod(affinity={"nodeAffinity": required})
    mask = placer.profile.filters[3].filter(PodView(asking), placer.cluster)
    assert {placer.nodes.names[row] for row in np.flatnonzero(mask)} == expected


def test_preferred_node_affinity_outweighs_free_capacity(placer, pod):
    placer.node("a", cpu="64")
    placer.node("b", cpu="2", labels={"near": "yes"})
    preferred = [{"weight": 100, "preference": {"matchExpressions": [{"key": "near", "operator": "Exists"}]}}]
    asking = pod(affinity={"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}})
    assert placer.decide(asking).node == "b"


def test_host_ports_clash_only_on_the_same_address(placer, pod):
    placer.node("a")

    def asking(address=None):
        document = pod()
        port = {"containerPort": 80, "hostPort": 80, **({"hostIP": address} if address else {})}
        document["spec"]["containers"][0]["ports"] = [port]
        return document

    assert placer.place(asking("127.0.0.1")) == "a"
    assert placer.place(asking("127.0.0.2")) == "a"
    assert "free ports" in placer.decide(asking("127.0.0.1")).message
    assert "free ports" in placer.decide(asking()).message


@pytest.mark.parametrize(("restart", "free"), [(None, True), ("Always", False)], ids=["init container", "sidecar"])
def test_only_long_running_containers_hold_a_host_port(placer, pod, restart, free):
    ports = [{"containerPort": 80, "hostPort": 80}]
    init = {"name": "i", "image": "i", "ports": ports, **({"restartPolicy": restart} if restart else {})}
    placer.node("a")
    placer.run(pod("there", initContainers=[init]), "a")
    coming = pod("coming")
    coming["spec"]["containers"][0]["ports"] = ports
    assert bool(placer.place(coming)) is free


def test_runtime_class_overhead_consumes_capacity(placer, pod):
    placer.node("a", cpu="1")
    assert placer.place(pod(cpu="700m", overhead={"cpu": "250m"}))
    assert not placer.place(pod(cpu="100m"))
    assert placer.place(pod(cpu="50m"))


def test_anti_affinity_keeps_replicas_apart_in_both_directions(placer, pod):
    for name in "ab":
        placer.node(name)
    anti = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [_term({"app": "x"})]}}
    placed = {placer.place(pod(labels={"app": "x"}, affinity=anti)) for _ in range(2)}
    assert placed == {"a", "b"}
    rejection = placer.decide(pod(labels={"app": "x"}, affinity=anti))
    assert rejection.message == "0/2 nodes are available: 2 node(s) didn't match pod anti-affinity rules."
    indifferent = placer.decide(pod(labels={"app": "x"}))
    assert indifferent.message == "0/2 nodes are available: 2 node(s) didn't satisfy existing pods anti-affinity rules."


def test_affinity_follows_the_other_pod_into_its_zone(placer, pod):
    for name, zone in (("a", "1"), ("b", "2"), ("c", "2")):
        placer.node(name, labels={ZONE: zone})
    placer.run(pod(labels={"app": "db"}), "b")
    affinity = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [_term({"app": "db"}, ZONE)]}}
    assert placer.decide(pod(affinity=affinity)).node in ("b", "c")
    placer.namespaces["default"] = {}
    lonely = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [_term({"app": "none"}, ZONE)]}}
    assert "didn't match pod affinity rules" in placer.decide(pod(affinity=lonely)).message


def test_the_first_pod_of_a_group_may_start_anywhere(placer, pod):
    placer.node("a")
    affinity = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [_term({"app": "x"})]}}
    assert placer.decide(pod(labels={"app": "x"}, affinity=affinity)).node == "a"


def test_terms_reach_other_namespaces_by_name_and_by_label(placer, pod):
    placer.node("a")
    elsewhere = pod(labels={"app": "x"})
    elsewhere["metadata"]["namespace"] = "other"
    placer.run(elsewhere, "a")
    for reach in ({"namespaces": ["other"]}, {"namespaceSelector": {"matchLabels": {"team": "b"}}}):
        anti = {"requiredDuringSchedulingIgnoredDuringExecution": [_term({"app": "x"}, **reach)]}
        assert placer.decide(pod(affinity={"podAntiAffinity": anti})).node == ""
    own = {"requiredDuringSchedulingIgnoredDuringExecution": [_term({"app": "x"})]}
    assert placer.decide(pod(affinity={"podAntiAffinity": own})).node == "a"


def test_hard_spread_keeps_the_skew(placer, pod):
    for name, zone in (("a", "1"), ("b", "1"), ("c", "2")):
        placer.node(name, labels={ZONE: zone})
    placer.node("d")
    constraint = [_spread({"app": "x"}, ZONE)]
    where = Counter()
    for _ in range(6):
        node = placer.place(pod(labels={"app": "x"}, topologySpreadConstraints=constraint))
        where["1" if node in "ab" else "2"] += 1
    assert where == {"1": 3, "2": 3}
    assert not placer.nodes.pods[placer.nodes.row("d")]


def test_soft_spread_is_a_preference(placer, pod):
    for name in "abc":
        placer.node(name)
    constraint = [_spread({"app": "x"}, "kubernetes.io/hostname", "ScheduleAnyway")]
    placed = Counter(placer.place(pod(labels={"app": "x"}, topologySpreadConstraints=constraint)) for _ in range(6))
    assert placed == {"a": 2, "b": 2, "c": 2}


def test_claims(placer, pod):
    placer.node("a")
    placer.node("b")
    volumes = [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]
    asking = pod(volumes=volumes)
    assert 'persistentvolumeclaim "data" not found' in placer.decide(asking).message
    claim = {"metadata": {"name": "data", "namespace": "default"}, "spec": {"storageClassName": "slow"}}
    placer.cluster.claims[ObjectKey("default", "data")] = claim
    assert "unbound immediate" in placer.decide(asking).message
    placer.cluster.storage_classes[ObjectKey("", "slow")] = {
        "provisioner": "x",
        "volumeBindingMode": "WaitForFirstConsumer",
    }
    assert placer.decide(asking).node in ("a", "b")
    claim["spec"]["volumeName"] = "pv"
    assert "unbound immediate" in placer.decide(asking).message
    claim["metadata"]["annotations"] = BOUND
    expression = {"key": "kubernetes.io/hostname", "operator": "In", "values": ["b"]}
    terms = [{"matchExpressions": [expression]}]
    affinity = {"required": {"nodeSelectorTerms": terms}}
    placer.cluster.volumes[ObjectKey("", "pv")] = {"metadata": {"name": "pv"}, "spec": {"nodeAffinity": affinity}}
    assert placer.decide(asking).node == "b"


def test_rows_grow_and_are_reused(placer, pod):
    constraint = [_spread({"app": "x"}, "kubernetes.io/hostname")]
    asking = pod(labels={"app": "x"}, topologySpreadConstraints=constraint)
    for number in range(200):
        placer.node(f"n{number}")
    assert placer.place(asking)
    for number in range(200):
        placer.nodes.remove_node(f"n{number}")
    assert len(placer.nodes) == 0
    placer.node("again")
    assert placer.decide(pod()).node == "again"


@pytest.mark.parametrize("seed", range(30))
def test_incremental_counts_equal_recomputed_ones(placer, pod, seed):
    """Whatever comes and goes, the remembered counts equal those counted from scratch."""
    rng, running = random.Random(seed), {}
    for name in "abc":
        placer.node(name, labels={ZONE: name})
    anti = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [_term({"app": "x"}, ZONE)]}}
    term = PodView(pod(labels={"app": "x"}, affinity=anti)).required_anti_affinity[0]
    placer.cluster.counts.matching(term)
    for _ in range(rng.randint(1, 40)):
        if running and rng.random() < 0.4:
            placer.nodes.remove_pod(running.popitem()[0])
        else:
            new = pod(labels={"app": rng.choice("xy")})
            node = rng.choice("abc")
            placer.run(new, node)
            running[new["metadata"]["uid"]] = (new, node)
    expected = Counter(node for new, node in running.values() if new["metadata"]["labels"]["app"] == "x")
    counts = placer.cluster.counts.matching(term)
    assert {name: int(counts[placer.nodes.row(name)]) for name in "abc"} == {n: expected[n] for n in "abc"}


@pytest.mark.parametrize("seed", range(30))
def test_term_first_used_late_counts_existing_pods(placer, pod, seed):
    """This holds for every selector and all namespaces."""
    rng, running = random.Random(seed), {}
    for name in "nm":
        placer.node(name)
    for _ in range(30):
        if running and rng.random() < 0.5:
            placer.nodes.remove_pod(running.popitem()[0])
        new = pod(labels={key: rng.choice("xy") for key in "ab" if rng.random() < 0.7})
        new["metadata"]["namespace"] = rng.choice(["one", "two"])
        placer.run(new, rng.choice("nm"))
        running[new["metadata"]["uid"]] = PodView(new)
        operator = rng.choice(["In", "NotIn", "Exists"])
        values = () if operator == "Exists" else tuple(rng.choice(["x", "y", "xy"]))
        selector = LabelSelector((Requirement(rng.choice("ab"), operator, values),))
        namespaces = rng.choice([None, frozenset({"one"}), frozenset({"one", "two"})])
        term = AffinityTerm(namespaces, None, selector)
        expected = sum(term.matches(each, {}) for each in running.values())
        assert int(placer.cluster.counts.matching(term).sum()) == expected


def test_same_seed_gives_the_same_node(placer, pod):
    for number in range(10):
        placer.node(f"n{number}")
    asking = PodView(pod())
    choices = {placer.profile.decide(asking, placer.cluster, random.Random(7)).node for _ in range(5)}
    assert len(choices) == 1


def test_terminating_pods_do_not_count_for_spreading(placer, pod):
    for name in "ab":
        placer.node(name, labels={ZONE: name})
    leaving = pod(labels={"app": "x"})
    leaving["metadata"]["deletionTimestamp"] = "2027-01-01T00:00:00Z"
    placer.run(leaving, "a")
    placer.run(pod(labels={"app": "x"}), "b")
    constraint = [_spread({"app": "x"}, ZONE)]
    assert placer.decide(pod(labels={"app": "x"}, topologySpreadConstraints=constraint)).node == "a"


def test_min_domains(placer, pod):
    placer.node("a", labels={ZONE: "1"})
    constraint = [{**_spread({"app": "x"}, ZONE), "minDomains": 2}]
    assert placer.place(pod(labels={"app": "x"}, topologySpreadConstraints=constraint)) == "a"
    rejection = placer.decide(pod(labels={"app": "x"}, topologySpreadConstraints=constraint))
    assert rejection.message == "0/1 nodes are available: 1 node(s) didn't match pod topology spread constraints."


def test_ineligible_nodes_do_not_count_for_skew(placer, pod):
    for name, zone in (("a", "1"), ("b", "2")):
        placer.node(name, labels={ZONE: zone, "disk": "ssd" if name == "a" else "hdd"})
    constraint = [_spread({"app": "x"}, ZONE)]
    spec = {"topologySpreadConstraints": constraint, "nodeSelector": {"disk": "ssd"}}
    assert [placer.place(pod(labels={"app": "x"}, **spec)) for _ in range(3)] == ["a", "a", "a"]
    ignoring = [{**constraint[0], "nodeAffinityPolicy": "Ignore"}]
    spec = {"topologySpreadConstraints": ignoring, "nodeSelector": {"disk": "ssd"}}
    assert not placer.decide(pod(labels={"app": "x"}, **spec)).node


def test_affinity_needs_one_pod_that_matches_all_terms(placer, pod):
    placer.node("a")
    both = [_term({"app": "x"}), _term({"tier": "db"})]
    affinity = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": both}}
    placer.run(pod(labels={"app": "x"}), "a")
    placer.run(pod(labels={"tier": "db"}), "a")
    assert not placer.decide(pod(affinity=affinity)).node
    placer.run(pod(labels={"app": "x", "tier": "db"}), "a")
    assert placer.decide(pod(affinity=affinity)).node == "a"


def test_nodes_excluded_by_a_daemon_sets_affinity_have_their_own_reason(placer, pod):
    for name in "abc":
        placer.node(name, cpu="1", taints=[{"key": "k", "effect": "NoSchedule"}] if name == "b" else [])
    field = {"key": "metadata.name", "operator": "In", "values": ["a"]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [{"matchFields": [field]}]}}
    asking = pod(cpu="2", affinity={"nodeAffinity": required})
    assert placer.decide(asking).message == (
        "0/3 nodes are available: 1 Insufficient cpu, 2 node(s) didn't satisfy plugin(s) [NodeAffinity]."
    )


def test_pods_of_one_service_are_spread_by_default(placer, pod):
    for name in "abc":
        placer.node(name, cpu="64" if name == "a" else "8")
    selector = PodView(pod(affinity={"podAffinity": _one(_term({"app": "x"}))})).required_affinity[0].selector
    placer.cluster.default_selector = lambda view: selector if selector.matches(view.labels) else None
    assert Counter(placer.place(pod(cpu="100m", labels={"app": "x"})) for _ in range(3)) == {"a": 1, "b": 1, "c": 1}


def _one(term):
    return {"requiredDuringSchedulingIgnoredDuringExecution": [term]}


def test_nodes_with_large_images_score_higher(placer, pod):
    for name in "ab":
        placer.node(name)
    node = {"metadata": {"name": "c", "labels": {}}, "spec": {}}
    room = {"cpu": "4", "memory": "8Gi", "pods": "110"}
    images = [{"names": ["i:1"], "sizeBytes": 2_000_000_000}]
    placer.nodes.put_node({**node, "status": {"allocatable": room, "images": images}})
    assert {placer.decide(pod()).node for _ in range(5)} == {"c"}


def test_a_vanished_node_leaves_its_pods_counted_until_they_are_gone(placer, pod):
    placer.node("a", cpu="1")
    running = pod(cpu="1")
    placer.run(running, "a")
    placer.nodes.remove_node("a")
    assert len(placer.nodes) == 0
    placer.node("a", cpu="1")
    assert not placer.decide(pod(cpu="1")).node
    placer.nodes.remove_pod(running["metadata"]["uid"])
    assert placer.decide(pod(cpu="1")).node == "a"


def test_a_pod_on_a_node_not_yet_seen_makes_no_node(placer, pod):
    placer.run(pod(cpu="1"), "later")
    assert placer.decide(pod()).message == "no nodes available to schedule pods"
    placer.node("later", cpu="1")
    assert not placer.decide(pod(cpu="1")).node


def _with_claim(placer, pod, name="data", **spec):
    key = ObjectKey("default", name)
    metadata = {"name": name, "namespace": "default", "annotations": BOUND}
    placer.cluster.claims[key] = {"metadata": metadata, "spec": spec}
    return pod(volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": name}}])


def test_read_write_once_pod_claim_serves_one_pod(placer, pod):
    placer.node("a")
    placer.node("b")
    placer.cluster.volumes[ObjectKey("", "pv")] = {"metadata": {"name": "pv"}, "spec": {}}
    asking = _with_claim(placer, pod, volumeName="pv", accessModes=["ReadWriteOncePod"])
    assert placer.place(asking)
    asking["metadata"]["uid"] = "another"
    assert placer.decide(asking).message == (
        "0/2 nodes are available: 2 node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode "
        "already in-use by another pod."
    )


def test_ephemeral_volumes_wait_for_their_own_claim(placer, pod):
    placer.node("a")
    asking = pod(volumes=[{"name": "v", "ephemeral": {}}])
    assert placer.decide(asking).message == (
        '0/1 nodes are available: waiting for ephemeral volume controller to create the persistentvolumeclaim "p-v".'
    )
    key = ObjectKey("default", "p-v")
    placer.cluster.volumes[ObjectKey("", "pv")] = {"metadata": {"name": "pv"}, "spec": {}}
    metadata = {"name": "p-v", "namespace": "default", "annotations": BOUND}
    placer.cluster.claims[key] = {"metadata": metadata, "spec": {"volumeName": "pv"}}
    assert "(pod is not owner)" in placer.decide(asking).message
    placer.cluster.claims[key]["metadata"]["ownerReferences"] = [{"uid": asking["metadata"]["uid"]}]
    assert placer.decide(asking).node == "a"


def test_a_claim_whose_volume_is_missing(placer, pod):
    placer.node("a")
    assert placer.decide(_with_claim(placer, pod, volumeName="gone")).message == (
        '0/1 nodes are available: persistentvolume "gone" not found.'
    )


def test_drivers_limit_the_volumes_of_a_node(placer, pod):
    placer.node("a")
    placer.cluster.csi_nodes[ObjectKey("", "a")] = {
        "metadata": {"name": "a"},
        "spec": {"drivers": [{"name": "d", "allocatable": {"count": 1}}]},
    }
    for name in ("one", "two"):
        csi = {"driver": "d", "volumeHandle": name}
        placer.cluster.volumes[ObjectKey("", name)] = {"metadata": {"name": name}, "spec": {"csi": csi}}
    first, second = (_with_claim(placer, pod, name, volumeName=name) for name in ("one", "two"))
    assert placer.place(first) == "a"
    assert placer.decide(second).message == "0/1 nodes are available: 1 node(s) exceed max volume count."
    assert placer.decide(_with_claim(placer, pod, "one", volumeName="one")).node == "a"


def test_zonal_volume_requires_a_node_in_its_zone(placer, pod):
    placer.node("a", labels={ZONE: "1"})
    labels = {ZONE: "2__3"}
    placer.cluster.volumes[ObjectKey("", "pv")] = {"metadata": {"name": "pv", "labels": labels}, "spec": {}}
    asking = _with_claim(placer, pod, volumeName="pv")
    assert placer.decide(asking).message == "0/1 nodes are available: 1 node(s) had no available volume zone."
    placer.node("b", labels={ZONE: "3"})
    assert placer.decide(asking).node == "b"


def test_removed_labels_do_not_accumulate(placer):
    placer.nodes.label_column("kubernetes.io/hostname")
    for number in range(3000):
        placer.node(f"n{number}", taints=[{"key": f"k{number}", "effect": "NoSchedule"}])
        placer.nodes.remove_node(f"n{number}")
    assert len(placer.nodes._value_ids.get("kubernetes.io/hostname", ())) < 2000
    assert len(placer.nodes.taint_classes) < 200
    assert placer.nodes.rows == 0


def _node_affinity(*terms, **more):
    return {
        "nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": list(terms)}, **more}
    }


def _named(operator, name):
    return {"key": "metadata.name", "operator": operator, "values": [name]}


@pytest.mark.parametrize(
    ("terms", "expected"),
    [
        ([[_named("In", "a")], [_named("In", "b")]], ["a", "b"]),
        ([[_named("NotIn", "a")]], ["b", "c"]),
        ([[_named("NotIn", "a"), _named("NotIn", "c")]], ["b"]),
    ],
)
def test_fields_of_one_term_all_apply_and_terms_are_alternatives(placer, pod, terms, expected):
    for name in "abc":
        placer.node(name)
    asking = PodView(pod(affinity=_node_affinity(*({"matchFields": each} for each in terms))))
    assert placer.profile.feasible_nodes(asking, placer.cluster) == expected


def test_a_term_that_names_two_nodes_at_once_has_upstreams_message(placer, pod):
    placer.node("a")
    asking = pod(affinity=_node_affinity({"matchFields": [_named("In", "a"), _named("In", "b")]}))
    assert "pod affinity terms conflict" in placer.decide(asking).message


def test_the_weights_of_all_matching_preferences_add_up(placer, pod):
    placer.node("a", labels={"x": "", "y": ""})
    placer.node("b", labels={"z": ""})
    preferred = [
        {"weight": weight, "preference": {"matchExpressions": [{"key": key, "operator": "Exists"}]}}
        for key, weight in (("x", 2), ("y", 2), ("z", 3))
    ]
    assert (
        placer.decide(
            pod(affinity={"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}})
        ).node
        == "a"
    )


@pytest.mark.parametrize(
    ("selector", "expected"),
    [
        (None, ["a", "b", "c"]),
        ({"matchExpressions": [{"key": "app", "operator": "In", "values": ["web"]}]}, ["b", "c"]),
    ],
)
def test_label_keys_narrow_a_terms_selector_and_a_term_without_one_selects_nothing(placer, pod, selector, expected):
    for name, app, release in (("a", "web", "1"), ("b", "db", "1"), ("c", "web", "2")):
        placer.node(name)
        placer.run(pod(labels={"app": app, "release": release}), name)
    term = {"labelSelector": selector, "matchLabelKeys": ["release"], "topologyKey": "kubernetes.io/hostname"}
    asking = PodView(pod(labels={"release": "1"}, affinity={"podAntiAffinity": _one(term)}))
    assert placer.profile.feasible_nodes(asking, placer.cluster) == expected


def test_a_claim_that_cannot_be_used_is_named_with_upstreams_text(placer, pod):
    placer.node("a")
    asking, key = _with_claim(placer, pod, "p-v", volumeName="pv"), ObjectKey("default", "p-v")
    ephemeral = pod(volumes=[{"name": "v", "ephemeral": {}}])
    assert "PVC default/p-v was not created for pod default/p (pod is not owner)" in placer.decide(ephemeral).message
    placer.cluster.claims[key]["status"] = {"phase": "Lost"}
    assert 'bound to non-existent persistentvolume "pv"' in placer.decide(asking).message
    del placer.cluster.claims[key]
    assert 'persistentvolumeclaim "p-v" not found' in placer.decide(asking).message
