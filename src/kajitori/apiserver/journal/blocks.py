"""The journal's values: entries, the blocks in which they are stored, and gaps."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal, NamedTuple

from kajitori.apiserver.store.documents import ROOT


class Lane(NamedTuple):
    """The unit of eviction and of authorization: a kind (`apps/deployments`, `core/pods`) in a namespace. `name` is set
    for an object that changes so often that it has a lane of its own."""

    namespace: str
    kind: str
    name: str = ""

    @property
    def prefix(self) -> str:
        """That of its objects' keys in the store."""
        return f"{ROOT}{self.kind}/{self.namespace}/" if self.namespace else f"{ROOT}{self.kind}/"


class Line(NamedTuple):
    """One write. Its block has the state before the write at `offset`, and after that the state after it, unless
    `after_bytes` is 0: that state is then the one before the object's next write, or the current one."""

    revision: int
    name: str
    previous: int
    """The revision of the state before; 0 for a creation."""
    is_deletion: bool
    seen_s: float
    note: str
    offset: int
    before_bytes: int
    after_bytes: int


Row = tuple[int, str, int, bool, float, str, int, int, int]
"""A `Line` as a plain tuple, which is cheaper to make."""


@dataclass(slots=True)
class Block:
    """Consecutive writes of one lane."""

    lane: Lane
    rows: list[Row] = field(default_factory=list)
    bodies: list[bytes] = field(default_factory=list)
    size: int = 0
    """The bytes in `bodies`."""
    is_sealed: bool = False


class Entry(NamedTuple):
    """A write that a query has found."""

    line: Line
    namespace: str
    kind: str
    block: int


Reason = Literal["expired", "evicted", "dropped", "unrecorded", "unattributed", "hidden", "excluded", "erased"]


class Gap(NamedTuple):
    """Writes of the revisions `first` to `last` may be missing; `time_s` is not before the last one. Without a kind,
    this concerns all objects."""

    reason: Reason
    first: int
    last: int
    time_s: float
    namespace: str = ""
    kind: str = ""
    name: str = ""


@dataclass(frozen=True, slots=True)
class Scope:
    """The objects of a query. `floors` has the kinds, each with the revision after which the user may see it."""

    floors: Mapping[str, int]
    namespace: str | None
    """None for all namespaces, and cluster-scoped objects."""
    name: str = ""


def kind_of(resource: str) -> str:
    """`apps/deployments` for `deployments.apps`."""
    plural, _, group = resource.partition(".")
    return f"{group or 'core'}/{plural}"


def resource_of(kind: str) -> str:
    group, _, plural = kind.partition("/")
    return plural if group == "core" or not kind else f"{plural}.{group}"
