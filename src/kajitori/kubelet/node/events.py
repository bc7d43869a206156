"""Records the events about the node itself: its start, its conditions, cordons and reboots."""

from kajitori.api.meta import Object, name_of, spec_of, status_of, value_at
from kajitori.client.events import NORMAL, WARNING, EventRecorder
from kajitori.client.interface import WatchEventType

_REASONS = {
    "MemoryPressure": {"False": "NodeHasSufficientMemory", "True": "NodeHasInsufficientMemory"},
    "DiskPressure": {"False": "NodeHasNoDiskPressure", "True": "NodeHasDiskPressure"},
    "PIDPressure": {"False": "NodeHasSufficientPID", "True": "NodeHasInsufficientPID"},
    "Ready": {"False": "NodeNotReady", "True": "NodeReady"},
}
"""The status Unknown comes from the node lifecycle controller, which records its own event."""
_BOOT_ID = ("status", "nodeInfo", "bootID")


def record_node_events(events: EventRecorder, change: WatchEventType, node: Object, old: Object | None) -> None:
    """Handle a change of the kubelet's own Node. `old` is None when it first sees it."""
    if change is WatchEventType.DELETED:
        return
    if old is None:
        events.event(node, NORMAL, "Starting", "Starting kubelet.")
    elif value_at(old, _BOOT_ID) not in (None, "", boot := value_at(node, _BOOT_ID)):
        events.event(node, WARNING, "Rebooted", f"Node {name_of(node)} has been rebooted, boot id: {boot}")
    before = ["NodeNotReady", "NodeSchedulable"] if old is None else _states(old)
    for reason in _states(node):
        if reason not in before:
            events.event(node, NORMAL, reason, f"Node {name_of(node)} status is now: {reason}")


def _states(node: Object) -> list[str]:
    reasons = (_REASONS.get(each["type"], {}).get(each["status"]) for each in status_of(node).get("conditions") or ())
    return [*filter(None, reasons), "NodeNotSchedulable" if spec_of(node).get("unschedulable") else "NodeSchedulable"]
