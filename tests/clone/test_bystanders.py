"""Holding a pod on its node adds tolerations, and takes nothing from the pod."""

import pytest

from tests.support.clone import managed, stored

OWN = {"key": "team", "operator": "Exists", "effect": "NoSchedule"}


@pytest.mark.parametrize(("effect", "added"), [("NoExecute", ["repair"]), ("NoSchedule", [])])
def test_pod_on_a_tainted_node_keeps_its_tolerations(effect, added):
    node = stored(managed(), "Node").popitem()[1]
    node |= {"metadata": {"name": "tainted"}, "spec": {"taints": [{"key": "repair", "effect": effect}]}}
    node["status"]["conditions"] = [{"type": "Ready", "status": "True"}]
    spec = {"nodeName": "tainted", "containers": [{"name": "c", "image": "i"}], "tolerations": [OWN]}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "held", "namespace": "default"}, "spec": spec}
    tolerations = stored(managed(node, pod | {"status": {"phase": "Running"}}), "Pod")["held"]["spec"]["tolerations"]
    assert tolerations == [*({"key": key, "operator": "Exists", "effect": effect} for key in added), OWN]
