"""Finds the claims that a restore returns to an earlier directory, and records the owner's confirmation of that.

`saved` is the unpacked backup. All functions raise OSError.
"""

import json
from collections.abc import Collection, Mapping
from pathlib import Path

from kajitori.cluster.datadir.archive_format import HISTORY_FIELD
from kajitori.cluster.datadir.claim_history import (
    decode_history,
    read_history,
    with_choice,
    with_earlier,
    with_retired,
    write_history,
)
from kajitori.cluster.datadir.claim_rule import Binding, find_newest
from kajitori.cluster.datadir.data_dir import volumes_in
from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.lists import list_first

NAMES_SHOWN = 5


def saved_history(saved: Layout) -> list[Binding]:
    return decode_history(json.loads(saved.record.read_bytes()).get(HISTORY_FIELD))


def select_current(saved: Layout, names: Collection[str], claims: Mapping[str, str]) -> dict[str, str]:
    """Return the claim of each of the backup's volumes, except for those that the claim had left before the backup."""
    newest = find_newest(saved_history(saved), names)
    current = {}
    for name in claims.keys() & names:
        if (found := newest.get(claims[name])) is None or found.directory == name:
            current[name] = claims[name]
    return current


def select_rollbacks(present: Path, current: Mapping[str, str]) -> dict[str, str]:
    """Return those of `current` whose claim has newer data in another directory of `present`."""
    newest = find_newest(read_history(present), {path.name for path in volumes_in(present)})
    return {name: claim for name, claim in current.items() if claim in newest and newest[claim].directory != name}


def select_later_claims(present: Path, saved_claims: Collection[str]) -> set[str]:
    """Return the claims that have data in `present`, but no volume in the backup."""
    newest = find_newest(read_history(present), {path.name for path in volumes_in(present)})
    return {claim for claim, binding in newest.items() if claim not in saved_claims and not binding.is_retired}


def describe_rollbacks(claims: Collection[str]) -> str:
    """Return the sentence for the confirmation; empty without any."""
    if not claims:
        return ""
    names = list_first(sorted(claims), NAMES_SHOWN)
    return f"Some claims ({names}) have newer data than the backup in another directory, which stays on the disk."


def record_restore(layout: Layout, saved: Layout, rollbacks: Mapping[str, str], later: Collection[str]) -> None:
    """Add the backup's history and the confirmed rollbacks. Call this before the commit: if that never happens, the
    next mount of each claim cancels the choice."""
    history = with_earlier(read_history(layout.volumes), saved_history(saved))
    history = with_retired(history, later)
    for directory, claim in rollbacks.items():
        history = with_choice(history, claim, directory)
    write_history(layout.volumes, history)
