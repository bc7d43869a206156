"""When the node is under pressure, how long that lasts, and which pods are evicted."""

from unittest.mock import AsyncMock

import pytest

from kajitori.api.kinds.core import EVENT, NODE
from kajitori.api.meta import condition_is, condition_of
from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.images.garbage_collection import ImageCollector, ImageLimits
from kajitori.kubelet.node.eviction import (
    DEFAULT_MARKS,
    Availability,
    Pressure,
    PressureWatch,
    Signal,
    Threshold,
    eviction_message,
    marks_of,
    rejection_under,
    victim,
)
from kajitori.kubelet.node.headroom import read_headroom
from kajitori.kubelet.node.preemption import to_push_out
from kajitori.kubelet.runtime.interface import ContainerUsage, ImageRecord
from tools.harness.fakes.node import fake_node, pod_object

GIB, MIB = 1024**3, 1024**2


@pytest.mark.parametrize(
    ("headroom", "pressure"),
    [
        ({Signal.MEMORY: Availability(GIB, 8 * GIB), Signal.DISK: Availability(50 * GIB, 100 * GIB)}, Pressure()),
        ({Signal.MEMORY: Availability(99 * MIB, 8 * GIB)}, Pressure(memory=True)),
        ({Signal.DISK: Availability(GIB // 2, 100 * GIB)}, Pressure(disk=True)),
        ({Signal.DISK: Availability(3 * GIB, 100 * GIB)}, Pressure()),
        ({Signal.DISK: Availability(GIB // 2, 2 * GIB)}, Pressure()),
        ({Signal.INODES: Availability(4, 100)}, Pressure(disk=True)),
        ({Signal.IMAGE_DISK: Availability(GIB // 2, 100 * GIB)}, Pressure(disk=True)),
        ({Signal.PROCESSES: Availability(1, 100)}, Pressure()),
    ],
)
def test_pressure_is_detected_below_the_threshold(headroom, pressure):
    watch = PressureWatch(DEFAULT_MARKS, 0.0)
    assert bool(watch.observe(headroom, 0.0)) is bool(pressure.names)
    assert watch.pressure == pressure


def test_thresholds_follow_the_configuration():
    hard, soft = {"pid.available": "10%", "containerfs.available": "1%"}, {"memory.available": "1Gi"}
    marks = marks_of(hard, soft, {"memory.available": 90.0}, {"memory.available": "500Mi"})
    assert marks == (
        Threshold(Signal.PROCESSES, ("10%",)),
        Threshold(Signal.MEMORY, ("1Gi",), 90.0, "500Mi"),
    )
    assert marks_of(None, {}, {}, {}) == DEFAULT_MARKS


def test_soft_threshold_has_a_grace_period_and_a_minimum_reclaim():
    mark = Threshold(Signal.MEMORY, ("1Gi",), 90.0, "500Mi")
    watch = PressureWatch([mark], 300.0)

    def look(available, now_s):
        return bool(watch.observe({Signal.MEMORY: Availability(available, 8 * GIB)}, now_s)), watch.pressure.memory

    assert look(GIB - 1, 0) == (False, True)
    assert look(GIB + 1, 50) == (False, True)
    assert look(GIB - 1, 60) == (False, True)
    assert look(GIB - 1, 150) == (True, True)
    assert look(GIB + 400 * MIB, 160) == (True, True)
    assert look(GIB + 600 * MIB, 170) == (False, True)
    assert look(GIB + 600 * MIB, 459) == (False, True)
    assert look(GIB + 600 * MIB, 461) == (False, False)


def pod(uid, priority=0, **requests):
    resources = {"requests": {name.replace("_", "-"): amount for name, amount in requests.items()}}
    return {
        "metadata": {"uid": uid, "name": uid},
        "spec": {"priority": priority, "containers": [{"name": "c", "resources": resources}]},
    }


def test_disk_pressure_evicts_the_largest_disk_user():
    pods = [pod("database", memory="1Mi"), pod("writer", memory="1Gi"), pod("entitled", ephemeral_storage="100Gi")]
    used = {"database": MIB, "writer": 50 * GIB, "entitled": 90 * GIB}
    assert victim(pods, used, Signal.DISK)["metadata"]["uid"] == "writer"


def test_pid_pressure_evicts_by_priority_then_process_count():
    pods = [pod("few"), pod("many"), pod("important", priority=9)]
    assert victim(pods, {"few": 1, "many": 50, "important": 500}, Signal.PROCESSES)["metadata"]["uid"] == "many"


def test_eviction_message_names_containers_above_their_requests():
    mark = Threshold(Signal.MEMORY, ("100Mi",))
    greedy = pod("greedy", memory="50Mi")
    message = eviction_message(mark, Availability(90 * MIB, GIB), greedy, {"c": 60 * MIB})
    assert message == (
        "The node was low on resource: memory. Threshold quantity: 100Mi, available: 90Mi. "
        "Container c was using 60Mi, request is 50Mi, has larger consumption of memory. "
    )


@pytest.mark.parametrize(
    ("pressure", "pod", "taken"),
    [
        (Pressure(), pod("any"), True),
        (Pressure(memory=True), pod("modest"), False),
        (Pressure(memory=True), pod("burstable", memory="1Mi"), True),
        (Pressure(disk=True), pod("burstable", memory="1Mi"), False),
        (Pressure(disk=True), pod("critical", priority=2_000_000_000), True),
    ],
)
def test_node_under_pressure_restricts_admission(pressure, pod, taken):
    assert (rejection_under(pressure, pod) is None) is taken


def test_this_machine_can_be_measured(tmp_path):
    found = read_headroom(tmp_path, tmp_path)
    assert {Signal.MEMORY, Signal.DISK, Signal.IMAGE_DISK, Signal.PROCESSES} <= found.keys()
    assert all(0 < room.available <= room.capacity for room in found.values())


class Store:
    def __init__(self, *images):
        self.kept = {image.id: image for image in images}

    async def images(self):
        return list(self.kept.values())

    async def remove_image(self, name):
        del self.kept[name]


def image(name, digests=("r/x@sha256:1",)):
    return ImageRecord(id=name, tags=(f"r/{name}:1",), digests=digests, size_bytes=10)


async def test_images_are_deleted_until_the_disk_is_below_the_threshold():
    clock, used = VirtualClock(), {"old", "older", "busy"}
    store = Store(*map(image, ("old", "busy", "older")), image("loaded", ()))
    collector = ImageCollector(store, clock, ImageLimits(85, 80, 120.0), AsyncMock(return_value=used))
    await collector.collect(10, 100)
    used.discard("older")
    await clock.advance(300)
    await collector.collect(10, 100)
    used.discard("old")
    await clock.advance(300)
    store.kept["new"] = image("new")
    await collector.collect(84, 100)
    assert len(store.kept) == 5
    await collector.collect(88, 100)
    assert set(store.kept) == {"old", "busy", "loaded", "new"}
    await collector.remove_unused()
    assert set(store.kept) == {"busy", "loaded", "new"}
    await clock.advance(121)
    await collector.remove_unused()
    assert set(store.kept) == {"busy", "loaded"}


async def test_images_unused_beyond_the_maximum_age_are_deleted():
    clock, store = VirtualClock(), Store(image("unused"))
    collector = ImageCollector(store, clock, ImageLimits(max_age_s=3600.0), AsyncMock(return_value=()))
    assert await collector.collect(0, 100) == ["unused"]
    await clock.advance(3599)
    assert await collector.collect(0, 100) == ["unused"]
    await clock.advance(10)
    assert await collector.collect(0, 100) == []


def test_critical_pod_preempts_as_few_pods_as_possible():
    critical = pod("critical", priority=2_000_000_000, cpu="2")
    others = [pod("small", cpu="1"), pod("large", cpu="3"), pod("other-critical", priority=2_000_000_001, cpu="4")]

    def fits(left):
        return sum(int(o["spec"]["containers"][0]["resources"]["requests"]["cpu"]) for o in left) + 2 <= 8

    assert [p["metadata"]["uid"] for p in to_push_out(critical, others, fits)] == ["large"]
    assert to_push_out(pod("plain", cpu="2"), others, fits) == []
    assert to_push_out(critical, others, lambda left: False) == []


def busy(name, cpu, **spec):
    resources = {"requests": {"cpu": cpu}}
    return pod_object(name, containers=[{"name": "main", "image": "app:1", "resources": resources}], **spec)


async def test_critical_pod_preempts_others():
    async with fake_node() as node:
        cpus = int(node.kubelet._context.allocatable["cpu"])
        await node.create(busy("plain", f"{cpus * 1000 - 100}m"))
        await node.create(busy("vital", "500m", priority=2_000_001_000))
        await node.advance(2)
        pushed = (await node.pod("plain"))["status"]
        assert (pushed["phase"], pushed["reason"]) == ("Failed", "Preempting")
        assert condition_is({"status": pushed}, "DisruptionTarget")
        assert (await node.pod("vital"))["status"]["phase"] == "Running"


async def test_memory_pressure_evicts_one_pod_at_a_time():
    async with fake_node() as node:
        for name in ("small", "large", "larger"):
            await node.create(pod_object(name))
        runs = {record.labels["io.kubernetes.pod.name"]: record.id for record in node.runtime.found.values()}
        sizes = {"small": 1, "large": 500, "larger": 900}

        async def usage():
            return [
                ContainerUsage(container_id=runs[n], timestamp_s=1.0, memory_working_set_bytes=size * MIB)
                for n, size in sizes.items()
            ]

        node.runtime.usage = usage
        housekeeping = node.kubelet._housekeeping
        housekeeping.headroom = lambda: {Signal.MEMORY: Availability(50 * MIB, 8 * GIB)}
        await node.advance(10)
        assert [(await node.pod(name))["status"]["phase"] for name in sizes] == ["Running", "Running", "Failed"]
        found = await node.client.get(NODE, "node-a")
        assert condition_of(found, "MemoryPressure")["reason"] == "KubeletHasInsufficientMemory"
        await node.create(pod_object("late"))
        assert (await node.pod("late"))["status"]["reason"] == "Evicted"
        housekeeping.headroom = lambda: {Signal.MEMORY: Availability(GIB, 8 * GIB)}
        await node.advance(30)
        assert [(await node.pod(name))["status"]["phase"] for name in sizes] == ["Running", "Running", "Failed"]
        await node.kubelet._context.events.flush()
        reported = [
            e for e in (await node.client.list(EVENT, "default")).items if e["reason"] == "EvictionThresholdMet"
        ]
        assert reported[0]["message"] == "Attempting to reclaim memory"
