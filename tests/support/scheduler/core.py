"""A scheduling core with nodes, and a driver that binds every pod at once."""

from math import inf

from kajitori.kit.clock import VirtualClock
from kajitori.scheduler.core import SchedulingCore
from kajitori.scheduler.decide import Profile
from tests.scheduler.conftest import make_node


def core_with(*plugins, nodes="ab", profile=None, cpu="4"):
    profile = (profile or Profile()).with_plugins(*plugins)
    core = SchedulingCore(VirtualClock(), {"default-scheduler": profile}, unschedulable_max_s=inf)
    for name in nodes:
        core.put_node(make_node(name, cpu=cpu))
    return core


def drain(core, *pods):
    for pod in pods:
        core.put_pod(pod)
    attempts = []
    while found := core.schedule_next():
        attempts += found
        for attempt in found:
            if attempt.node and not attempt.waits:
                core.confirm(attempt.pod.uid)
    return attempts


def placed(attempts):
    return {attempt.pod.name: attempt.node for attempt in attempts if attempt.node}
