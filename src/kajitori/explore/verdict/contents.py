"""Tells the writes to one object apart by what they write. Pure.

The position of a write does not identify it: a slow run has more status updates than a fast one.
"""

from collections.abc import Iterable, Iterator, Sequence
from hashlib import sha256
from typing import Any

from kajitori.api.meta import Object, is_deleting
from kajitori.api.redaction import redacted
from kajitori.explore.verdict.normal_form import normalize

Content = frozenset[tuple[str, str]]
"""The path and the value of each field. The items of a list share a path, unless they have a name or a type."""
FINGERPRINT_LENGTH = 6
_METADATA = ("labels", "annotations", "finalizers", "ownerReferences")
_ANY_VALUE = "*"


def describe_creation(labels: Any) -> Content:
    """Only the labels count, because they tell apart objects with generated names."""
    return frozenset(_list_fields("labels", labels))


def describe_update(before: Object | None, after: Object | None) -> Content:
    """The sections that a write changed, such as `spec`, as they are afterwards. Unlike the change itself, this does
    not depend on the writes before it. The values of a Secret are left out, because a fingerprint is printed."""
    if after is None or (is_deleting(after) and not after["metadata"].get("finalizers")):
        return frozenset()
    old = _split(before) if before else {}
    changed = [name for name, value in _split(after).items() if old.get(name) != value]
    # A controller may already have reacted to the write in the status.
    sections = [name for name in changed if name != "status"] or changed
    normal = _split(normalize([redacted(after)])[0])
    return frozenset(field for name in sections for field in _list_fields(name, normal.get(name)))


def _split(obj: Object) -> Object:
    sections = {name: value for name, value in obj.items() if name not in ("apiVersion", "kind", "metadata")}
    return sections | {f"metadata.{name}": obj["metadata"].get(name) for name in _METADATA}


def _list_fields(path: str, value: Any) -> Iterator[tuple[str, str]]:
    if isinstance(value, dict) and value:
        for name, item in value.items():
            yield from _list_fields(f"{path}.{name}", item)
    elif isinstance(value, list) and value:
        for item in value:
            label = (item.get("name") or item.get("type") or "") if isinstance(item, dict) else ""
            yield from _list_fields(f"{path}[{label}]", item)
    else:
        yield path, str(value)


class Fingerprints:
    """`runs` has the contents of the writes of runs without faults. What one of them lacks is taken to be random."""

    def __init__(self, runs: Sequence[Iterable[Content]]) -> None:
        fields_by_run = [{field for content in contents for field in content} for contents in runs]
        self._stable_fields = set.intersection(*fields_by_run)
        self._stable_paths = set.intersection(*({path for path, _ in fields} for fields in fields_by_run))

    def compute(self, content: Content) -> str:
        """A few hexadecimal digits, which are the same for contents that differ only in random values or keys."""
        masked = {
            (path, value if (path, value) in self._stable_fields else _ANY_VALUE)
            for path, value in content
            if path in self._stable_paths
        }
        return sha256(repr(sorted(masked)).encode()).hexdigest()[:FINGERPRINT_LENGTH]
