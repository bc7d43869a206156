"""The cost of a step follows the size of its input: never a number in it, nor the product of its lists.

The inputs are so large that a step which breaks this rule runs into the timeout.
"""

import asyncio
import tracemalloc
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.columns.networks import _endpoints
from kajitori.api.errors import Forbidden
from kajitori.api.expressions.type_checking import expression_warnings
from kajitori.api.kinds.core import NODE, POD
from kajitori.api.kinds.rbac import ROLE
from kajitori.api.objects.pods import find_clashing_ports
from kajitori.api.registry import Registry
from kajitori.api.selectors import parse_label_selector
from kajitori.api.validation.checks import distinct
from kajitori.api.values import quantity
from kajitori.api.values.expansion import expand, references
from kajitori.apiserver.authz.escalation import reject_uncovered
from kajitori.apiserver.authz.rules import Rule
from kajitori.apiserver.customresources.definitions import CustomResourceDefinitions
from kajitori.controllers.endpoints.mirroring import groups_of
from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.server.logs import LogOptions, read_log
from kajitori.network.envoy.resources.patterns import reason_against
from kajitori.network.policy import documents
from kajitori.network.policy.allowed import allowed
from kajitori.scheduler.model.terms import AffinityTerm, anchor_choices
from kajitori.testing import simulated_cluster

pytestmark = pytest.mark.timeout(60)
NAMES = [f"n{number}" for number in range(2000)]


def test_long_invalid_quantity_is_rejected():
    with pytest.raises(ValueError, match="must match"):
        quantity.parse("0" * 100_000 + "x")


def test_unclosed_references_stay_as_written():
    rest = "$(" * 500_000
    assert (expand(f"$(A){rest}$$", {"A": "a"}), references(f"$(A){rest}")) == (f"a{rest}$", {"A"})


@pytest.mark.parametrize("path", ["/[" + r"\d" * 100, "/" + "[" * 200_000], ids=["escapes", "brackets"])
def test_ingress_path_with_an_unclosed_set_is_rejected(path):
    assert "missing ]" in reason_against(path, pattern=True)


def test_duplicate_is_found_in_a_long_list():
    assert len(list(distinct(("path", str(number)) for number in (*range(300_000), 0)))) == 1


def test_host_ports_are_not_compared_in_pairs():
    wanted, taken = ([(protocol, "192.0.2.1", port) for port in range(1, 65536)] for protocol in ("TCP", "UDP"))
    assert list(find_clashing_ports(wanted, [*taken, wanted[-1]])) == wanted[-1:]


def test_role_with_too_many_combinations_is_rejected_unless_its_writer_has_the_same_rule():
    rule, role = Rule(*[frozenset(NAMES)] * 4), {"metadata": {"name": "wide"}}
    reject_uncovered(ROLE, role, Mock(), [rule], (rule,))
    with pytest.raises(Forbidden, match="too many permissions"):
        reject_uncovered(ROLE, role, Mock(), [Rule(*[frozenset("*")] * 3)], (rule,))


def test_policy_is_checked_against_the_kinds_that_exist():
    rule = {"apiGroups": ["", *NAMES], "apiVersions": ["v1", *NAMES], "resources": ["pods", *NAMES]}
    spec = {"validations": [{"expression": "object.missing"}], "matchConstraints": {"resourceRules": [rule]}}
    (warning,) = expression_warnings({"spec": spec}, Registry())
    assert "Kind=Pod" in warning["warning"]


def test_affinity_term_is_not_indexed_for_each_pair_of_namespace_and_value():
    term = AffinityTerm(frozenset(NAMES), None, parse_label_selector("app in (a,b)"))
    assert sorted(*anchor_choices(term)) == [("", "app", "a"), ("", "app", "b")]


def test_addresses_of_endpoints_are_not_multiplied_by_their_ports():
    addresses = [{"ip": f"10.0.{number // 250}.{number % 250}"} for number in range(1000)]
    endpoints = {"subsets": [{"addresses": addresses, "ports": [{"name": name, "port": 1} for name in NAMES]}]}
    tracemalloc.start()
    try:
        cell, (group,) = _endpoints(endpoints), groups_of(endpoints)
        _, peak_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert cell == "10.0.0.0:1,10.0.0.1:1,10.0.0.2:1 + 1999997 more..."
    assert (len(group.endpoints), len(group.ports)) == (1000, 2000)
    assert peak_bytes < 8 << 20


def test_overlapping_port_ranges_of_a_network_policy_are_joined():
    ports = tuple(documents.Port("TCP", first, 65535) for first in range(1, 50_000))
    rule = documents.Rule(documents.PeerSet(peers=frozenset([documents.EVERY_POD])), ports)
    (segment,) = allowed([rule], documents.Direction.INGRESS, {}).segments["TCP"]
    assert (segment.first, segment.last) == (1, 65535)


async def test_other_tasks_run_while_log_lines_are_skipped(tmp_path):
    (tmp_path / "0.log").write_text("2027-01-01T00:00:00.000000000Z stdout F line\n" * 2000)
    other = asyncio.create_task(AsyncMock()())
    log = read_log(tmp_path / "0.log", LogOptions(stream=b"stderr"), Mock(), Mock(), Mock())
    assert [chunk async for chunk in log] == []
    assert other.done()


async def test_crd_that_cannot_be_deleted_does_not_stop_the_next():
    clock = VirtualClock()
    definitions = Mock(_work=asyncio.Event(), _clock=clock, _leaving=["stuck", "next"], _rejected=[])
    definitions._clean_up = AsyncMock(side_effect=Forbidden("denied"))
    definitions._work.set()
    task = asyncio.create_task(CustomResourceDefinitions.run(definitions))
    await clock.settle()
    task.cancel()
    definitions._clean_up.assert_awaited_with("next")


async def test_numbers_beyond_64_bits_cause_no_internal_error(caplog):
    def make_pod(name, **spec):
        container = {"name": "c", "image": "app:1", "resources": {"requests": {"memory": "1e300"}}}
        return {"metadata": {"name": name, "namespace": "default"}, "spec": {"containers": [container], **spec}}

    async with simulated_cluster(nodes=1) as cluster:
        client = cluster.client
        await client.create(NODE, {"metadata": {"name": "huge"}, "status": {"capacity": {"memory": "1e200"}}})
        await client.create(POD, make_pod("pinned", nodeName="huge", terminationGracePeriodSeconds=2**63 - 1))
        await client.create(POD, make_pod("pending"))
        await cluster.advance(2)
        assert "Insufficient memory" in str((await client.get(POD, "pending", "default"))["status"])
        assert (await client.delete(POD, "pinned", "default"))["metadata"]["deletionTimestamp"] > "2300"
        await cluster.advance(2)
    assert not [record for record in caplog.records if record.exc_info]
