"""An admitted update counts against the quota until it is stored."""

from kajitori.api.kinds.core import POD
from kajitori.api.values.quantity import parse
from kajitori.apiserver.admission.quota_reservations import Reservation, Reservations
from kajitori.kit.clock import VirtualClock
from kajitori.testing.objects import FakeObjects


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
