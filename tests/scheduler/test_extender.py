"""The messages of kube-scheduler/extender/v1, and the failures of an extender."""

import json
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.client.interface import Disconnected
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.client.wire import WireResponse
from kajitori.kit.clock import VirtualClock
from kajitori.scheduler.extender import Extender, ExtenderFailed, ExtenderResults, ExtenderSettings, consult, review
from kajitori.scheduler.model.pod_view import PodView
from tests.scheduler.conftest import make_pod

WEB, LOW = PodView(make_pod()), PodView(make_pod("low"))


def responding(body, **settings):
    wire = AsyncMock()
    wire.request.side_effect = [body if isinstance(body, Exception) else WireResponse(200, {}, body.encode())]
    found = Extender(
        ExtenderSettings(ClusterAccess(server="http://a.test"), **{"knows_nodes": True} | settings), VirtualClock()
    )
    found._wire, found.sent = wire, lambda: json.loads(wire.request.call_args.args[2])
    return found


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ('{"Error": "full"}', "^full$"),
        ('{"NodeNames": ["x"]}', 'node "x"'),
        ("<html>", "in JSON"),
        (Disconnected("reset"), 'a.test": reset'),
    ],
)
async def test_a_failed_filter_stops_the_attempt_unless_it_is_ignorable(body, reason):
    with pytest.raises(ExtenderFailed, match=reason):
        await consult([responding(body, filter_verb="f")], WEB, ["a"], None)
    assert (await consult([responding(body, filter_verb="f", ignorable=True)], WEB, ["a"], None)).kept == ["a"]


async def test_rejections_and_weighted_scores_add_up():
    rejections = [
        {"NodeNames": ["a", "b"], "FailedNodes": {n: "now"}, "FailedAndUnresolvableNodes": {n * 2: "ever"}}
        for n in "cd"
    ]
    filters = [responding(json.dumps(each), filter_verb="f") for each in rejections]
    scorers = [
        responding('[{"Host": "a", "Score": 3}]' if weight else "?", prioritize_verb="p", weight=weight)
        for weight in (0, 1, 2)
    ]
    assert await consult(filters + scorers, WEB, list("abcd"), None) == ExtenderResults(
        ["a", "b"], {"c": "now", "d": "now"}, {"cc": "ever", "dd": "ever"}, {"a": 30 + 60}
    )
    assert scorers[1].sent() == {"Pod": WEB.document, "Nodes": None, "NodeNames": ["a", "b"]}


async def test_each_extender_reviews_the_victims_that_the_previous_one_left():
    victims = {"NodeNameToMetaVictims": {"a": {"Pods": [{"UID": LOW.uid}], "NumPDBViolations": 2}}}
    first, second = (responding(json.dumps(victims), preempt_verb="p", knows_nodes=each) for each in (False, True))
    failing = responding("?", preempt_verb="p", ignorable=True)
    assert await review([failing, first, second], WEB, {"a": ([LOW], 1), "b": ([], 0)}) == {"a": ([LOW.uid], 2)}
    assert first.sent()["NodeNameToVictims"]["a"] == {"Pods": [LOW.document], "NumPDBViolations": 1}
    assert second.sent() == {"Pod": WEB.document, **victims}
    with pytest.raises(ExtenderFailed, match="at least one victim"):
        await review([responding('{"NodeNameToMetaVictims": {"a": {}}}', preempt_verb="p")], WEB, {"a": ([LOW], 0)})


async def test_an_extender_without_a_cache_gets_whole_nodes_and_returns_some():
    found = responding('{"Nodes": {"items": [{"metadata": {"name": "b"}}]}}', filter_verb="f", knows_nodes=False)
    handle = Mock(**{"cache.informer.return_value.get": lambda key: {"metadata": {"name": key.name}}})
    assert (await consult([found], WEB, ["a", "b"], handle)).kept == ["b"]
    assert (found.sent()["Pod"], len(found.sent()["Nodes"]["items"]), found.sent()["NodeNames"]) == (
        WEB.document,
        2,
        None,
    )


async def test_a_binding_has_the_fields_of_extender_binding_args():
    await (found := responding("{}", bind_verb="b")).bind(WEB, "a")
    assert found.sent() == {"PodName": "p", "PodNamespace": "default", "PodUID": WEB.uid, "Node": "a"}


async def test_an_extender_without_a_preempt_verb_is_not_asked_about_victims():
    found = responding("{}", filter_verb="f")
    assert await review([found], WEB, {"a": ([LOW], 0)}) == {"a": ([LOW.uid], 0)} and not found._wire.request.called
