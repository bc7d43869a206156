"""A node whose runtime, API server or disk fails."""

import os
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from unittest.mock import ANY, AsyncMock, Mock

import pytest

from kajitori.api.errors import NotFound
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import condition_of
from kajitori.client.interface import Disconnected
from kajitori.kubelet.node.eviction import Signal
from kajitori.kubelet.node.housekeeping import Housekeeping
from kajitori.kubelet.node.pod_usage import usage_by_pod
from kajitori.kubelet.runtime.interface import (
    ContainerUsage,
    HandlerFeatures,
    ImageRecord,
    RuntimeHealth,
    RuntimeUnavailable,
)
from tests.support.doubles import read_samples, running, write_files
from tests.support.kubelet.scenarios import container, events_of, restart
from tools.harness.fakes.node import pod_object


async def ready(node):
    found = next(
        each for each in (await node.client.get(NODE, "node-a"))["status"]["conditions"] if each["type"] == "Ready"
    )
    return found["status"], found["reason"], found["message"]


async def test_a_runtime_may_be_away_for_half_a_minute(node):
    node.runtime.health = AsyncMock(side_effect=RuntimeUnavailable())
    await node.advance(25)
    assert await ready(node) == ("True", "KubeletReady", "kubelet is posting ready status")
    await node.advance(8)
    assert await ready(node) == ("False", "KubeletNotReady", "container runtime is down")
    del node.runtime.health
    await node.advance(2)
    assert (await ready(node))[0] == "True"


async def test_registration_is_retried_and_has_the_configured_fields(node, monkeypatch):
    await node.client.delete(NODE, "node-a")
    monkeypatch.setattr(node.client, "create", AsyncMock(side_effect=Disconnected()))
    node.runtime.images = AsyncMock(
        return_value=[
            ImageRecord(id="i", tags=tags, digests=(), size_bytes=size)
            for size, tags in enumerate(((), ("small",), ("large",)))
        ]
    )
    await restart(
        node, provider_id="a://b", taints=({"key": "k", "effect": "NoSchedule"},), pods_per_core=99, max_pods=7
    )
    monkeypatch.undo()
    await node.advance(5)
    found = await node.client.get(NODE, "node-a")
    assert found["spec"] == {"providerID": "a://b", "taints": [{"key": "k", "effect": "NoSchedule"}]}
    assert found["metadata"]["annotations"] == {"volumes.kubernetes.io/controller-managed-attach-detach": "true"}
    status = found["status"]
    assert status["images"] == [{"names": ["large"], "sizeBytes": 2}, {"names": ["small"], "sizeBytes": 1}]
    assert (status["capacity"]["pods"], status["daemonEndpoints"]) == ("7", {"kubeletEndpoint": {"Port": 10250}})
    assert (
        status["nodeInfo"].items()
        >= {
            "containerRuntimeVersion": "containerd://fake",
            "operatingSystem": "linux",
            "kernelVersion": os.uname().release,
        }.items()
    )


async def test_an_existing_node_gets_new_labels_and_annotations(node):
    await restart(node, labels={"a": "1"}, annotations={"b": "2"})
    metadata = (await node.client.get(NODE, "node-a"))["metadata"]
    assert (metadata["labels"]["a"], metadata["labels"]["kubernetes.io/os"], metadata["annotations"]["b"]) == (
        "1",
        "linux",
        "2",
    )


@pytest.mark.parametrize("is_deleted", [False, True])
async def test_a_lease_that_another_has_changed_is_renewed(node, is_deleted):
    await node.client.patch(LEASE, "node-a", {"spec": {"holderIdentity": "other"}}, "kube-node-lease")
    if is_deleted:
        await node.client.delete(LEASE, "node-a", "kube-node-lease")
    await node.advance(10)
    found = await node.client.get(LEASE, "node-a", "kube-node-lease")
    assert found["spec"] == {"holderIdentity": "node-a", "leaseDurationSeconds": 40, "renewTime": ANY}
    assert found["metadata"]["ownerReferences"] == [{"apiVersion": "v1", "kind": "Node", "name": "node-a", "uid": ANY}]


@pytest.mark.parametrize("reference", ["data:1", "NOT VALID"])
async def test_disk_pressure_evicts_the_largest_user_whatever_image_volumes_name(node, reference):
    await node.create(pod_object("small", volumes=[{"name": "v", "image": {"reference": reference}}]))
    await node.create(pod_object())
    write_files(Path(node.runtime.sandbox_configs[-1].log_directory), {"main/0.log": "x" * 99999})
    config, events = replace(node.config, eviction_hard={"nodefs.available": "1Ei"}), Mock()
    assert await Housekeeping(config, node.runtime, node.clock, node.kubelet.workers.values, None, events).beat()
    await node.advance(3)
    assert [(await node.pod(name))["status"].get("reason") for name in ("small", "web")] == [None, "Evicted"]
    assert [each.split(".")[0] for each in await events_of(node)] == [
        "Evicted: The node was low on resource: ephemeral-storage"
    ]
    events.assert_called_once_with("Warning", "EvictionThresholdMet", "Attempting to reclaim ephemeral-storage")


async def test_inodes_and_processes_are_counted_by_container(node):
    pod = pod_object(
        containers=[container(volumeMounts=[{"name": "v", "mountPath": "/v"}])], volumes=[{"name": "v", "emptyDir": {}}]
    )
    uid, run = (await node.create(pod))["metadata"]["uid"], node.runtime.running("main").id
    node.runtime.used = [ContainerUsage(container_id=run, timestamp_s=1, disk_inodes_used=7)]
    write_files(
        node.config.cgroup_root, {f"memory{node.runtime.sandbox_configs[0].cgroup_parent}/{run}/cgroup.procs": "4 5"}
    )
    for kind, expected in ((Signal.INODES, {"main": 7 + 2, "": 1}), (Signal.PROCESSES, {"main": 2})):
        assert await usage_by_pod(
            kind, [node.kubelet.workers[uid].state], node.config, node.runtime, node.kubelet.sizes
        ) == {uid: expected}


async def test_a_large_log_is_rotated(node):
    await restart(node, log_bytes_max=10)
    await node.create(pod_object())
    write_files(Path(node.runtime.sandbox_configs[0].log_directory), {"main/0.log": "x" * 11})
    await node.advance(10)
    assert node.runtime.done("reopen_log") == [("main",)]


@pytest.mark.parametrize(("layer_kib", "log_kib", "is_evicted"), [(600, 0, False), (0, 600, False), (600, 600, True)])
async def test_a_containers_layer_and_logs_count_together_for_its_storage_limit(node, layer_kib, log_kib, is_evicted):
    """The pod has caused this eviction itself, so upstream sets no DisruptionTarget, which a Job would excuse."""
    pod = await node.create(pod_object(containers=[container(resources={"limits": {"ephemeral-storage": "1Mi"}})]))
    node.runtime.used = [
        ContainerUsage(container_id=node.runtime.running("main").id, timestamp_s=0, disk_used_bytes=layer_kib << 10)
    ]
    write_files(
        node.config.log_directory("default", "web", pod["metadata"]["uid"]), {"main/0.log": "x" * (log_kib << 10)}
    )
    await node.advance(15)
    pod = await node.pod()
    assert (pod["status"].get("reason") == "Evicted", condition_of(pod, "DisruptionTarget")) == (is_evicted, None)
    evictions = read_samples([node.kubelet.metrics.evictions.family])
    assert evictions.get("kubelet_evictions{eviction_signal=ephemeralpodfs.limit}", 0) == is_evicted


async def test_a_runtimes_own_problem_makes_the_node_unready(node):
    node.runtime.state_of_health = RuntimeHealth(runtime_problem="no snapshotter")
    await node.advance(11)
    status, _, message = await ready(node)
    assert status == "False" and message.endswith("RuntimeReady=false reason:RuntimeNotReady message:no snapshotter")


async def test_a_status_that_could_not_be_written_is_retried_soon_and_a_lost_node_is_registered_again(node):
    own = node.kubelet._registration
    own._reported, own._register = {"conditions": []}, AsyncMock()
    own._client = Mock(patch=AsyncMock(side_effect=[Disconnected(), NotFound("gone")]))
    assert (await own._report_status(), own._register.called) == (False, False)
    assert (await own._report_status(), own._register.called) == (True, True)


@pytest.mark.parametrize(("loop", "step"), [("_register", "_create_or_adopt"), ("_keep_lease", "_renew")])
async def test_requests_to_an_absent_api_server_back_off_exponentially(node, loop, step):
    await node.stop()
    own, times_s = node.kubelet._registration, []

    async def fail():
        times_s.append(node.clock.monotonic())
        raise Disconnected

    setattr(own, step, fail)
    async with running(getattr(own, loop)()):
        await node.clock.advance(3.5)
    assert [later - earlier for earlier, later in pairwise(times_s)] == pytest.approx([0.2, 0.4, 0.8, 1.6], abs=1e-3)


async def test_runtime_handlers_are_listed_by_name(node):
    node.runtime.state_of_health = RuntimeHealth(handlers=dict.fromkeys("bca", HandlerFeatures()))
    await node.advance(20)
    listed = (await node.client.get(NODE, "node-a"))["status"]["runtimeHandlers"]
    assert [each["name"] for each in listed] == ["a", "b", "c"]
