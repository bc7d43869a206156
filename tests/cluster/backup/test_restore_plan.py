"""What a restore does with a volume, for every state and option."""

from itertools import product

import pytest

from kajitori.cluster.backup.restore_plan import Cluster, Request, Step, Survivor, Wish, decide


def steps(wish, survivor):
    cases = product((False, True), (False, True), Cluster)
    return {decide(Request(wish, yes, only), cluster, survivor) for yes, only, cluster in cases}


def test_an_option_means_the_same_in_every_state():
    assert all(steps(wish, Survivor.NOWHERE) == {Step.INSTALL} for wish in Wish)
    assert all(steps(Wish.REPLACE, survivor) == {Step.INSTALL} for survivor in Survivor)
    assert steps(Wish.KEEP, Survivor.IN_PLACE) == {Step.KEEP}
    assert steps(Wish.KEEP, Survivor.ON_OTHER_DISK) == steps(Wish.KEEP, Survivor.ON_ABSENT_DISK) == {Step.ASK}


@pytest.mark.parametrize(
    ("cluster", "yes", "only_volumes", "step"),
    [
        (Cluster.INTACT, False, False, Step.INSTALL),
        (Cluster.UNVERIFIED, False, False, Step.ASK),
        (Cluster.UNVERIFIED, True, False, Step.INSTALL),
        (Cluster.ABSENT, False, False, Step.ASK),
        (Cluster.ABSENT, True, False, Step.ASK),
        (Cluster.ABSENT, False, True, Step.ASK),
        (Cluster.ABSENT, True, True, Step.INSTALL),
    ],
)
def test_without_an_option_only_a_rollback_replaces_a_volume(cluster, yes, only_volumes, step):
    assert decide(Request(Wish.UNSTATED, yes, only_volumes), cluster, Survivor.IN_PLACE) is step
