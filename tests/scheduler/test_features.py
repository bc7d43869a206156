"""Features that nodes declare (KEP-5328)."""

from kajitori.scheduler.explain.near_misses import near_misses
from tests.scheduler.conftest import make_node


def test_a_pod_that_needs_a_feature_runs_only_on_a_node_that_declares_it(placer, pod):
    restarting = pod()
    restarting["spec"]["containers"][0]["restartPolicyRules"] = [{"action": "RestartAllContainers"}]
    placer.node("old")
    assert (
        placer.decide(restarting).message == "0/1 nodes are available: 1 node(s) didn't match Pod's required features."
    )
    new = make_node("new", cpu="1")
    new["status"]["declaredFeatures"] = ["RestartAllContainersOnContainerExits"]
    placer.nodes.put_node(new)
    assert (placer.decide(restarting).node, placer.decide(pod()).node) == ("new", "old")


def test_a_near_miss_names_the_missing_feature(placer, pod):
    (restarting := pod())["spec"]["containers"][0]["restartPolicyRules"] = [{"action": "RestartAllContainers"}]
    placer.node("old")
    (obstacle,) = near_misses(placer.view(restarting), placer.profile, placer.cluster)[0]["obstacles"]
    assert "RestartAllContainersOnContainerExits" in obstacle["problem"] and "upgrade" in obstacle["fix"]
