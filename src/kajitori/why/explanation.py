"""The result of `kajitori why`."""

from dataclasses import dataclass, field
from typing import Literal

from kajitori.api.meta import Object

Category = Literal[
    "scheduling",
    "image",
    "volume",
    "config",
    "probe",
    "device",
    "network",
    "crash",
    "node",
    "quota",
    "admission",
    "workload",
]


class WhyError(Exception):
    """No explanation can be given; the message names the object, the reason and the fix."""


@dataclass(frozen=True, slots=True)
class Cause:
    """`reason` is the machine-readable reason of the status, condition or event that shows the cause."""

    category: Category
    reason: str
    message: str
    fix: str = ""


@dataclass(slots=True)
class Explanation:
    """One object. `ok` means that it runs or completed, or for a manifest that all replicas fit."""

    kind: str
    namespace: str
    name: str
    ok: bool = False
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
    children: list["Explanation"] = field(default_factory=list)

    def document(self) -> Object:
        return {
            "kind": self.kind,
            "namespace": self.namespace,
            "name": self.name,
            "ok": self.ok,
            "summary": self.summary,
            "node": self.node,
            "causes": [
                {"category": each.category, "reason": each.reason, "message": each.message, "fix": each.fix}
                for each in self.causes
            ],
            "decision": self.decision,
            "fit": self.fit,
            "notes": self.notes,
            "similar": self.similar,
            "children": [child.document() for child in self.children],
        }
