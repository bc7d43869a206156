"""An admitted update counts against the quota until it is stored."""

import pytest

from kajitori.api.kinds.core import POD
from kajitori.api.values.quantity import parse
from kajitori.apiserver.admission.quota_reservations import Reservation, Reservations, _stored
from kajitori.apiserver.admission.quota_sums import Sum
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.objects import FakeObjects


def test_larger_of_two_reservations_counts_until_the_object_changes():
    objects = FakeObjects()
    pod = objects.put(POD, {"metadata": {"name": "p", "namespace": "team", "uid": "u"}})
    reservations = Reservations(objects, VirtualClock(), lambda _: POD)
    for cpu, counted in (("2", "2"), ("1", "2"), ("3", "3")):
        reservations.add(
            "team", "u", Reservation(("", "pods"), pod["metadata"]["resourceVersion"], {"q": {"cpu": parse(cpu)}}), 10
        )
        assert reservations.active("team")["u"].usage == {"q": {"cpu": parse(counted)}}
    objects.put(POD, pod)
    assert reservations.active("team") == {}


@pytest.mark.parametrize(
    ("nanos", "stored"), [(2**63 - 1, 2**63 - 1), (2**63, str(2**63)), (-(2**63) - 1, str(-(2**63) - 1))]
)
def test_amount_beyond_64_bits_is_stored_as_text(nanos, stored):
    assert _stored(parse(f"{nanos}n"))[0] == stored


def test_deleted_pod_counts_until_its_grace_period_is_over():
    total = Sum({"metadata": {"name": "q"}, "spec": {"hard": {"pods": "1"}}}, lambda _: None)
    total._ends.append((10.0, "u"))
    for now_s, next_end_s in ((10.0, 10.0), (10.1, None)):
        total.expire(now_s)
        assert total.next_end_s == next_end_s
