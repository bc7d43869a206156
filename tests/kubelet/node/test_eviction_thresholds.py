"""The rules of upstream's page "Node-pressure Eviction"."""

import pytest

from kajitori.kubelet.node.eviction import (
    Availability,
    Pressure,
    PressureWatch,
    Signal,
    eviction_message,
    marks_of,
    rejection_under,
)


@pytest.mark.parametrize(
    ("toleration", "admitted"),
    [
        ({}, True),
        ({"key": "node.kubernetes.io/memory-pressure", "effect": "NoSchedule"}, True),
        ({"key": "other"}, False),
        ({"effect": "NoExecute"}, False),
    ],
)
def test_a_best_effort_pod_may_tolerate_memory_pressure_but_no_other(toleration, admitted):
    pod = {
        "metadata": {},
        "spec": {"containers": [{"name": "c"}], "tolerations": [{"operator": "Exists", **toleration}]},
    }
    assert (rejection_under(Pressure(memory=True), pod) is None) is admitted
    assert rejection_under(Pressure(True, True, True), pod) == (
        "Evicted",
        "The node had condition: [MemoryPressure DiskPressure PIDPressure]. ",
    )


def test_eviction_goes_on_until_the_minimum_is_reclaimed():
    watch = PressureWatch(
        marks_of({"nodefs.available": "10%", "pid.available": "5"}, {}, {}, {"nodefs.available": "50"}), 0
    )
    for free, evicts in [(100, False), (99, True), (149, True), (150, False)]:
        headroom = {Signal.DISK: Availability(free, 1000)}
        assert (bool(watch.observe(headroom, 0)), watch.pressure.disk) == (evicts, evicts)


@pytest.mark.parametrize(
    ("name", "resource", "amount"),
    [
        ("memory.available", "memory", "2Ki"),
        ("nodefs.available", "ephemeral-storage", "2Ki"),
        ("imagefs.available", "ephemeral-storage", "2Ki"),
        ("nodefs.inodesFree", "inodes", "2048"),
        ("imagefs.inodesFree", "inodes", "2048"),
        ("pid.available", "pids", "2048"),
    ],
)
def test_the_message_blames_containers_only_for_resources_that_they_can_request(name, resource, amount):
    (mark,) = marks_of({name: "2048"}, {}, {}, {})
    spec = {
        "containers": [{"name": "modest", "resources": {"requests": {resource: "5"}}}],
        "initContainers": [{"name": "sidecar"}],
    }
    message = eviction_message(mark, Availability(1, 9000), {"spec": spec}, {"modest": 5, "sidecar": 1})
    blame = f"Container sidecar was using 1, request is 0, has larger consumption of {resource}. " * (amount == "2Ki")
    assert message == f"The node was low on resource: {resource}. Threshold quantity: {amount}, available: 1. {blame}"
