"""Dashboards and alerts find the kubelet's metrics by the names and labels of upstream's metrics reference."""

import re

from kajitori.api.kinds.core import POD
from kajitori.kubelet.metrics import AgentMetrics, rejection_labels
from tests.support.doubles import read_samples
from tests.support.kubelet.scenarios import container
from tools.harness.fakes.node import pod_object


async def test_a_pods_life_is_counted(node):
    main = container(
        image="new:1", readinessProbe={"exec": {"command": ["a"]}}, volumeMounts=[{"name": "v", "mountPath": "/v"}]
    )
    node.runtime.reject["run_sandbox"] = "busy"
    uid = (
        await node.create(pod_object(containers=[main], volumes=[{"name": "v", "emptyDir": {}}], restartPolicy="Never"))
    )["metadata"]["uid"]
    node.runtime.reject = {"create_container": "busy"}
    await node.advance(5)
    node.runtime.reject = {}
    await node.create(pod_object("large", containers=[container(resources={"requests": {"cpu": "9999"}})]))
    await node.advance(15)
    probes = read_samples(node.kubelet.metrics.probe_families())
    assert probes[
        f"prober_probe_total{{probe_type=Readiness,result=successful,container=main,pod=web,namespace=default,pod_uid={uid}}}"
    ]
    assert probes["prober_probe_duration_seconds_count{probe_type=Readiness,container=main,pod=web,namespace=default}"]
    await node.client.delete(POD, "web", "default")
    await node.advance(5)
    found = read_samples(node.kubelet.metrics.families())
    assert [each for each in COUNTED if not found.get(f"kubelet_{each}")] == []
    assert found["kubelet_run_podsandbox_duration_seconds_sum{runtime_handler=}"] == 0
    assert 10 < found["kubelet_pod_start_duration_seconds_sum"] < 20
    assert found[
        "storage_operation_duration_seconds_count"
        "{volume_plugin=kubernetes.io/empty-dir,operation_name=volume_mount,status=success,migrated=false}"
    ]
    assert read_samples(node.kubelet.metrics.probe_families()) == {}, "series end with their pod"


COUNTED = (
    "started_pods_total",
    "started_pods_errors_total",
    "run_podsandbox_errors_total{runtime_handler=}",
    "started_containers_total{container_type=container}",
    "started_containers_errors_total{code=CreateContainerError,container_type=container}",
    "terminated_containers_total{container_type=container,exit_code=143,reason=Error}",
    "admission_rejections_total{reason=OutOfcpu}",
    "image_pull_duration_seconds_count{image_size_in_bytes=0-10MB}",
    "pod_start_total_duration_seconds_count",
    "pod_worker_duration_seconds_count{operation_type=sync}",
    "pleg_relist_duration_seconds_count",
)


def test_rare_events_have_upstreams_names():
    metrics = AgentMetrics()
    for counter in (metrics.runtime_errors, metrics.evictions, metrics.preemptions, metrics.provider_errors):
        counter.add("a")
    for histogram in (metrics.runtime, metrics.providers):
        histogram.add(1, "a")
    found = {name.removeprefix("kubelet_") for name, value in read_samples(metrics.families()).items() if value == 1}
    assert found > {
        *(
            f"runtime_operations_{each}{{operation_type=a}}"
            for each in ("total", "errors_total", "duration_seconds_sum")
        ),
        *(f"credential_provider_plugin_{each}{{plugin_name=a}}" for each in ("errors_total", "duration_sum")),
        "evictions{eviction_signal=a}",
        "preemptions{preemption_signal=a}",
    }


def test_unbounded_reasons_are_combined():
    assert [rejection_labels(each) for each in ("OutOfa.test/gpu", "New")] == ["OutOfExtendedResources", "Other"]


def test_a_deleted_pod_leaves_the_probe_metrics_of_its_namesake():
    found = AgentMetrics()
    for namespace in ("gone", "kept"):
        found.probe_durations.add(1, "Liveness", "main", "web", namespace)
    found.forget_probes({"metadata": {"name": "web", "namespace": "gone", "uid": "u"}})
    assert set(re.findall(r"namespace=(\w+)", str(read_samples(found.probe_families())))) == {"kept"}
