"""Faults around an Ingress are reported, and open nothing."""

import logging
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.errors import NotFound
from kajitori.api.meta import ObjectKey
from kajitori.client.interface import Disconnected
from kajitori.kit.clock import VirtualClock
from kajitori.kit.duty import Duty, Problems
from kajitori.network.envoy.control.acceptance import Acceptance
from kajitori.network.envoy.process import restarts
from kajitori.network.envoy.process.restarts import keep_alive
from kajitori.network.envoy.resources.clusters import Backend
from kajitori.network.envoy.resources.listeners import ListenConfig
from kajitori.network.envoy.resources.model import Lookup
from kajitori.network.envoy.resources.notices import REJECTED, Notice
from kajitori.network.errors import NetworkError
from kajitori.network.ingress import readings
from kajitori.network.ingress.readings import FAULT, Readings
from kajitori.network.ingress.spec_hashes import SpecHashes
from kajitori.network.ingress.status import write_status
from kajitori.network.ingress.streams import Stream, compile_streams
from tests.support.doubles import SkippingClock, running, stub
from tests.support.network.ingresses import ingress

KEY = ObjectKey("shop", "a")
LOOKUP = Lookup({}.get, list, {}.get)


@pytest.mark.parametrize(("annotations", "paths"), [({}, []), ({"auth-url": "http://a"}, ["/admin"])])
def test_an_internal_error_closes_the_protected_paths_of_its_ingress(monkeypatch, annotations, paths):
    stub(monkeypatch, readings, "read_ingress", effect=KeyError)
    _, found = Readings().update(
        {KEY: ingress("a", "/admin", annotations=annotations)}, (), (), LOOKUP, ListenConfig()
    )[KEY]
    assert [(each.path, each.settings.closed) for each in found.reading.rules] == [(path, FAULT) for path in paths]
    assert found.needs.notices == (Notice(KEY, REJECTED, f"it is not served: {FAULT}"),)


@pytest.mark.parametrize(
    ("entry", "reason"),
    [
        ({"0": "a/b:1"}, "65535"),
        ({"65536": "a/b:1"}, "65535"),
        *(({"1": text}, "not of the form") for text in ("/b:1", "a/:1", "a/b", "a/b/c:1", "a/b:1:::")),
        ({"1": "a/b:1:c"}, '"c"'),
        ({"1": "a/c:1"}, "not exist"),
        ({"1": "a/b:1", "01": "a/b:1"}, "same number"),
        ({}, "65535 has no backend: b.test is gone"),
    ],
)
def test_a_bad_stream_entry_leaves_the_later_ports_open(entry, reason):
    services = {("a", "b"): {"spec": {"type": "ExternalName", "externalName": "b.test"}}}
    slices = {("", "b.test"): [{"endpoints": [], "error": "is gone"}]}
    found = compile_streams(
        {"TCP": {"data": {"65535": "a/b:1::proxy", **entry}}}, services.get, slices.get, lambda _: "", ["::"]
    )
    assert reason in str(found.notices) and found.opened[-1] == Stream(
        "TCP", 65535, Backend("a", "b", "1"), False, True
    )
    proxy = found.listeners["tcp-65535"]["default_filter_chain"]["filters"][0]["typed_config"]
    assert (proxy["idle_timeout"], proxy["max_connect_attempts"], found.upstreams[proxy["cluster"]].sends_proxy) == (
        "600s",
        3,
        True,
    )


@pytest.mark.parametrize(("error", "is_done"), [(None, True), (NotFound("gone"), True), (Disconnected("away"), False)])
async def test_a_status_is_written_again_only_if_its_ingress_may_still_lack_it(error, is_done):
    assert await write_status(Mock(patch=AsyncMock(side_effect=error)), ingress("a"), []) == is_done


def test_only_a_change_by_its_owner_gives_a_rejected_ingress_another_try():
    first, *others = SpecHashes(
        dict(
            enumerate(
                [
                    ingress("a", b=1, c=1),
                    ingress("a", c=1, b=1) | {"status": {}},
                    ingress("a"),
                    ingress("a", b=1, c=1, annotations={"a": ""}),
                ]
            )
        )
    ).values()
    assert [each == first for each in others] == [True, False, False]


async def test_a_silent_envoy_is_reported_after_a_minute():
    with pytest.raises(NetworkError, match="its Cluster, Listener"):
        await Acceptance(
            SimpleNamespace(rejected=(), pending=["a.v3.Cluster", "a.v3.Listener"]), None, clock := SkippingClock()
        ).rejected_kinds()
    assert round(clock.slept_s) == 60


async def test_only_an_envoy_that_ends_early_is_restarted_with_backoff_and_reported(monkeypatch):
    monkeypatch.setattr(restarts, "_RETRY", SimpleNamespace(delay_s=float))
    clock, problems, starts_s = VirtualClock(0), Problems(), []
    began_s, ends_s = clock.monotonic(), [9, 11, 17, 50, 1000]

    def started():
        starts_s.append(clock.monotonic() - began_s)
        del ends_s[0]

    envoy = Mock(ended=lambda: clock.sleep(began_s + ends_s[0] - clock.monotonic()), start=AsyncMock())
    envoy.is_replaced.return_value = False
    async with running(keep_alive(envoy, clock, Duty("Envoy", logging.getLogger(), clock, problems), Mock(), started)):
        await clock.advance(25)
        assert "it exited" in problems.reasons["Envoy"]
        await clock.advance(75)
    assert (starts_s, problems.reasons) == ([9 + 1, 11 + 2, 17 + 3, 50 + 0], {})


async def test_an_upgraded_envoy_takes_over_and_one_that_fails_leaves_the_old_one_serving():
    clock, problems, ready = VirtualClock(0), Problems(), Mock()
    envoy = Mock(ended=lambda: clock.sleep(1000), start=AsyncMock(side_effect=NetworkError("it does not start")))
    async with running(keep_alive(envoy, clock, Duty("Envoy", logging.getLogger(), clock, problems), ready, Mock())):
        await clock.advance(25)
        assert problems.reasons == {"Envoy": "it does not start"}
        envoy.start.side_effect = None
        await clock.advance(10)
    assert (problems.reasons, ready.clear.called) == ({}, False)
