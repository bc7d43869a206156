"""Counts requests and calls, and turns the counts into the record of a step."""

from array import array
from collections.abc import Mapping

from kajitori.sim.demand.flows import Flow

UNNAMED = ""
"""The name of the only operation of a service that declares none."""
_ADDED = (
    *("sent", "served", "failed", "unfinished", "overdue_change"),
    *("queued_s", "computing_s", "waited_s", "retries", "timeouts", "rejected", "wakeups"),
)


class Tally:
    """The requests of one operation, or the calls of one service to it."""

    def __init__(self, slo_s: float) -> None:
        self.flow = Flow()
        """The record of the present step."""
        self.open_since_s: dict[object, float] = {}
        """When each unfinished one began, the earliest first."""
        self._slo_s = slo_s
        self._overdue = 0

    def take_flow(self, now_s: float) -> Flow:
        """Complete the record of the step that ends now, and begin a new one."""
        flow = self.flow
        self.flow = Flow()
        flow.served = len(flow.latencies_s)
        flow.latencies_s = array("d", flow.latencies_s)  # a quarter of a list's memory
        flow.unfinished = overdue = len(self.open_since_s)
        # From the newest, so that a long queue costs no more than a short one.
        for since_s in reversed(self.open_since_s.values()):
            if now_s - since_s > self._slo_s:
                break
            overdue -= 1
        flow.overdue_change = overdue - self._overdue
        self._overdue = overdue
        return flow


def take_flows(by_operation: Mapping[str, Tally], now_s: float) -> Flow:
    """Return the record of all operations together, which includes that of each named one."""
    if UNNAMED in by_operation:
        return by_operation[UNNAMED].take_flow(now_s)
    together = Flow(latencies_s=array("d"))
    for name, tally in by_operation.items():
        flow = together.operations[name] = tally.take_flow(now_s)
        together.latencies_s.extend(flow.latencies_s)
        for count in _ADDED:
            setattr(together, count, getattr(together, count) + getattr(flow, count))
    return together
