"""`why` shows the comparison of the machines, with commands that do no harm."""

import pytest

from kajitori.api.objects.components import STOPPED
from tests.support.machines import SERVERS, node
from tests.why.snapshots import ask


def found(*changed):
    nodes = {name: node(name) for name in (*SERVERS, "worker")} | {each["metadata"]["name"]: each for each in changed}
    return [each.cause for each in ask(list(nodes.values())).result.findings]


def with_stopped(name, component):
    result = node(name)
    result["metadata"]["annotations"][STOPPED] = component
    return result


def test_machines_that_agree_have_no_finding():
    assert found() == []


def test_a_disagreement_is_one_finding_for_all_its_machines():
    (cause,) = found(node("server-2", holds_virtual_ip=True))
    assert (cause.case, cause.command) == ("several_holders", "") and "node-1, server-2" in cause.message


def test_a_full_disk_is_reported_at_its_machine():
    (cause,) = found(node("worker", is_disk_full=True))
    assert cause.root.name == "worker" and "disk is full" in cause.message


@pytest.mark.parametrize(
    ("name", "fix"), [("server-3", "kajitori node remove server-3"), ("worker", "delete the Node")]
)
def test_only_the_node_of_a_worker_may_be_deleted(name, fix):
    (cause,) = found(node(name, ready="Unknown"))
    assert fix in cause.fix and ("delete" in cause.fix) == (name == "worker")


def test_a_component_that_is_stopped_on_one_server_still_works():
    (cause,) = found(with_stopped("server-2", "scheduler"))
    assert "runs on another server" in cause.message and cause.fix.endswith("start scheduler` on server-2")
    causes = found(*(with_stopped(name, "scheduler") for name in SERVERS))
    assert causes and all("assigns no pods" in each.message for each in causes)
    assert found(with_stopped("worker", "kubelet"))[0].fix.endswith("kubelet worker` on worker")
