"""The state of each machine, and the disagreements between them."""

import json

import pytest

from kajitori.api.objects.components import STOPPED
from kajitori.machines.comparison import KINDS, compare
from kajitori.machines.facts import FACTS, facts_of
from tests.support.machines import NOW_S, SERVERS, VIRTUAL_IP, facts, lease, node, raft, survey

DOWN = {"responds": False, "leader": "", "appliedIndex": 0}


def with_flag(name, digest, key=""):
    return node(name, options={"virtual-ip": VIRTUAL_IP, "audit-log-maxage": f"digest:{digest}"}, digest_key=key)


def at_virtual_ip(found):
    found["metadata"]["annotations"]["kajitori.io/machine-ip"] = VIRTUAL_IP
    return found


DISAGREEMENTS = {
    "several_holders": (survey(node("server-3", holds_virtual_ip=True)), ["node-1", "server-3"], "node-1, server-3"),
    "no_holder": (survey(node("node-1", holds_virtual_ip=False)), SERVERS, VIRTUAL_IP),
    "address_in_use": (survey(at_virtual_ip(node("worker"))), ["worker", *SERVERS], "address of worker"),
    "lost_member": (
        survey(without=["server-3"], etcd=raft(**{"server-3": DOWN})),
        SERVERS,
        "kajitori node remove server-3",
    ),
    "unregistered_member": (survey(without=["server-3"]), SERVERS, "kajitori restart"),
    "no_member": (survey(etcd=raft(SERVERS[:2])), ["server-3"], "store rejoin"),
    "option": (
        survey(with_flag("node-1", "a"), with_flag("server-2", "b")),
        SERVERS,
        "--audit-log-maxage differs between the servers: value 1 on node-1; value 2 on server-2; not set on server-3",
    ),
    "version": (
        survey(*(node(name, version="0.10.0") for name in SERVERS), node("worker", version="0.9.0")),
        ["worker"],
        "0.9.0 on worker, but 0.10.0",
    ),
    "kubernetes_version": (survey(node("worker", kubernetes_version="1.35")), ["worker"], "--kubernetes-version 1.36"),
    "earlier_release": (survey(node("node-1", reports=False)), ["node-1"], "runs on node-1"),
}


@pytest.mark.parametrize("kind", KINDS)
def test_each_disagreement_names_its_machines_and_its_remedy(kind):
    cluster, machines, words = DISAGREEMENTS[kind]
    (found,) = compare(cluster)
    assert (found.kind, list(found.machines)) == (kind, list(machines))
    assert words in str(found)


HARMLESS = {
    "healthy": survey(),
    "a joining server": survey(etcd=raft([*SERVERS, "new"], new={"votes": False})),
    "a holder that has just died": survey(node("server-2", holds_virtual_ip=True), etcd=raft(**{"node-1": DOWN})),
    "a silent holder": survey(node("server-2", holds_virtual_ip=True), leases=[lease("node-1", NOW_S - 50)]),
    "a CA rotation": survey(with_flag("node-1", "a", "new"), with_flag("server-2", "b"), with_flag("server-3", "b")),
    "a worker that claims to be a server": survey(
        node("worker", etcd_member="server-2", holds_virtual_ip=True, options={"virtual-ip": VIRTUAL_IP, "a": "b"})
    ),
    "only earlier releases": survey(*(node(name, reports=False) for name in (*SERVERS, "worker"))),
}


@pytest.mark.parametrize("name", HARMLESS)
def test_no_disagreement_is_made_up(name):
    assert compare(HARMLESS[name]) == []


def test_a_worker_cannot_blame_or_hide_other_machines():
    cluster = survey(node("worker", version="9.0.0", nodes=["worker", "old"]), node("old", reports=False))
    assert [list(each.machines) for each in compare(cluster)] == [["worker"]]
    assert cluster.machine("old").state == "unknown" and cluster.machine("worker").nodes == ["worker"]


@pytest.mark.parametrize(
    ("cluster", "state", "words"),
    [
        (survey(), "healthy", ""),
        (survey(node("server-2", reports=False)), "unknown", "reports no facts"),
        (survey(node("server-2", ready="Unknown")), "unknown", "stopped reporting"),
        (survey(leases=[lease("server-2", NOW_S - 41)]), "unknown", "41 s old"),
        (survey(leases=[lease("server-2", NOW_S + 90)]), "unhealthy", "90 s ahead"),
        (survey(node("server-2", ready="False")), "unhealthy", "not ready"),
        (survey(node("server-2", stopped=["scheduler"])), "unhealthy", "component start scheduler"),
        (survey(node("server-2", not_running=["keepalived"])), "unhealthy", "logs keepalived"),
        (survey(node("server-2", is_disk_full=True)), "unhealthy", "disk is full"),
        (survey(node("server-2", volume_problem="no disk")), "unhealthy", "no disk: see `kajitori status`"),
        (survey(node("server-2", backup_problem="overdue")), "unhealthy", "overdue"),
        (survey(node("server-2", certificate_problem="expired")), "unhealthy", "expired"),
        (survey(etcd=raft(**{"server-2": DOWN})), "unhealthy", "does not respond"),
        (survey(etcd=raft(**{"server-2": {"appliedIndex": 10}})), "unhealthy", "4990 entries behind"),
        (survey(etcd=raft(**{"server-2": {"leader": ""}})), "unhealthy", "has no leader"),
    ],
)
def test_a_machine_is_healthy_only_if_it_says_so_now(cluster, state, words):
    machine = cluster.machine("server-2")
    assert machine.state == state and words in "".join(machine.problems())
    assert {each.state for each in cluster.machines if each is not machine} == {"healthy"}


@pytest.mark.parametrize("first", [node("node-1", nodes=["node-1", "node-2"]), node("node-1", reports=False)])
def test_further_nodes_belong_to_the_first_machine(first):
    cluster = survey(first, node("node-2", ready="False", reports=False))
    assert [each.name for each in cluster.machines] == [*SERVERS, "worker"]
    assert cluster.machine("node-1").outages() == ["node node-2 is not ready"]


def test_facts_that_a_rollback_has_left_do_not_count():
    found = node("worker")
    assert facts_of(found) == facts("worker")
    del found["metadata"]["annotations"][STOPPED]  # as the earlier release does
    assert facts_of(found) is None


@pytest.mark.parametrize(
    "text",
    [
        "",
        "7",
        "[]",
        "[" * 5000,
        '{"version": 1}',
        '{"version": "1", "nodes": [1]}',
        '{"version": "1", "backup_time": -1}',
    ],
    ids=lambda text: text[:40],
)
def test_malformed_facts_make_only_their_machine_unknown(text):
    worker = node("worker")
    worker["metadata"]["annotations"][FACTS] = text
    assert [each.state for each in survey(worker).machines] == ["healthy"] * 3 + ["unknown"]


def test_facts_stay_text_and_may_have_later_fields():
    worker = node("worker")
    worker["metadata"]["annotations"][FACTS] = json.dumps({"version": "1\n\x1b[2Jforged", "later": [1]})
    assert facts_of(worker).version == "1 [2Jforged"
