"""Renders an explanation for a terminal."""

import json
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from kajitori.api.meta import Object
from kajitori.kit.tables import aligned
from kajitori.kit.terminal import printable
from kajitori.why.explanation import Cause, Explanation, Ref
from kajitori.why.facts.names import listed

if TYPE_CHECKING:
    from kajitori.why.scan import Scan

_GROUPS_MAX, _NOTES_MAX, _QUOTED_MAX, _VALUE_MAX = 50, 20, 10, 100


def render(explanation: Explanation) -> str:
    return "\n".join(map(printable, _lines(explanation)))


def _lines(found: Explanation) -> Iterator[str]:
    similar = f" (and {found.similar} more in the same state)" if found.similar else ""
    yield f"{Ref('', found.kind, found.namespace, found.name)} {found.summary}{similar}."
    sections = [
        list(_placement(found.fit)) if found.fit else [],
        [line for cause in found.causes for line in cause_lines(cause)],
    ]
    if found.decision:
        sections += [list(_rejections(found.decision)), list(_misses(found.decision)), list(_scores(found.decision))]
    sections.append([f"Note: {note}." for note in found.notes])
    sections += [list(_lines(child)) for child in found.children]
    for section in filter(None, sections):
        yield ""
        yield from (f"  {line}" for line in section)


def render_scan(scan: "Scan") -> str:
    return "\n".join(map(printable, _scan_lines(scan)))


def _scan_lines(scan: "Scan") -> Iterator[str]:
    where, count = f"the namespace {scan.namespace}" if scan.namespace else "the cluster", len(scan.findings)
    if count:
        yield f"{count} finding{'s' if count > 1 else ''} in {where}."
    else:
        yield (
            f"No findings in {where}." if scan.is_complete else f"The state of {where} is unknown: not all was checked."
        )
    for group in scan.findings[:_GROUPS_MAX]:
        pods = sum(group.pods.values())
        yield from ("", f"{group.cause.root} [{group.cause.check}]")
        yield f"  Affects: {listed(group.affected)}" + (f" ({pods} pod{'s' if pods > 1 else ''})" if pods else "")
        yield from (f"  {line}" for line in cause_lines(group.cause))
    rest = [f"... and {count - _GROUPS_MAX} more findings: see -o json."] if count > _GROUPS_MAX else []
    rest += [f"In progress: {each.cause.root}: {each.cause.message}" for each in scan.progressing[:_NOTES_MAX]]
    rest += [f"Note: {note}." for note in scan.notes[:_NOTES_MAX]]
    yield from ("", *rest) if rest else ()


def cause_lines(cause: Cause) -> Iterator[str]:
    """Every quoted line has a prefix, so that none can pass for a fix."""
    label = "Possible cause" if cause.state == "unknown" else "Cause"
    yield f"{label} ({cause.category}, {cause.reason}): {cause.message}"
    for each in cause.evidence:
        yield f"  {each.source}:"
        yield from (f"  | {line}" for line in each.text.splitlines()[:_QUOTED_MAX])
    if change := cause.change:
        yield f"Changed: {change.user} {change.type} {change.object} at {change.time}"
        for field in change.fields:
            old, new = (json.dumps(field[side])[:_VALUE_MAX] if side in field else "none" for side in ("old", "new"))
            yield f"  {field['path']}: {old} -> {new}"
    if cause.fix:
        yield f"Fix: {cause.fix}"
    if cause.command:
        yield f"Run: {cause.command}"
    elif change and change.undo:
        yield f"Undo: {change.undo}"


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
