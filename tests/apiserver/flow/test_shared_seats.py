"""The seats of a server with several processes."""

import pytest

from kajitori.apiserver.bootstrap.flowcontrol import flow_control
from kajitori.apiserver.flow.control import FlowControl
from kajitori.apiserver.flow.limits import seat_limits, shared_out
from kajitori.apiserver.requests.interfaces import ANONYMOUS, Attributes
from kajitori.apiserver.siblings import Siblings, shared_memory
from kajitori.kit.clock import VirtualClock

SPECS = {obj["metadata"]["name"]: obj["spec"] for _, obj in flow_control() if obj["kind"] != "FlowSchema"}


def shares(count):
    memory = shared_memory(count)
    return [Siblings(number + 1, "", memory, None, VirtualClock()).share for number in range(count)]


@pytest.mark.parametrize("count", [2, 3, 7, 32])
def test_the_limits_of_the_processes_add_up_to_those_of_the_server(count):
    whole = seat_limits(600, SPECS)
    parts = [shared_out(whole, share) for share in shares(count)]
    assert {name: tuple(map(sum, zip(*(part[name] for part in parts), strict=True))) for name in whole} == whole
    assert all(each.lower <= each.nominal <= each.upper for part in parts for each in part.values())
    nominal = [sum(each.nominal for each in part.values()) for part in parts]
    assert max(nominal) - min(nominal) <= 1


def test_a_process_without_a_seat_of_a_level_serves_one_request_at_a_time():
    for share in shares(3):
        control = FlowControl(VirtualClock(), 1, share=share)
        flow = control.flow_of(Attributes(ANONYMOUS, "get", path="/x"))
        assert [control.enter(flow, 1, False) for _ in range(2)] == [True, False]
