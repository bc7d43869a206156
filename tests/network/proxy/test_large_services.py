"""A change of one endpoint costs about the same in a large Service, and gives the same result as a fresh start."""

import random
from types import SimpleNamespace
from unittest.mock import Mock

from kajitori.api.meta import ObjectKey
from kajitori.network.kernel.tables.ruleset import difference
from kajitori.network.proxy import endpoints
from kajitori.network.proxy.endpoints import NodeView
from kajitori.network.proxy.rules import RuleConfig, compile_service
from kajitori.network.proxy.services import CompiledServices
from kajitori.network.proxy.table import ENDPOINTS, TABLE
from kajitori.network.proxy.union import Union

KEY, CONFIG = ObjectKey("shop", "web"), RuleConfig(NodeView("n0"))
SERVICE = {"metadata": KEY._asdict(), "spec": {"clusterIP": "10.96.0.9", "ports": [{"port": 80}]}}
TCP = ENDPOINTS["tcp"]


def make_slice(numbers, unready=()):
    entries = [
        {
            "addresses": [f"10.244.{number // 250}.{number % 250}"],
            "nodeName": f"n{number % 50}",
            "conditions": {"ready": number not in unready},
        }
        for number in numbers
    ]
    return {"metadata": {}, "addressType": "IPv4", "ports": [{"port": 8080}], "endpoints": entries}


def follow(slices):
    compiled = CompiledServices(Mock(), CONFIG)
    compiled.services, compiled.slices = {KEY: SERVICE}, SimpleNamespace(of=lambda _: list(slices))
    compiled.update([KEY])
    return compiled


def test_one_endpoint_less_reads_one_slice_and_changes_two_elements(monkeypatch):
    slices = [make_slice(range(first, first + 100)) for first in range(0, 1000, 100)]
    compiled, union = follow(slices), Union()
    before = compiled.rules[KEY]
    union.put(KEY, before)
    union.settle()
    monkeypatch.setattr(endpoints, "_of_entry", read := Mock(wraps=endpoints._of_entry))
    slices[0] = make_slice(range(100), unready={1})
    compiled.update([KEY])
    union.put(KEY, compiled.rules[KEY])
    assert read.call_count == 100
    assert len(union.touched.maps[TCP]) == 2
    assert len(difference(TABLE, before, compiled.rules[KEY])) < 1000


def test_after_any_changes_every_number_leads_to_one_of_a_fresh_start_s_endpoints():
    rng, slices = random.Random(0), [make_slice(range(first, first + 50)) for first in range(0, 200, 50)]
    compiled = follow(slices)
    for _ in range(60):
        place = rng.randrange(len(slices))
        # Neighbours overlap, as slices do while an endpoint moves.
        numbers = rng.sample(range(50 * place, 50 * place + 60), rng.choice([0, 30, 45, 50]))
        slices[place] = make_slice(numbers, unready=numbers[:3])
        compiled.update([KEY])
        running, fresh = compiled.rules[KEY], compile_service(SERVICE, slices, CONFIG)
        assert (running.chains, running.elements) == (fresh.chains, fresh.elements)
        assert running.maps.get(TCP, {}).keys() == fresh.maps.get(TCP, {}).keys()
        assert sorted(running.maps.get(TCP, {}).values()) == sorted(fresh.maps.get(TCP, {}).values())
