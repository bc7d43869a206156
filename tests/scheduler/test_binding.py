"""The binding cycle: which plugins and extenders are called, and what their failures mean for the pod."""

from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.client.interface import Disconnected
from kajitori.scheduler.binding import Binder, NotPermitted, NotPrepared
from kajitori.scheduler.extender import ExtenderFailed
from kajitori.scheduler.framework import Bind, Permit, PreBind, Unschedulable
from kajitori.scheduler.model.pod_view import PodView
from tests.scheduler.conftest import make_pod
from tests.support.doubles import SkippingClock


class Steps(Permit, PreBind, Bind):
    name = "Steps"

    def __init__(self, **errors):
        self.calls, self.errors = [], errors

    def _note(self, step):
        self.calls.append(step)
        if step in self.errors:
            raise self.errors[step]
        return True

    async def permit(self, pod, node, handle):
        self._note("permit")

    async def pre_bind(self, pod, node, handle):
        self._note("pre_bind")

    async def bind(self, pod, node, handle):
        return self._note("bind")


def extender(error=None, *, ignorable=False, verb="bind", concerns=True):
    return Mock(
        settings=Mock(bind_verb=verb, ignorable=ignorable),
        concerns=lambda _: concerns,
        bind=AsyncMock(side_effect=error),
    )


async def bind(plugins, *extenders):
    attempt, laps = Mock(node="a", profile=Mock(of=lambda _: plugins)), []
    await Binder(Mock(), extenders).carry_out(attempt, laps.append)
    return attempt.binder, laps


async def test_all_plugins_permit_and_prepare_but_only_the_first_one_binds():
    first, second = Steps(), Steps()
    assert await bind([first, second]) == ("Steps", ["Permit", "Permit", "PreBind", "Bind"])
    assert (first.calls, second.calls) == (["permit", "pre_bind", "bind"], ["permit", "pre_bind"])


@pytest.mark.parametrize(
    ("step", "error", "kind", "message"),
    [
        ("permit", Unschedulable("too early"), NotPermitted, "0/1 nodes are available: 1 too early"),
        ("permit", OSError("broken"), NotPrepared, 'running Permit plugin "Steps": broken'),
        ("pre_bind", OSError("broken"), NotPrepared, 'running PreBind plugin "Steps": broken'),
    ],
)
async def test_nothing_follows_a_failed_step(step, error, kind, message):
    plugin = Steps(**{step: error})
    with pytest.raises(kind, match=message):
        await bind([plugin])
    assert plugin.calls[-1] == step


@pytest.mark.parametrize(
    ("extenders", "binder"),
    [
        ([extender()], "extender"),
        ([extender(verb="")], "Steps"),
        ([extender(concerns=False)], "Steps"),
        ([extender(ExtenderFailed("down"), ignorable=True)], "Steps"),
        ([extender(ExtenderFailed("down"), ignorable=True), extender()], "extender"),
    ],
)
async def test_an_extender_binds_its_pods_in_place_of_the_plugins(extenders, binder):
    assert (await bind([Steps()], *extenders))[0] == binder


async def test_after_a_lost_response_the_server_is_asked_until_it_reports_the_node():
    pod, clock = make_pod(nodeName="a"), SkippingClock()
    client = Mock(get=AsyncMock(side_effect=[Disconnected("lost"), Disconnected("lost"), pod, make_pod(nodeName="b")]))
    binder = Binder(Mock(client=client, clock=clock))
    assert await binder.node_of(PodView(pod)) == "a"
    assert 0.1 < clock.slept_s < 1
    assert await binder.node_of(PodView(pod)) == "", "that is another pod with the same name"
