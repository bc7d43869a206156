"""The JSON documents in which clients get entries, states and gaps. Pure."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import orjson

from kajitori.api.difference import difference
from kajitori.api.kinds.journal import actor_of
from kajitori.api.meta import Object
from kajitori.api.redaction import CHANGED, HIDDEN, redacted
from kajitori.api.times import micro_timestamp
from kajitori.apiserver.journal.blocks import Entry, Gap, Reason, resource_of
from kajitori.apiserver.journal.harmless_fields import Path, is_built_in, is_harmless
from kajitori.apiserver.requests.origin import read_note

_MESSAGES: Mapping[Reason, str] = {
    "expired": "changes older than --journal-age have expired",
    "evicted": "changes were evicted to keep the journal within --journal-size",
    "dropped": "changes were dropped because the journal could not be written, or could not keep up",
    "unrecorded": "changes were made while this server's journal was not running",
    "unattributed": "changes were recovered after a crash or a rollback, without their users and exact times",
    "hidden": "changes from before the namespace or object was created need a wider permission to list",
    "excluded": "changes to this resource are not recorded",
    "erased": "changes were erased on request; the audit log has the user",
}


def change_document(entry: Entry, process: str) -> Object:
    """`process` is that of this server: the clock of another one cannot be compared with its own."""
    line, note = entry.line, read_note(entry.line.note)
    return {
        "revision": line.revision,
        "time": micro_timestamp(note.time_s or line.seen_s),
        "type": "deleted" if line.is_deletion else "updated" if line.previous else "created",
        "verb": note.verb,
        "subresource": note.subresource,
        "resource": resource_of(entry.kind),
        "namespace": entry.namespace,
        "name": line.name,
        "user": note.user,
        "impersonator": note.impersonator,
        "userAgent": note.agent,
        "actor": actor_of(note.user),
        "admissionMs": None if note.admission_us is None else note.admission_us / 1e3,
        "storeMs": round(max(line.seen_s - note.time_s, 0.0) * 1e3, 3) if note.process == process else None,
        "mutatedBy": list(dict.fromkeys(note.mutators)),
    }


def details(entry: Entry, before: bytes, after: bytes, visible: bytes | None, *, with_states: bool) -> Object:
    """The further fields of a change. An empty state is absent or lost.

    `visible` is the present state, beyond which the user sees no values that may be passwords; None for all."""
    line = entry.line
    old, new = _decoded(before, line.previous), _decoded(after, line.revision)
    old, new = _redacted(before, old), _redacted(after, new, old)
    if visible is not None:
        mask_earlier_values(old, new, _decoded(visible, 0))
    changes: list[Object] | None = []
    if line.previous and not line.is_deletion:
        changes = difference(old, new) if old and new else None
    known = new or old or {"metadata": {}}
    return {
        "apiVersion": known.get("apiVersion", ""),
        "kind": known.get("kind", ""),
        "uid": known["metadata"].get("uid", ""),
        "changes": changes,
        **({"before": old, "after": new} if with_states else {}),
    }


def state_document(body: bytes, revision: int, visible: bytes | None) -> Object | None:
    state = _redacted(body, _decoded(body, revision))
    if visible is not None and visible != body:
        mask_earlier_values(None, state, _decoded(visible, 0))
    return state


def _decoded(body: bytes, revision: int) -> Object | None:
    if not body:
        return None
    state: Object = orjson.loads(body)
    state["metadata"].pop("managedFields", None)
    state["metadata"]["resourceVersion"] = str(revision)
    return state


def _redacted(body: bytes, state: Object | None, before: Object | None = None) -> Object | None:
    return redacted(state, before) if b"Secret" in body else state


def gap_documents(gaps: Iterable[Gap]) -> list[Object]:
    """The evictions of a kind become one gap, which does not show the names of objects."""
    merged: dict[tuple[str, str, int], Gap] = {}
    for gap in sorted(gaps, key=lambda gap: gap.last):
        merged[gap.reason, gap.kind, gap.first] = gap
    return [
        {
            "reason": gap.reason,
            "resource": resource_of(gap.kind),
            "fromRevision": gap.first,
            "toRevision": gap.last,
            "time": micro_timestamp(gap.time_s) if gap.time_s else "",
            "message": _MESSAGES[gap.reason],
        }
        for gap in merged.values()
    ]


def mask_earlier_values(old: Object | None, new: Object | None, current: Object | None) -> None:
    """Mask, in place, the values that an object no longer has, unless they are known to be harmless.

    A password that was moved into a Secret must not stay readable for those who cannot read that Secret. A masked
    value of `new` shows whether it has changed."""
    visible = {(path, holder[key]) for path, holder, key in _find_values(current or {}, ())}
    before = {(path, key): holder[key] for path, holder, key in _find_values(old or {}, ())}
    for state in filter(None, (old, new)):
        is_in_built_in = is_built_in(state.get("apiVersion", ""))
        for path, holder, key in list(_find_values(state, ())):
            value = holder[key]
            if (path, value) not in visible and not is_harmless(path, value, is_in_built_in=is_in_built_in):
                holder[key] = HIDDEN if before.get((path, key), value) == value else CHANGED


def _find_values(node: Any, path: Path) -> Iterator[tuple[Path, Any, str | int]]:
    """Yield the path of each single value, with the dictionary or list that holds it and its key there.

    The words of a list share one path, so that an argument that has only moved is still the same.
    """
    for key, child in enumerate(node) if isinstance(node, list) else node.items():
        if not isinstance(child, dict | list):
            yield path if isinstance(node, list) else (*path, key), node, key
        elif isinstance(node, list) and isinstance(child, dict) and isinstance(child.get("name"), str):
            yield from _find_values(child, (*path, f"[{child['name']}]"))
        else:
            yield from _find_values(child, (*path, key))
