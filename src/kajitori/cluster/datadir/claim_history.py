"""The history of a machine's claims (`claim_rule`): its file beside the data, and the changes that events make."""

import errno
import json
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import asdict, fields, replace
from pathlib import Path

from kajitori.cluster.datadir.claim_rule import Binding, History
from kajitori.cluster.datadir.layout import CLAIM_HISTORY, Layout
from kajitori.cluster.datadir.volume_mark import locking_marks, read_mark
from kajitori.kit.files import replace_file

BINDINGS_MAX = 20
"""For each claim, beyond the last binding of each directory that still exists."""
_FIELDS = {each.name: each.type for each in fields(Binding)}


def read_history(directory: Path) -> list[Binding]:
    """Return the history of a copy of the volumes. It is empty if the file is missing or damaged, and if an earlier
    release has used the copy since, because that has recorded nothing. Raises OSError."""
    mark = read_mark(directory)
    if mark is not None and not mark.has_history:
        return []
    try:
        return decode_history(json.loads((directory / CLAIM_HISTORY).read_bytes()))
    except FileNotFoundError, NotADirectoryError, ValueError:
        return []


def decode_history(document: object) -> list[Binding]:
    """Unknown fields and invalid entries are ignored."""
    history = []
    for entry in document if isinstance(document, list) else ():
        if isinstance(entry, dict) and {"claim", "directory"} <= entry.keys():
            values = {name: value for name, value in entry.items() if name in _FIELDS}
            if all(type(value) is _FIELDS[name] for name, value in values.items()):
                history.append(Binding(**values))
    return history


def encode_history(history: History) -> list[dict[str, object]]:
    return [asdict(each) for each in history]


def write_history(directory: Path, history: History) -> None:
    """Raises OSError, except on a full disk: only a pod or a cleanup may be able to free space."""
    file = directory / CLAIM_HISTORY
    lines = ",\n".join(map(json.dumps, encode_history(history)))
    content = f"[\n{lines}\n]\n".encode()
    is_unchanged = file.read_bytes() == content if file.exists() else not history
    if is_unchanged:
        return
    try:
        directory.mkdir(mode=0o700, exist_ok=True)
        replace_file(file, content, durable=True)
    except OSError as error:
        if error.errno not in (errno.ENOSPC, errno.EDQUOT):
            raise


@contextmanager
def editing_history(layout: Layout) -> Iterator[list[Binding]]:
    """Yield the history, and write the list's content afterwards. The nodes of a machine take turns. Raises OSError."""
    with locking_marks(layout):
        history = read_history(layout.volumes)
        yield history
        write_history(layout.volumes, history)


def with_bindings(history: History, bindings: Iterable[Binding], volume_uids: Mapping[str, str]) -> list[Binding]:
    """Return the history after a look at all of the machine's PersistentVolumes, whose uids are given by name.

    In `bindings`, `is_used` says that the volume is bound and has a directory. That counts only for a claim without
    any history, whose pods may have run before the history began.
    """
    current = {each.key: each for each in bindings}
    updated = []
    returned: dict[str, str] = {}
    for each in history:
        has_other_volume = each.volume_uid not in ("", volume_uids.get(each.directory, each.volume_uid))
        now = current.pop(each.key, None)
        if now is None or has_other_volume:
            updated.append(replace(each, is_bound=bool(now and now.is_bound), has_other_volume=has_other_volume))
            continue
        if each.is_used and now.is_bound and not each.is_bound:
            returned[each.claim] = each.directory
        # A deletion retires only this binding. The claim's earlier directories were retired if it mounted this one.
        updated.append(replace(each, is_bound=now.is_bound, is_retired=now.is_retired, has_other_volume=False))
    updated = [_follow_claim(each, returned.get(each.claim)) for each in updated]
    known_claims = {each.claim for each in history}
    for each in sorted(current.values(), key=lambda each: each.is_bound):  # a released volume is the older one
        updated.append(replace(each, is_used=each.is_used and each.claim not in known_claims))
    return updated


def _follow_claim(binding: Binding, returned: str | None) -> Binding:
    """Cancel the owner's choice of a directory if a later restore has returned the claim to another one."""
    return binding if returned in (None, binding.directory) else replace(binding, is_chosen=False)


def with_bound(history: History, binding: Binding) -> list[Binding]:
    """Return the history in which this is its claim's present binding. A known one keeps its place."""
    updated = [
        replace(each, is_bound=each.is_same(binding)) if each.claim == binding.claim else each for each in history
    ]
    if not any(map(binding.is_same, history)):
        updated.append(replace(binding, is_bound=True, is_used=False))
    return updated


def with_mount(history: History, binding: Binding, now_s: int) -> list[Binding]:
    """Return the history in which this directory has its claim's newest data."""
    updated = []
    for each in history:
        if each.is_same(binding):
            continue
        if each.claim == binding.claim:
            updated.append(replace(each, is_bound=False, is_chosen=False, is_retired=True))
        elif each.directory == binding.directory:  # it has another claim's data from now on
            updated.append(replace(each, is_used=False))
        else:
            updated.append(each)
    return [*updated, replace(binding, is_bound=True, is_used=True, mounted_s=now_s, is_chosen=False, is_retired=False)]


def with_choice(history: History, claim: str, directory: str) -> list[Binding]:
    """Return the history in which the owner has chosen this directory for the claim."""
    updated = []
    for each in history:
        is_chosen = each.directory == directory
        updated.append(replace(each, is_chosen=is_chosen, is_retired=not is_chosen) if each.claim == claim else each)
    if not any(each.claim == claim and each.is_chosen for each in updated):
        updated.append(Binding(claim=claim, directory=directory, is_chosen=True))
    return updated


def with_retired(history: History, claims: Collection[str]) -> list[Binding]:
    """Return the history in which the owner has given up all data of these claims."""
    return [replace(each, is_chosen=False, is_retired=True) if each.claim in claims else each for each in history]


def with_earlier(history: History, earlier: History) -> list[Binding]:
    """Return the history with those bindings of a backup that it lacks."""
    known = {each.key for each in history}
    return [*(replace(each, is_bound=False, is_chosen=False) for each in earlier if each.key not in known), *history]


def pruned(history: History, directories: Collection[str]) -> list[Binding]:
    """Return the history without what no longer matters. `directories` are those that exist, or have a volume.

    A claim with none of these has no data to guard, and is forgotten. Any other keeps its essential bindings, and
    `BINDINGS_MAX` of its newest other ones, by which `judge` recognizes a claim object that has returned.
    """
    essential = _find_essential(history, directories)
    live_claims = {history[place].claim for place in essential}

    kept: list[Binding] = []
    others = Counter[str]()
    for place, binding in reversed(list(enumerate(history))):
        if place in essential:
            kept.append(binding)
        elif binding.claim in live_claims and others[binding.claim] < BINDINGS_MAX:
            others[binding.claim] += 1
            kept.append(binding)
    return kept[::-1]


def _find_essential(history: History, directories: Collection[str]) -> set[int]:
    """Return the places of the bindings that must survive, however long the history is. There are at most two for each
    claim and directory."""
    last_used: dict[tuple[str, str], int] = {}
    last_unused: dict[tuple[str, str], int] = {}
    for place, binding in enumerate(history):
        if binding.directory not in directories:
            continue
        if binding.is_used:
            # Its place says how new the directory's data is. Without it, pods could start on older data.
            last_used[binding.claim, binding.directory] = place
        else:
            # It may be the claim's present binding, or the owner's choice, before any pod has started.
            last_unused[binding.claim, binding.directory] = place
    return {*last_used.values(), *last_unused.values()}
