"""The result of `kajitori why`: causes, and the objects that have them."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from typing import NamedTuple

from kajitori.api.meta import Object
from kajitori.kit.translations import Message
from kajitori.why.decision import Verdict
from kajitori.why.explanation import STATES, Category, Evidence, Ref, State

_NAMED_MAX = 20


@dataclass(frozen=True, slots=True)
class Change:
    """A write from the journal. `fields` have `path`, `old` and `new`; `undo` is a command line that reverts it."""

    object: Ref
    type: str
    time: str
    user: str
    fields: Sequence[Object] = ()
    undo: str = ""

    def describe(self) -> Message:
        if self.type == "created":
            return Message(t"{self.user} created {self.object} at {self.time}")
        if self.type == "deleted":
            return Message(t"{self.user} deleted {self.object} at {self.time}")
        return Message(t"{self.user} updated {self.object} at {self.time}")


class Origin(NamedTuple):
    """How a cause relates to others. `merging` merges and orders the findings of a scan by it."""

    destination: tuple[str, int] | None = None
    """The host and the port of the failing call in which it was seen."""
    signature: str = ""
    """What the same failure in other workloads has in common with this one."""
    reaches: frozenset[Ref] = frozenset()
    """The Services and workloads whose errors a symptom may only pass on."""
    follows_change: bool = False
    """The failure began after the cause's `change`."""

    @property
    def is_of_client(self) -> bool:
        return self.destination is not None


@dataclass(frozen=True, slots=True)
class Cause:
    """A verdict in words. It has no certainty of its own.

    `reason` is the machine-readable reason of the status, condition or event that shows the cause.

    `message` and `fix` are the texts of the `case` of the `check`, filled with `parameters`. `command` is a line for a
    POSIX shell that applies the fix. `root` is the object at fault. A symptom follows from a cause in a child.
    """

    verdict: Verdict = field(repr=False, compare=False)
    category: Category
    reason: str
    message: str
    fix: str = ""
    check: str = ""
    case: str = ""
    parameters: Mapping[str, str] = field(default_factory=dict)
    evidence: Sequence[Evidence] = ()
    command: str = ""
    root: Ref | None = None
    change: Change | None = None
    risk: str = ""
    """The harm that the fix could do, which is why it has no command."""
    owner: str = ""
    """The manager of the object, such as a Helm release, and the fields to change there."""
    is_unrecognized: bool = False
    """The failure is certain, but not its cause."""
    location: str = ""
    """The file and line of a manifest."""
    origin: Origin = field(default=Origin(), repr=False, compare=False)

    @property
    def state(self) -> State:
        return self.verdict.state

    @property
    def is_symptom(self) -> bool:
        return self.verdict.is_symptom

    def document(self) -> Object:
        texts = ("category", "reason", "message", "fix", "check", "case", "command", "state", "risk", "owner")
        return {name: getattr(self, name) for name in texts} | {
            "parameters": dict(self.parameters),
            "evidence": [{"source": each.source, "text": each.text} for each in self.evidence],
            "root": self.root._asdict() if self.root else None,
            "unrecognized": self.is_unrecognized,
            "location": self.location,
            "symptom": self.is_symptom,
            "change": asdict(self.change) | {"object": self.change.object._asdict()} if self.change else None,
        }


@dataclass(slots=True)
class Group:
    """One finding of a scan. `affected` are the topmost objects that suffer from it; `pods` counts the pods."""

    cause: Cause
    affected: dict[str, None] = field(default_factory=dict)
    pods: dict[tuple[str, str], int] = field(default_factory=dict)
    fails_users: bool = False
    """It is certain that users get errors, even if the cause is not."""

    def document(self) -> Object:
        about = {"affected": list(self.affected)[:_NAMED_MAX], "affectedCount": len(self.affected)}
        return self.cause.document() | about | {"pods": sum(self.pods.values())}


@dataclass(slots=True)
class Explanation:
    """One object. Its state follows from its causes, its children and these facts."""

    kind: str
    namespace: str
    name: str
    is_settled: bool = True
    """It runs or has completed; for a manifest, all replicas fit."""
    has_gap: bool = False
    """Something that a check needed could not be read."""
    summary: str = ""
    node: str = ""
    causes: list[Cause] = field(default_factory=list)
    decision: Object | None = None
    """A decision record: for a bound pod the one made at the time, otherwise a current one with `nearMisses`."""
    fit: Object | None = None
    """For a manifest: `replicas`, `fitting` and `nodes`."""
    notes: list[str] = field(default_factory=list)
    """Checks that were skipped, with the reason."""
    similar: int = 0
    """The number of further pods in the same state that this one stands for."""
    children: list[Explanation] = field(default_factory=list)
    objects: Sequence[Object] = field(default=(), repr=False)
    """The object and its owners, for filters. They are not printed."""

    @property
    def state(self) -> State:
        own: State = "unknown" if self.has_gap else "healthy" if self.is_settled else "progressing"
        return max(
            [own, *(each.state for each in self.causes), *(each.state for each in self.children)], key=STATES.index
        )

    @property
    def ok(self) -> bool:
        return self.state == "healthy"

    def walk(self) -> Iterator[Explanation]:
        yield self
        for child in self.children:
            yield from child.walk()

    def root_causes(self) -> list[Cause]:
        """The causes of the whole tree, without those that follow from others."""
        below = [cause for child in self.children for cause in child.root_causes()]
        is_explained = any(cause.state != "progressing" for cause in below)
        return [cause for cause in self.causes if not (cause.is_symptom and is_explained)] + below

    def document(self) -> Object:
        return {
            "kind": self.kind,
            "namespace": self.namespace,
            "name": self.name,
            "ok": self.ok,
            "state": self.state,
            "summary": self.summary,
            "node": self.node,
            "causes": [each.document() for each in self.causes],
            "decision": self.decision,
            "fit": self.fit,
            "notes": self.notes,
            "similar": self.similar,
            "children": [child.document() for child in self.children],
        }
