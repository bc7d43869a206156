"""A profile's handling of the results, and the mistakes, of a user's plugins."""

import random

import numpy as np
import pytest

from kajitori.api.kinds.core import SERVICE
from kajitori.scheduler import framework
from kajitori.scheduler.decide import Profile, by_step
from kajitori.scheduler.framework import Decision, NodeFilter, PluginError, PostFilter, Score, Unschedulable
from kajitori.scheduler.model.cluster import Tracker as Tracker
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.model.tie_break import TieBreak
from tests.scheduler.conftest import make_pod


class NotFirst(NodeFilter):
    name = "NotFirst"

    def __init__(self, result="first"):
        self.result = result

    def filter_node(self, pod, row, cluster):
        if isinstance(self.result, Exception):
            raise self.result
        return "" if row else self.result


class ByRow(Score):
    name = "ByRow"

    def score(self, pod, cluster, feasible):
        return np.arange(cluster.nodes.rows) + 1.0


class Unfinished(Score, PostFilter):
    name = "Unfinished"


@pytest.fixture
def asked(placer):
    for name in "abc":
        placer.node(name)
    return PodView(make_pod()), placer.cluster


def test_all_views_of_a_decision_agree(asked):
    profile = Profile().with_plugins(ByRow()).with_weights(ByRow=2).only([NotFirst()], [ByRow()])
    assert profile.totals(*asked) == ([-np.inf, 4, 6], ["ByRow"])
    assert (profile.feasible_nodes(*asked), profile.best_node(*asked)) == (["b", "c"], "c")
    assert [profile.best_node(*asked, np.arange(3) < count) for count in (1, 2)] == ["", "b"]
    assert profile.run_filters(*asked).rejected().tolist() == [True, False, False]
    pod, cluster = asked
    assert [profile.reasons(pod, row, cluster) for row in (0, 1)] == [{"first": 1}, {}]


def test_an_unschedulable_pod_fits_nowhere(asked):
    profile, (pod, cluster) = Profile([NotFirst(Unschedulable("never"))]), asked
    assert profile.totals(*asked) == ([-np.inf] * 3, [])
    assert (profile.feasible_nodes(*asked), profile.best_node(*asked)) == ([], "")
    assert (profile.fits(pod, 1, cluster), profile.reasons(pod, 1, cluster)) == (False, {"never": 1})


def test_mistakes_name_the_plugin_and_the_fix(asked):
    pod, cluster = asked
    with pytest.raises(PluginError, match=r'"NotFirst" filter plugin: .*returned True: return a reason'):
        Profile([NotFirst(True)]).run_filters(*asked)
    with pytest.raises(PluginError, match='running PostFilter plugin "Unfinished": NotImplementedError'):
        Profile(steps=by_step([Unfinished()])).remedy(pod, Decision(), cluster, random.Random(1))


def test_a_broken_score_matters_only_with_a_choice_as_upstream(asked, placer):
    placer.profile = Profile([NotFirst()], [Unfinished()])
    with pytest.raises(PluginError, match="define the method score"):
        placer.decide(make_pod())
    placer.nodes.remove_node("c")
    assert placer.decide(make_pod()).node == "b"


def test_a_late_tracker_learns_what_exists_even_if_one_of_its_hooks_fails(asked, placer):
    seen = []

    class Late(Tracker):
        watches = (SERVICE,)

        def object_changed(self, *change):
            seen.append(change)
            raise KeyError

        def node_changed(self, row):
            seen.append(row)

        def pod_added(self, pod, row):
            seen.append((pod.name, row))

    placer.run(make_pod(), "b")
    placer.cluster.objects(SERVICE)["key"] = {}
    assert placer.cluster.tracker(Late) is placer.cluster.tracker(Late)
    assert seen == [(SERVICE, None, {}), 0, 1, 2, ("p", 1)]


def test_a_twin_has_its_own_identity_state_and_ephemeral_claims():
    first, second = (make_pod(name, volumes=[{"name": "v", "ephemeral": {}}]) for name in "ab")
    view = PodView(first)
    view.state["claims"] = view.claims
    twin = view.twin(second)
    assert (twin.uid, twin.state, twin.claims) == (second["metadata"]["uid"], {}, {"b-v": True})


@pytest.mark.parametrize(
    ("step", "arguments", "hint"), [(framework.QueueSort, 1, "rank"), (framework.Filter, 2, "filter")]
)
def test_the_error_for_a_plugin_without_its_method_names_the_method(step, arguments, hint):
    with pytest.raises(NotImplementedError, match=rf"define the method {hint}\(self, pod"):
        getattr(step(), hint)(*[None] * arguments)


def test_a_profile_with_fewer_plugins_keeps_its_tie_break():
    rule = TieBreak("first", 7)
    assert Profile(tie_break=rule).only([], []).tie_break == rule
