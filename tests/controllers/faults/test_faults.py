"""Every controller recovers from a fault at any of its writes, and leaves the objects of others alone."""

import asyncio
import os
from collections import Counter
from pathlib import Path

import pytest
import yaml

from kajitori.api.errors import Conflict, Forbidden
from kajitori.apiserver.authn.service_accounts import service_account_user
from kajitori.apiserver.requests.info import attributes_of
from kajitori.apiserver.requests.interfaces import Verdict
from kajitori.apiserver.requests.query import Query
from kajitori.configuration.feature_gates import read_features
from kajitori.explore.report import format_report
from kajitori.explore.search import Search, SearchOptions
from kajitori.explore.verdict.keys import IgnoreRule
from kajitori.explore.verdict.points import FaultType
from kajitori.explore.verdict.results import Verdict as ExplorationVerdict
from kajitori.explore.verdict.states import ExpectedState
from kajitori.upstream.features import using
from tests.support.controllers.permissions import roles
from tests.support.controllers.scenarios import CONTROLLERS, Run

TABLE = yaml.safe_load(Path(__file__).with_name("scenarios.yaml").read_text())
ATTEMPTS_MAX = 45
"""In BLOCKED_S: 14 while the pause grows from 5 ms to a minute, then one per minute, and some after events."""
SHARED_FIELDS = {"finalizers", "ownerReferences", "taints", "claimRef"}
"""Several clients write these, and a merge patch would overwrite what another has just written."""


@pytest.fixture(params=TABLE["scenarios"])
def scenario(request, caplog):
    found = TABLE["scenarios"][request.param]
    with using(read_features(entries=[f"{gate}=true" for gate in found.get("gates", ())])):
        yield found
    assert not [record for record in caplog.get_records("call") if record.exc_info], "a controller crashed"


def explore(scenario, faults, rejection_s=0.0):
    seeds = iter((0, 1))

    async def play(plan):
        return await Run(scenario, TABLE["defaults"], plan.point, next(seeds, 0), rejection_s).play()

    options = SearchOptions(faults=faults, ignore=[IgnoreRule(text) for text in scenario.get("ignore", ())])
    report = asyncio.run(Search(play, options).explore())
    if report.results != report.results_with(ExplorationVerdict.PASSED):
        pytest.fail(format_report(report), pytrace=False)


def test_every_controller_has_a_scenario():
    assert set(CONTROLLERS) <= {name for each in TABLE["scenarios"].values() for name in each["controllers"]}


@pytest.mark.slow
def test_result_is_the_same_after_a_fault_at_any_write(scenario):
    explore(scenario, (FaultType.KILL, FaultType.REJECT, FaultType.LOSE))


@pytest.mark.slow
def test_write_is_retried_until_it_is_accepted(scenario):
    """One rejection can hide a missing retry, because the controller's other writes trigger it again."""
    explore(scenario, (FaultType.REJECT,), rejection_s=2.0)


@pytest.mark.slow
@pytest.mark.skipif("KAJITORI_EXPLORATIONS" not in os.environ, reason="part of ./run exhaustive")
def test_result_is_the_same_after_a_conflict_or_a_late_watch(scenario):
    explore(scenario, (FaultType.CONFLICT, FaultType.LAG))


@pytest.mark.sweep
def test_changes_are_handled_after_the_leadership_is_regained(scenario):
    expected, actual = (asyncio.run(Run(scenario, TABLE["defaults"], loses_lead=each).play()) for each in (False, True))
    ignore = [IgnoreRule(text) for text in scenario.get("ignore", ())]
    assert not actual.failure
    assert ExpectedState([expected.states[-1]], ignore).compare(actual.states[-1]) == []


@pytest.mark.sweep
def test_restarted_controllers_find_nothing_to_change(scenario):
    """Informers never resync, so a missed wake-up would last until a restart."""
    *_, before, after = asyncio.run(Run(scenario, TABLE["defaults"]).play(restarts_at_end=True)).states
    assert after == before


@pytest.mark.sweep
@pytest.mark.parametrize("error", [Conflict("modified"), Forbidden("exceeded quota")], ids=["conflict", "forbidden"])
def test_retries_back_off(scenario, error):
    for controller in CONTROLLERS.keys() & scenario["controllers"]:
        run = Run(scenario, TABLE["defaults"])
        run.blocked[controller] = error
        asyncio.run(run.play())
        attempts = Counter(
            (write, body.get("metadata", {}).get("namespace"))
            for writer, write, body in run.requests
            if writer == controller
        )
        assert max(attempts.values()) <= ATTEMPTS_MAX * scenario.get("attempts", 1), attempts


def test_service_accounts_have_the_permissions(scenario):
    run = Run(scenario, TABLE["defaults"])
    asyncio.run(run.play())
    authorizer = roles.__wrapped__() if "gates" in scenario else roles()
    for account, info in run.accesses:
        attributes = attributes_of(service_account_user("kube-system", account, "", {}), info, Query(""))
        assert authorizer.authorize(attributes)[0] is Verdict.ALLOW, (account, info)


def test_writes_cannot_affect_other_objects(scenario):
    run = Run(scenario, TABLE["defaults"])
    assert not asyncio.run(run.play()).failure
    assert not run.outdated_reads, "after a restart, such a list can return an earlier state"
    assert {writer for writer, _, _ in run.requests} == set(scenario["controllers"]), "each controller must write"
    deleted = {write.resource for write in run.log.writes if write.verb.startswith("delete")}
    assert deleted <= {run.plane.resource(obj).plural for obj in run.bystanders.values()}, "add a bystander"
    assert not [f"{write}: {body}" for _, write, body in run.requests if not has_precondition(write, body)]


def has_precondition(write, body):
    """Whether the server rejects the write if its object was just recreated, or a shared field was just changed."""
    if write.verb == "deletecollection" or (write.verb == "create" and "/" not in write.resource):
        return True
    given = body.get("preconditions" if write.verb == "delete" else "metadata", {})
    fields = {*given, *body.get("spec", ())}
    if {each.get("$patch") for each in given.get("ownerReferences") or ()} == {"delete"}:
        fields.remove("ownerReferences")  # the other owners stay
    overwrites = write.verb == "update" or SHARED_FIELDS & fields
    return bool(given.get("resourceVersion") or (given.get("uid") and not overwrites))
