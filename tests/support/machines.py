"""The Nodes, Leases and etcd members of three servers and a worker, as the API shows them."""

from dataclasses import replace

from kajitori.api.objects.machines import MACHINE_IP
from kajitori.api.times import micro_timestamp
from kajitori.api.well_known import LABEL_ROLE_CONTROL_PLANE
from kajitori.machines.facts import MachineFacts, annotations_for
from kajitori.machines.model import build_survey, members_of

NOW_S = 1_800_000_000.0
SERVERS = ("node-1", "server-2", "server-3")
VIRTUAL_IP = "192.0.2.100"


def facts(name, **changes):
    found = MachineFacts(version="0.2.0", kubernetes_version="1.36", nodes=[name])
    if name in SERVERS:
        options = {"virtual-ip": VIRTUAL_IP}
        found = replace(found, etcd_member=name, options=options, holds_virtual_ip=name == "node-1")
    return replace(found, **changes)


def node(name, ready="True", reports=True, **changes):
    annotations = {MACHINE_IP: f"192.0.2.{SERVERS.index(name) + 1 if name in SERVERS else 9}"}
    annotations |= annotations_for(facts(name, **changes), "") if reports else {}
    labels = {LABEL_ROLE_CONTROL_PLANE: ""} if name in SERVERS else {}
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name, "labels": labels, "annotations": annotations},
        "spec": {},
        "status": {
            "conditions": [{"type": "Ready", "status": ready}],
            "nodeInfo": {"kubeletVersion": "v1.36.2+kajitori0.2.0", "bootID": "first"},
        },
    }


def lease(name, time_s=NOW_S):
    return {"metadata": {"name": name}, "spec": {"renewTime": micro_timestamp(time_s), "leaseDurationSeconds": 40}}


def raft(names=SERVERS, leader="node-1", **changes):
    """`changes` has the differing fields of members, by their names."""
    usual = {"votes": True, "responds": True, "leader": leader, "commitIndex": 5000, "appliedIndex": 5000}
    return {"leader": leader, "members": [{"name": name, **usual, **changes.get(name, {})} for name in names]}


def survey(*changed, without=(), leases=(), etcd=None):
    """The `changed` Nodes and the `leases` replace or join those of the healthy cluster."""
    nodes = {name: node(name) for name in (*SERVERS, "worker") if name not in without}
    nodes |= {each["metadata"]["name"]: each for each in changed}
    return build_survey(list(nodes.values()), [*map(lease, nodes), *leases], members_of(etcd or raft()), NOW_S)
