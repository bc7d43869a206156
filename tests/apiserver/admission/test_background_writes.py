"""The loops that write the status of quotas and policies and the rules of ClusterRoles survive failed writes."""

import asyncio
from contextlib import asynccontextmanager
from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.errors import Conflict, InternalError, NotFound
from kajitori.api.kinds import core, rbac
from kajitori.api.kinds.admissionregistration import VALIDATING_ADMISSION_POLICY
from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION
from kajitori.api.registry import Registry
from kajitori.api.resource import Resource
from kajitori.api.values.quantity import parse
from kajitori.apiserver.admission.policy_status import PolicyStatus
from kajitori.apiserver.admission.quota_reservations import Reservation, Reservations
from kajitori.apiserver.admission.quota_sharing import KEPT_S, QUOTA_RESERVATIONS, SharedReservations
from kajitori.apiserver.admission.quota_status import QuotaStatus
from kajitori.apiserver.admission.quotas import QuotaLedger
from kajitori.apiserver.admission.versions import converted
from kajitori.apiserver.authz.aggregation import Aggregator
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.objects import FakeObjects

RULES = [{"verbs": ["get"]}]
QUOTA = {"metadata": {"name": "a", "namespace": "team"}, "spec": {"hard": {"pods": "1"}}}
WIDGET = Resource(group="a.test", version="v1", kind="Widget", plural="widgets")
RESERVATION = Reservation(("", "pods"), "", {"a": {"pods": parse("1")}}, "owner")


def follow_quotas(objects, clock, registry=None):
    return QuotaStatus(objects, QuotaLedger(objects, registry or Registry(), clock), clock)


LOOPS = {
    "quota": (follow_quotas, core.RESOURCE_QUOTA, QUOTA, {"status": {"hard": {"pods": "1"}, "used": {"pods": "0"}}}),
    "policy": (
        lambda objects, clock: PolicyStatus(objects, Registry(), clock),
        VALIDATING_ADMISSION_POLICY,
        {"metadata": {"name": "a", "generation": 1}, "spec": {}, "status": {"conditions": []}},
        {"status": {"conditions": [], "observedGeneration": 1, "typeChecking": {}}},
    ),
    "role": (
        Aggregator,
        rbac.CLUSTER_ROLE,
        {"metadata": {"name": "a"}, "aggregationRule": {"clusterRoleSelectors": [{}]}},
        {"rules": RULES},
    ),
}


@asynccontextmanager
async def running(loop):
    task = asyncio.create_task(loop.run())
    yield
    assert not task.done()
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


@pytest.mark.parametrize("name", LOOPS)
@pytest.mark.parametrize("error", [InternalError("injected"), NotFound("gone")], ids=["failed", "gone"])
async def test_failed_write_is_retried_after_a_pause_unless_the_object_is_gone(monkeypatch, name, error):
    monkeypatch.setattr(asyncio, "to_thread", AsyncMock(side_effect=lambda function, *given: function(*given)))
    make_loop, resource, obj, expected = LOOPS[name]
    objects, clock = FakeObjects(), VirtualClock()
    objects.put(rbac.CLUSTER_ROLE, {"metadata": {"name": "source"}, "rules": RULES})
    stored = objects.put(resource, obj)
    with monkeypatch.context() as patch:
        patch.setattr(objects, "update", update := AsyncMock(side_effect=error))
        async with running(make_loop(objects, clock)):
            await clock.advance(0.15)
            assert update.await_count == 1
            patch.undo()
            await clock.advance(1)
    found = objects.cached(resource, "a", obj["metadata"].get("namespace", ""))
    assert found == stored if isinstance(error, NotFound) else {key: found[key] for key in expected} == expected


async def test_status_for_the_old_limits_of_a_quota_does_not_replace_a_newer_one(monkeypatch):
    objects, clock = FakeObjects(), VirtualClock()
    objects.put(core.RESOURCE_QUOTA, QUOTA)
    raised = {"spec": {"hard": {"pods": "2"}}, "status": {"hard": {"pods": "2"}}}

    async def update_after_a_user(*arguments):
        monkeypatch.undo()
        await objects.update(core.RESOURCE_QUOTA, "a", "team", lambda found: found | raised)
        return await objects.update(*arguments)

    monkeypatch.setattr(objects, "update", update_after_a_user)
    async with running(follow_quotas(objects, clock)):
        await clock.advance(0.15)
        assert objects.cached(core.RESOURCE_QUOTA, "a", "team")["status"] == raised["status"]
        await clock.advance(1)
    assert objects.cached(core.RESOURCE_QUOTA, "a", "team")["status"] == {"hard": {"pods": "2"}, "used": {"pods": "0"}}


async def test_quota_counts_a_custom_kind_from_the_creation_of_its_crd_to_its_deletion():
    objects, clock, kinds = FakeObjects(), VirtualClock(), []
    objects.put(core.RESOURCE_QUOTA, QUOTA | {"spec": {"hard": {"count/widgets.a.test": "5"}}})

    async def count_after_adding(name):
        objects.put(WIDGET, {"metadata": {"name": name, "namespace": "team"}})
        await clock.advance(1)
        return objects.cached(core.RESOURCE_QUOTA, "a", "team")["status"]["used"]["count/widgets.a.test"]

    async with running(QuotaStatus(objects, QuotaLedger(objects, kinds, clock), clock)):
        assert await count_after_adding("a") == "0"
        kinds.append(WIDGET)
        objects.put(CUSTOM_RESOURCE_DEFINITION, {"metadata": {"name": "widgets.a.test"}})
        assert [await count_after_adding(name) for name in "bc"] == ["2", "3"]
        kinds.clear()
        await objects.delete(CUSTOM_RESOURCE_DEFINITION, "widgets.a.test")
        await objects.update(
            CUSTOM_RESOURCE_DEFINITION,
            "widgets.a.test",
            "",
            lambda crd: {"metadata": crd["metadata"] | {"finalizers": []}},
        )
        assert await count_after_adding("d") == "0"
        assert not objects._watchers["a.test", "widgets"]


async def test_reservations_of_namespaces_without_a_quota_are_deleted_at_the_start():
    objects, clock = FakeObjects(), VirtualClock()
    objects.has_other_writers = True
    objects.put(core.RESOURCE_QUOTA, QUOTA)
    for name in ("team", "other"):
        objects.put(QUOTA_RESERVATIONS, {"metadata": {"name": name}, "reservations": {}})
    async with running(follow_quotas(objects, clock)):
        await clock.advance(1)
    assert [each["metadata"]["name"] for each in objects.cached_list(QUOTA_RESERVATIONS)] == ["team"]


def share(objects, clock):
    reservations = Reservations(objects, clock, lambda _: core.POD)
    shared = SharedReservations(objects, reservations, clock)
    shared.follow()
    return shared, reservations


@pytest.mark.parametrize(
    ("is_shared", "age_s", "is_kept"),
    [(False, KEPT_S, True), (False, KEPT_S + 1, False), (True, KEPT_S + 300, True), (True, KEPT_S + 301, False)],
)
async def test_starting_server_takes_over_only_recent_reservations(is_shared, age_s, is_kept):
    objects, clock = FakeObjects(), VirtualClock()
    objects.shared = is_shared
    await share(objects, clock)[0].reserve("team", "u", lambda: RESERVATION)
    await clock.advance(age_s)
    reservations = share(objects, clock)[1]
    documents = [each.document() for each in reservations.active("team").values()]
    assert documents == [RESERVATION.document()] * is_kept and all(each["owner"] == "owner" for each in documents)
    for wait_s, count in ((KEPT_S, int(is_kept)), (1, 0)):
        await clock.advance(wait_s)
        assert len(reservations.active("team")) == count


async def test_no_request_is_admitted_or_left_waiting_if_its_reservation_is_not_written():
    objects, clock = FakeObjects(), VirtualClock()
    shared, reservations = share(objects, clock)
    objects.create = AsyncMock(side_effect=InternalError("injected"))
    abandoned, *others = (asyncio.create_task(shared.reserve("team", uid, lambda: RESERVATION)) for uid in "abc")
    await asyncio.sleep(0)
    abandoned.cancel()
    assert [str(each) for each in await asyncio.gather(*others, return_exceptions=True)] == ["injected"] * 2
    assert reservations.active("team") == {}
    objects.create = Mock(return_value=asyncio.Future())
    waiting = []
    for uid in "de":
        waiting.append(asyncio.create_task(shared.reserve("team", uid, lambda: RESERVATION)))
        await clock.settle()
    shared.stop()
    await clock.settle()
    assert all(each.cancelled() for each in waiting)


@pytest.mark.parametrize("error", [Conflict("recreated"), InternalError("injected")], ids=["conflict", "failed"])
async def test_failed_deletion_of_reservations_is_no_error(error):
    objects = FakeObjects()
    stored = objects.put(QUOTA_RESERVATIONS, {"metadata": {"name": "team"}, "reservations": {}})
    objects.delete = AsyncMock(side_effect=error)
    await share(objects, VirtualClock())[0].forget("team")
    objects.delete.assert_awaited_once_with(QUOTA_RESERVATIONS, "team", uid=stored["metadata"]["uid"])


def test_kind_that_is_not_served_is_not_followed():
    objects = Mock()
    Reservations(objects, VirtualClock(), lambda _: None)._follow(("a.test", "widgets"))
    assert [each.args[0] for each in objects.subscribe.call_args_list] == [CUSTOM_RESOURCE_DEFINITION]


async def test_only_quotas_of_a_changed_namespace_are_counted_again():
    objects, clock = FakeObjects(), VirtualClock()
    objects.put(core.RESOURCE_QUOTA, QUOTA)
    async with running(loop := follow_quotas(objects, clock)):
        await clock.advance(60)
        loop._settle = AsyncMock()
        objects.put(core.RESOURCE_QUOTA, QUOTA | {"metadata": {"name": "a", "namespace": "other"}})
        await clock.advance(60)
    loop._settle.assert_awaited_once_with("other")


async def test_object_in_another_version_keeps_the_revision_that_its_conversion_drops():
    source = Resource(group="a.test", version="v2", kind="Widget", plural="widgets", stored_as=WIDGET)
    source = replace(source, conversion=AsyncMock(**{"stored.return_value": {"metadata": {}}}))
    shown = await converted({"metadata": {"resourceVersion": "7"}}, source, WIDGET)
    assert shown == {"apiVersion": "a.test/v1", "kind": "Widget", "metadata": {"resourceVersion": "7"}}
