"""Renders an explanation for a terminal."""

from collections.abc import Iterator, Sequence

from kajitori.api.meta import Object
from kajitori.kit.tables import aligned
from kajitori.kit.terminal import printable
from kajitori.why.explanation import Explanation


def render(explanation: Explanation) -> str:
    return "\n".join(map(printable, _lines(explanation)))


def _lines(found: Explanation) -> Iterator[str]:
    similar = f" (and {found.similar} more in the same state)" if found.similar else ""
    yield f"{found.kind} {found.namespace}/{found.name} {found.summary}{similar}."
    sections = [list(_placement(found.fit)) if found.fit else [], list(_causes(found))]
    if found.decision:
        sections += [list(_rejections(found.decision)), list(_misses(found.decision)), list(_scores(found.decision))]
    sections.append([f"Note: {note}." for note in found.notes])
    sections += [list(_lines(child)) for child in found.children]
    for section in filter(None, sections):
        yield ""
        yield from (f"  {line}" for line in section)


def _causes(found: Explanation) -> Iterator[str]:
    for cause in found.causes:
        yield f"Cause ({cause.category}, {cause.reason}): {cause.message}"
        if cause.fix:
            yield f"Fix: {cause.fix}"


def _placement(fit: Object) -> Iterator[str]:
    if fit["nodes"]:
        yield from _table(["NODE", "PODS"], [[node, str(pods)] for node, pods in sorted(fit["nodes"].items())])
    if more := fit["nodeCount"] - len(fit["nodes"]):
        yield f"and {more} more nodes"


def _rejections(decision: Object) -> Iterator[str]:
    if decision["result"] == "scheduled":
        feasible = f"{decision['feasible']} of {decision['nodes']} nodes were feasible"
        yield f"Scheduled at {decision['time'][:19]}Z: {feasible}."
    rows = [
        [each["plugin"], str(each["nodes"]), ", ".join(f"{n} {reason}" for reason, n in each["reasons"].items())]
        for each in decision["rejections"]
    ]
    if rows:
        yield from _table(["FILTER", "REJECTED", "REASONS" if any(row[2] for row in rows) else ""], rows)


def _misses(decision: Object) -> Iterator[str]:
    if decision.get("nearMisses"):
        yield "Nearest misses:"
    for miss in decision.get("nearMisses") or ():
        nominated = ", counting the pods nominated for it" if miss["nominated"] else ""
        yield f"  {miss['node']} {' and '.join(each['problem'] for each in miss['obstacles'])}{nominated}"


def _scores(decision: Object) -> Iterator[str]:
    ranking = decision["ranking"]
    if not ranking:
        if decision["result"] == "scheduled":
            yield "The pod was nominated for this node, so no nodes were scored."
        return
    rows = [[plugin, *(str(each["scores"][plugin]) for each in ranking)] for plugin in ranking[0]["scores"]]
    rows.append(["Total", *(str(each["total"]) for each in ranking)])
    yield from _table(["WEIGHTED SCORE", f"{ranking[0]['node']} (chosen)", *(e["node"] for e in ranking[1:])], rows)
    if decision["ties"] > 1:
        yield f"{decision['ties']} nodes had the best total; the tie-breaking rule chose among them."


def _table(header: Sequence[str], rows: Sequence[Sequence[str]]) -> Iterator[str]:
    yield from aligned((header, *rows), gap=3)
