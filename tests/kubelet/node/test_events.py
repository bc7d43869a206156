"""A node reports its start and each change of its state once."""

from unittest.mock import Mock

from kajitori.client.interface import WatchEventType
from kajitori.kubelet.node.events import record_node_events


def node(ready, disk="False", boot="1", **spec):
    conditions = [{"type": "DiskPressure", "status": disk}, {"type": "Ready", "status": ready}]
    return {"metadata": {"name": "n"}, "spec": spec, "status": {"conditions": conditions, "nodeInfo": {"bootID": boot}}}


def test_events_follow_the_life_of_a_node():
    old = None
    for new, reasons in (
        (node("False"), "Starting NodeHasNoDiskPressure"),
        (node("True"), "NodeReady"),
        (node("True"), ""),
        (node("True", unschedulable=True), "NodeNotSchedulable"),
        (node("False", "True"), "NodeHasDiskPressure NodeNotReady NodeSchedulable"),
        (node("Unknown", "Unknown"), ""),
        (node("True", boot="2"), "Rebooted NodeHasNoDiskPressure NodeReady"),
    ):
        record_node_events(events := Mock(), WatchEventType.MODIFIED, new, old)
        assert [call.args[2] for call in events.event.call_args_list] == reasons.split()
        old = new
