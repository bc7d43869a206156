"""When a pod waits for its claim, for every way in which a claim can come to a directory."""

from dataclasses import replace

import pytest

from kajitori.cluster.datadir.claim_history import (
    BINDINGS_MAX,
    decode_history,
    encode_history,
    pruned,
    with_bindings,
    with_choice,
    with_mount,
)
from kajitori.cluster.datadir.claim_rule import Binding, Directories, State, judge

CLAIM = "shop/data"


def bind(directory, claim_uid, **facts):
    return Binding(**{"claim": CLAIM, "volume_uid": directory, **facts}, directory=directory, claim_uid=claim_uid)


def mounted(*bindings):
    history = []
    for each in bindings:
        history = with_mount(history, each, 1)
    return history


def seen(history, *bindings):
    return with_bindings(history, bindings, {each.directory: each.volume_uid for each in bindings})


OLD, NEW = bind("old", "1"), bind("new", "2")
BOTH = mounted(OLD, NEW)
DELETED = seen(BOTH, replace(NEW, is_retired=True))
CLONE = bind("clone", "3", is_clone=True)

# Each row: the history, the binding to mount, the directories that have a PersistentVolume, and the state.
MUST_WAIT = {
    "a waiting claim is deleted and created again": (
        seen(seen(BOTH, replace(OLD, is_bound=True)), replace(OLD, is_retired=True)),
        bind("empty", "3"),
        "empty",
        State.FORGOTTEN,
    ),
    "a restore brings the earlier claim back": (BOTH, OLD, "old", State.RETURNED),
    "the same, after the newer claim was deleted": (DELETED, OLD, "old", State.RETURNED),
    "the same, while the newer volume has its object": (BOTH, OLD, "old new", State.RETURNED),
    "the earlier claim was a clone": (mounted(CLONE, NEW), CLONE, "clone", State.RETURNED),
    "the earlier claim had no pod": ([OLD, *mounted(NEW)], OLD, "old", State.RETURNED),
    "the earlier claim was bound twice": (mounted(OLD, bind("old", "3"), NEW), OLD, "old", State.RETURNED),
    "the earlier claim is older than the history": (mounted(NEW), OLD, "old", State.FORGOTTEN),
    "saved objects are applied": (DELETED, bind("old", "3", volume_uid="other"), "old", State.APPLIED_AGAIN),
    "the manifests are applied to a new datastore": (BOTH, bind("empty", "3"), "empty", State.FORGOTTEN),
    "the same, with a claim that has a data source": (BOTH, CLONE, "clone", State.FORGOTTEN),
    "the same, after the saved volume, which becomes Released": (
        seen(BOTH, replace(NEW, volume_uid="other", is_retired=True)),
        bind("empty", "3"),
        "new empty",
        State.FORGOTTEN,
    ),
    "the same, before a pod has used the chosen data": (
        seen(seen(with_choice(mounted(OLD), CLAIM, "new"), bind("empty", "3")), bind("empty", "3", is_bound=True)),
        bind("empty", "3"),
        "empty",
        State.FORGOTTEN,
    ),
    "another restore has undone the rollback": (
        seen(seen(with_choice(BOTH, CLAIM, "old"), replace(OLD, is_bound=True)), replace(NEW, is_bound=True)),
        OLD,
        "old",
        State.RETURNED,
    ),
    "a choice is older than the last mount": (
        with_mount(with_choice(BOTH, CLAIM, "old"), NEW, 2),
        OLD,
        "old",
        State.RETURNED,
    ),
    "the choice was for another claim": (with_choice(BOTH, "shop/other", "old"), OLD, "old", State.RETURNED),
}
MUST_START = {
    "the first use": ([], OLD, "old", State.NEWEST),
    "a restart": (BOTH, NEW, "new", State.NEWEST),
    "the newest directory is bound again": (BOTH, bind("new", "3", volume_uid="other"), "new", State.NEWEST),
    "the later claim never had a pod": ([*mounted(OLD), NEW], OLD, "old", State.NEWEST),
    "the newer directory is gone": (mounted(OLD, bind("gone", "2")), OLD, "old", State.NEWEST),
    "the newer directory belongs to another claim now": (
        mounted(OLD, NEW, bind("new", "3", claim="shop/other")),
        OLD,
        "old",
        State.NEWEST,
    ),
    "another claim has newer data": (mounted(OLD, replace(NEW, claim="shop/other")), OLD, "old", State.NEWEST),
    "created again beside the released volume": (BOTH, bind("empty", "3"), "new empty", State.CREATED_AGAIN),
    "created again after the volume was deleted": (DELETED, bind("empty", "3"), "empty", State.CREATED_AGAIN),
    "created again beside a directory that was passed over": (
        mounted(OLD, bind("gone", "2")),
        bind("empty", "3"),
        "empty",
        State.CREATED_AGAIN,
    ),
    "a clone or a restored snapshot": (DELETED, CLONE, "clone", State.CLONED),
    "the scratch volume of an earlier pod": (
        mounted(OLD, replace(NEW, is_ephemeral=True)),
        OLD,
        "old",
        State.EPHEMERAL,
    ),
    "a released volume is bound again": (BOTH, bind("old", "3"), "old", State.BOUND_ON_PURPOSE),
    "another claim's volume is bound": (
        mounted(bind("clone", "4", claim="shop/copy"), NEW),
        bind("clone", "3"),
        "clone",
        State.BOUND_ON_PURPOSE,
    ),
    "a confirmed rollback": (with_choice(BOTH, CLAIM, "old"), OLD, "old", State.CHOSEN),
    "restore --claim": (with_choice(BOTH, CLAIM, "empty"), bind("empty", "3"), "empty", State.CHOSEN),
}


@pytest.mark.parametrize("case", [*MUST_WAIT, *MUST_START])
def test_a_pod_waits_only_for_data_that_the_owner_has_not_given_up(case):
    history, binding, declared, state = (MUST_WAIT | MUST_START)[case]
    verdict = judge(binding, history, Directories({"old", "new", "clone", "empty"}, declared.split()))
    assert (verdict.state, verdict.state.must_wait) == (state, case in MUST_WAIT)
    if case in MUST_WAIT:
        assert verdict.newer.directory == "new"


def test_the_clock_decides_nothing():
    history = with_mount(with_mount([], OLD, 2_000_000_000), NEW, 1)
    assert judge(OLD, history, Directories({"old", "new"}, ())).state is State.RETURNED


def test_the_bound_volume_of_an_earlier_release_counts_as_used_but_a_later_binding_does_not():
    history = seen([], replace(NEW, is_bound=True, is_used=True), replace(OLD, is_retired=True))
    assert [(each.directory, each.is_used) for each in history] == [("old", False), ("new", True)]
    assert not seen(history, replace(CLONE, is_bound=True, is_used=True))[-1].is_used


def test_the_history_is_bounded_but_keeps_every_directory_that_exists():
    others = mounted(bind("other", "1", claim="shop/other"))
    history = mounted(OLD, *(bind(f"gone-{number}", str(number)) for number in range(100)), NEW)
    kept = pruned([*others, *history], {"old", "new"})
    assert len(kept) == BINDINGS_MAX + 2 and (kept[0].directory, kept[-1].directory) == ("old", "new")


def test_unknown_fields_and_invalid_entries_are_ignored():
    entry = encode_history([OLD])[0]
    assert decode_history([entry | {"later": 1}, entry | {"mounted_s": "x"}, {"claim": CLAIM}, 7]) == [OLD]
    assert decode_history({"claim": CLAIM}) == []
