"""Fields that a runtime class adds to the pods that name it."""

import orjson
import pytest

from kajitori.api.errors import Forbidden
from kajitori.api.kinds import core, node
from tests.support.apiserver.default_admission import DefaultAdmission, pod
from tests.support.apiserver.secured_server import secured_cluster


def admission_with(**runtime_class):
    admission = DefaultAdmission()
    admission.objects.put(node.RUNTIME_CLASS, {"metadata": {"name": "gvisor"}, "handler": "runsc", **runtime_class})
    return admission


def test_pod_gets_the_overhead_and_may_state_an_equal_quantity():
    admission = admission_with(overhead={"podFixed": {"cpu": "250m", "memory": "1Gi"}})
    assert admission.pod(runtimeClassName="gvisor")["overhead"] == {"cpu": "250m", "memory": "1Gi"}
    assert admission.pod(runtimeClassName="gvisor", overhead={"cpu": "0.25", "memory": "1024Mi"})
    with pytest.raises(Forbidden, match="Pod's Overhead doesn't match RuntimeClass's defined Overhead"):
        admission.pod(runtimeClassName="gvisor", overhead={"cpu": "1"})


def test_overhead_comes_from_a_class_alone():
    for spec in ({}, {"runtimeClassName": "gvisor"}):
        with pytest.raises(Forbidden, match="Pod Overhead set without corresponding RuntimeClass defined Overhead"):
            admission_with().pod(overhead={"cpu": "1"}, **spec)


def test_empty_overhead_counts_as_given():
    for spec in ({}, {"runtimeClassName": "gvisor"}):
        with pytest.raises(Forbidden, match="Pod Overhead set without corresponding RuntimeClass defined Overhead"):
            admission_with().pod(overhead={}, **spec)
    assert not admission_with(overhead={}).pod(runtimeClassName="gvisor", overhead={})["overhead"]
    with pytest.raises(Forbidden, match="Pod's Overhead doesn't match RuntimeClass's defined Overhead"):
        admission_with(overhead={}).pod(runtimeClassName="gvisor", overhead={"cpu": "1"})


async def test_only_admission_sees_empty_overhead(tmp_path):
    pods = "/api/v1/namespaces/team/pods"

    async with secured_cluster(tmp_path) as cluster:
        spec = {"containers": [{"name": "c", "image": "i"}]}
        rejected = await cluster.ask(
            "root", "POST", pods, {"metadata": {"name": "a"}, "spec": {**spec, "overhead": {}}}
        )
        assert rejected.status == 403
        path = "/apis/node.k8s.io/v1/runtimeclasses"
        await cluster.make(path, {"metadata": {"name": "empty"}, "handler": "h", "overhead": {}})
        made = {"metadata": {"name": "a"}, "spec": {**spec, "runtimeClassName": "empty", "overhead": {}}}
        created = await cluster.ask("root", "POST", pods, made)
        assert created.status == 201
        pod = orjson.loads(created.body)
        assert "overhead" not in pod["spec"]
        pod["spec"]["overhead"] = {}
        updated = await cluster.ask("root", "PUT", f"{pods}/a", pod)
        assert updated.status == 200
        del pod["spec"]["overhead"]
        assert orjson.loads(updated.body) == pod


def test_an_unknown_class_is_rejected():
    with pytest.raises(Forbidden, match='pod rejected: RuntimeClass "kata" not found'):
        admission_with().pod(runtimeClassName="kata")


def test_pod_gets_the_scheduling_constraints_of_its_class():
    gpu = {"key": "gpu", "operator": "Exists"}
    admission = admission_with(scheduling={"nodeSelector": {"sandbox": "yes"}, "tolerations": [gpu]})
    own = {"key": "gpu", "operator": "Equal", "value": "a", "effect": "NoSchedule"}
    spec = admission.pod(runtimeClassName="gvisor", nodeSelector={"disk": "ssd"}, tolerations=[own])
    assert spec["nodeSelector"] == {"disk": "ssd", "sandbox": "yes"}
    assert [t for t in spec["tolerations"] if t["key"] == "gpu"] == [gpu]  # it includes the pod's own toleration
    with pytest.raises(Forbidden, match=r"nodeSelector\[sandbox\] = yes; pod.spec.nodeSelector\[sandbox\] = no"):
        admission.pod(runtimeClassName="gvisor", nodeSelector={"sandbox": "no"})


def test_class_with_empty_scheduling_deduplicates_tolerations():
    gpu = {"key": "gpu", "operator": "Exists"}
    for scheduling, kept in (({"scheduling": {}}, 1), ({}, 2)):
        spec = admission_with(**scheduling).pod(runtimeClassName="gvisor", tolerations=[gpu, gpu])
        assert spec["tolerations"].count(gpu) == kept


def test_updates_are_not_mutated():
    old = pod(runtimeClassName="gone")
    assert DefaultAdmission().admit(core.POD, old, old)["spec"]["runtimeClassName"] == "gone"
