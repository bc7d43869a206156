"""Finished, evicted and deleted pods free their resources, and pressure ends with the culprit alone."""

import json
from itertools import count
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.kinds.core import POD
from kajitori.kubelet.cgroups.limits import pod_cgroup
from kajitori.kubelet.cgroups.usage import Memory
from kajitori.kubelet.images.garbage_collection import ImageCollector, ImageLimits
from kajitori.kubelet.node.eviction import Availability, Signal
from kajitori.kubelet.node.headroom import read_headroom
from kajitori.kubelet.node.housekeeping import RESERVE_PIECES, Housekeeping
from kajitori.kubelet.pods import tear_down
from kajitori.kubelet.pods.state import PodEnd
from kajitori.kubelet.runtime.interface import ContainerUsage, ImageRecord, RuntimeFailure
from kajitori.kubelet.volumes.pod_volumes import PodVolumes
from tests.support.kubelet.scenarios import container, restart
from tools.harness.fakes.node import pod_object

GIB = 1024**3


@pytest.fixture
def layers(node, monkeypatch):
    """The GiB in the layer of each container by its name, on a disk of 10 GiB. As in containerd, a layer lasts until
    its container is removed, and is measured every 10 s."""
    sizes, measured = {}, {}

    def measure():
        for each in node.runtime.found.values():
            measured[each.id] = {
                "disk_used_bytes": int(sizes.get(each.name, 0) * GIB),
                "disk_measured_s": node.clock.now(),
            }
        node.clock.call_later(10, measure)

    async def usage():
        never = {"disk_measured_s": 0}
        return [
            ContainerUsage(container_id=key, timestamp_s=0, **measured.get(key, never)) for key in node.runtime.found
        ]

    def headroom(_self):
        used = sum(sizes.get(each.name, 0) for each in node.runtime.found.values())
        return {Signal.DISK: Availability(int((10 - used) * GIB), 10 * GIB)}

    node.runtime.usage = usage
    node.clock.call_later(9.5, measure)
    monkeypatch.setattr(Housekeeping, "headroom", headroom)
    return sizes


async def run(node, *names, **spec):
    return [await node.create(pod_object(name, containers=[container(name)], **spec)) for name in names]


async def phases(node):
    return {pod["metadata"]["name"]: pod["status"]["phase"] for pod in (await node.client.list(POD)).items}


@pytest.mark.parametrize(
    ("end", "left"),
    [("finished", {"containers", "logs", "directory"}), ("evicted", {"directory"}), ("deleted", set())],
)
async def test_each_end_frees_its_list(node, monkeypatch, end, left):
    monkeypatch.setattr(tear_down, "end_cgroup", end_cgroup := AsyncMock())
    main = container(volumeMounts=[{"name": "scratch", "mountPath": "/scratch"}])
    volumes = [{"name": "scratch", "emptyDir": {}}]
    pod = await node.create(pod_object(containers=[main], volumes=volumes, restartPolicy="Never"))
    uid = pod["metadata"]["uid"]
    if end == "finished":
        node.runtime.exit(node.runtime.running("main").id, 0)
    elif end == "evicted":
        node.kubelet.workers[uid].stop(PodEnd("Evicted", "no room"))
    else:
        await node.client.delete(POD, "web", "default")
    await node.advance(5)
    held = {
        "containers": node.runtime.found or node.runtime.boxes,
        "logs": list(node.config.pod_logs_dir.iterdir()),
        "volumes": (node.config.pod_dir(uid) / "volumes").exists(),
        "directory": node.config.pod_dir(uid).exists(),
    }
    assert {name for name, holds in held.items() if holds} == left
    end_cgroup.assert_awaited_with(pod_cgroup(node.config.cgroup, pod), node.config.cgroup_root)


async def test_only_the_pod_that_has_just_filled_the_disk_is_evicted(node, layers):
    layers["quiet"] = 0.1
    await run(node, "quiet", "hog")
    await node.advance(14)
    layers["hog"] = 9.8
    node.runtime.ignores_sigterm.add("hog")
    await node.advance(400)
    assert await phases(node) == {"hog": "Failed", "quiet": "Running"}
    assert not node.kubelet._housekeeping.pressure.disk


async def test_the_status_of_an_evicted_pod_outlasts_its_containers_and_the_agent(node, layers):
    layers["hog"] = 9.9
    await run(node, "hog")
    await node.advance(60)
    status = (await node.pod("hog"))["status"]
    assert status["containerStatuses"][0]["state"]["terminated"]["exitCode"] == 143
    await restart(node)
    await node.advance(60)
    assert ((await node.pod("hog"))["status"], node.runtime.found) == (status, {})


async def test_finished_pods_are_reclaimed_before_any_eviction(node, layers):
    layers["job"] = 9.9
    node.runtime.ends_at_once["job"] = 0
    await run(node, "quiet", "job", restartPolicy="Never")
    await node.advance(60)
    assert await phases(node) == {"job": "Succeeded", "quiet": "Running"}
    assert [each.name for each in node.runtime.found.values()] == ["quiet"]


async def test_the_layer_of_a_crashed_container_counts_for_its_pod(node, layers):
    layers |= {"quiet": 0.1, "hog": 4.9}
    await run(node, "quiet", "hog")
    node.runtime.ends_at_once["hog"] = 1
    node.runtime.exit(node.runtime.running("hog").id, 1)
    await node.advance(90)
    assert await phases(node) == {"hog": "Failed", "quiet": "Running"}


async def test_a_volume_that_cannot_be_unmounted_does_not_keep_the_disk_full(node, layers, monkeypatch):
    monkeypatch.setattr(PodVolumes, "tear_down", AsyncMock(side_effect=OSError("busy")))
    layers["hog"] = 9.9
    await run(node, "quiet", "hog")
    await node.advance(120)
    assert [each.name for each in node.runtime.found.values()] == ["quiet"]
    assert (await phases(node))["quiet"] == "Running"


async def test_the_next_victim_waits_for_the_grace_period_of_the_last(node, layers):
    soft = {"nodefs.available": "1Gi"}
    await restart(node, eviction_hard={}, eviction_soft=soft, eviction_max_pod_grace_s=90)
    layers["hog"] = 9.9
    node.runtime.ignores_sigterm.add("hog")
    await run(node, "quiet", "hog", terminationGracePeriodSeconds=90)
    await node.advance(200)
    assert await phases(node) == {"hog": "Failed", "quiet": "Running"}


async def test_a_static_pod_is_not_evicted_for_its_own_limit(node, layers, tmp_path):
    limited = container(resources={"limits": {"ephemeral-storage": "1Mi"}})
    (tmp_path / "web.json").write_text(json.dumps(pod_object(containers=[limited])))
    layers["main"] = 1
    await restart(node, static_pod_path=tmp_path)
    await node.advance(60)
    assert await phases(node) == {"web-node-a": "Running"}


def test_memory_also_runs_out_at_the_limit_of_a_cgroup(tmp_path):
    cgroups = [Memory(working_set_bytes=900, limit_bytes=0), Memory(working_set_bytes=900, limit_bytes=1000)]
    assert read_headroom(tmp_path, tmp_path, cgroups)[Signal.MEMORY] == Availability(100, 1000)


async def test_an_eviction_that_stalls_on_a_full_disk_gets_reserved_space(node, layers, monkeypatch):
    async def stop_if_there_is_space(*arguments):
        if len(list(node.config.containerd.root.iterdir())) == RESERVE_PIECES:
            raise RuntimeFailure("no space left on device")
        await stop_container(*arguments)

    stop_container = node.runtime.stop_container
    monkeypatch.setattr(node.runtime, "stop_container", stop_if_there_is_space)
    node.config.containerd.root.mkdir()
    await run(node, "quiet", "hog")
    await node.advance(10)
    layers["hog"] = 10
    await node.advance(400)
    assert await phases(node) == {"hog": "Failed", "quiet": "Running"}
    assert len(list(node.config.containerd.root.iterdir())) == RESERVE_PIECES


@pytest.mark.parametrize(("free_gib", "is_released"), [(0, True), (0.1, False)])
async def test_a_deletion_that_stalls_gets_reserved_space_only_on_a_full_disk(
    node, layers, monkeypatch, free_gib, is_released
):
    async def stop_if_there_is_space(*arguments):
        if len(list(node.config.containerd.root.iterdir())) == RESERVE_PIECES:
            raise RuntimeFailure("no space left on device")
        await stop_container(*arguments)

    stop_container = node.runtime.stop_container
    monkeypatch.setattr(node.runtime, "stop_container", stop_if_there_is_space)
    node.config.containerd.root.mkdir()
    await run(node, "hog", terminationGracePeriodSeconds=30)
    await node.advance(10)
    layers["hog"] = 10 - free_gib
    await node.client.delete(POD, "hog", "default")
    await node.advance(25)
    assert len(list(node.config.containerd.root.iterdir())) == RESERVE_PIECES
    await node.advance(100)
    assert bool(await phases(node)) is not is_released


async def test_an_image_in_use_is_kept_although_time_passes_between_two_readings_of_the_clock():
    images = [ImageRecord(id=name, tags=(), digests=(f"a@{name}",), size_bytes=1) for name in ("used", "unused")]
    runtime, clock = AsyncMock(images=AsyncMock(return_value=images)), Mock(monotonic=count().__next__)
    collector = ImageCollector(runtime, clock, ImageLimits(), AsyncMock(return_value={"used"}))
    assert await collector.remove_unused() == {"unused"}
