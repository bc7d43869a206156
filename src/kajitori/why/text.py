"""Renders an explanation for a terminal."""

import json
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from kajitori.api.meta import Object
from kajitori.kit.tables import aligned
from kajitori.kit.terminal import printable
from kajitori.kit.translations import Message, join, translate
from kajitori.why.explanation import Ref
from kajitori.why.facts.names import listed
from kajitori.why.findings import Cause, Explanation
from kajitori.why.translations import omits_detail

if TYPE_CHECKING:
    from kajitori.why.scan import Scan

_GROUPS_MAX, _NOTES_MAX, _QUOTED_MAX, _VALUE_MAX = 50, 20, 10, 100
FIX = Message("Fix")
_FILE, _RUN, _UNDO = Message("File"), Message("Run"), Message("Undo")


def render(explanation: Explanation, language: str = "en") -> str:
    return "\n".join(map(printable, _lines(explanation, language)))


def _lines(found: Explanation, language: str) -> Iterator[str]:
    subject = Ref("", found.kind, found.namespace, found.name)
    first = Message(t"{subject} {found.summary}.")
    if found.similar:
        first = Message(t"{subject} {found.summary} (and {found.similar} more in the same state).")
    yield translate(first, language)
    sections = [
        list(_placement(found.fit)) if found.fit else [],
        [line for cause in found.causes for line in cause_lines(cause, language)],
    ]
    if found.decision:
        sections += [list(lines(found.decision, language)) for lines in (_rejections, _misses, _scores)]
    sections.append(note_lines(found.notes, language))
    sections += [list(_lines(child, language)) for child in found.children]
    for section in filter(None, sections):
        yield ""
        yield from (f"  {line}" for line in section)


def render_scan(scan: Scan, language: str = "en") -> str:
    return "\n".join(map(printable, _scan_lines(scan, language)))


def _scan_lines(scan: Scan, language: str) -> Iterator[str]:
    yield translate(scan.summary, language)
    yield from (label_line(Message("Unknown"), each, language) for each in scan.failures[:_NOTES_MAX])
    if scan.ignored:
        yield translate(Message(t"{len(scan.ignored)} ignored."), language)
    for group in scan.findings[:_GROUPS_MAX]:
        affected, pods = listed(group.affected), sum(group.pods.values())
        if pods:
            affected += Message(t" ({pods} pods)") if pods > 1 else Message(" (1 pod)")
        yield from ("", f"{group.cause.root} [{group.cause.check}]")
        yield "  " + label_line(Message("Affects"), affected, language)
        yield from (f"  {line}" for line in cause_lines(group.cause, language))
    rest = []
    if (left_out := len(scan.findings) - _GROUPS_MAX) > 0:
        rest.append(translate(Message(t"... and {left_out} more findings: see -o json."), language))
    for group in scan.progressing[:_NOTES_MAX]:
        rest.append(label_line(Message("In progress"), f"{group.cause.root}: " + group.cause.message, language))
    rest += note_lines(scan.notes[:_NOTES_MAX], language)
    if max(len(scan.notes), len(scan.progressing), len(scan.failures)) > _NOTES_MAX:
        rest.append(translate(Message("... and more notes: see -o json."), language))
    yield from ("", *rest) if rest else ()


def wrap_sentences(text: str, columns: int, language: str) -> str:
    """Wrap the translated lines of a rendered result. Quotations, tables and commands stay as they are."""
    from wcwidth import wrap  # slow to import

    verbatim = ("|", *(label_line(label, "", language) for label in (_RUN, _UNDO, _FILE)))
    lines = []
    for line in text.split("\n"):
        content = line.lstrip(" ")
        if content.isascii() or content.startswith(verbatim):
            lines.append(line)
        else:
            indent = " " * (len(line) - len(content) + 4)
            lines += wrap(line, columns, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False)
    return "\n".join(lines)


def label_line(label: str, text: str, language: str) -> str:
    return translate(Message(t"{label}: {text}"), language)


def note_lines(notes: Sequence[str], language: str) -> list[str]:
    """A note that stays in English keeps its full stop."""
    ended = (note + ("." if translate(note, language) == note else "。") for note in dict.fromkeys(notes))
    return [label_line(Message("Note"), note, language) for note in ended]


def cause_lines(cause: Cause, language: str = "en") -> Iterator[str]:
    """Every quoted line has a prefix, so that none can pass for a fix."""
    is_possible = cause.state == "unknown" or cause.is_unrecognized
    label = Message("Possible cause") if is_possible else Message("Cause")
    yield label_line(label + f" ({cause.category}, {cause.reason})", cause.message, language)
    if omits_detail(cause.message, language):
        yield f"  | {cause.message}"
    for each in cause.evidence:
        yield f"  {translate(each.source, language)}:"
        yield from (f"  | {line}" for line in each.text.splitlines()[:_QUOTED_MAX])
    if change := cause.change:
        yield label_line(Message("Changed"), change.describe(), language)
        for field in change.fields:
            yield from _field_lines(field)
    advice = {
        _FILE: cause.location,
        FIX: cause.fix,
        Message("Risk"): cause.risk,
        Message("Owner"): cause.owner,
        _RUN: cause.command,
        _UNDO: change.undo if change else "",
    }
    yield from (label_line(label, text, language) for label, text in advice.items() if text)


def _field_lines(field: Object) -> Iterator[str]:
    """Of a file, only the removed and the added lines are shown, because its beginning is mostly the same."""
    old, new = (each.splitlines() if isinstance(each := field.get(side), str) else [] for side in ("old", "new"))
    removed, added = (list(Counter(one) - Counter(other)) for one, other in ((old, new), (new, old)))
    if min(len(old), len(new)) > 1 and 0 < len(removed) + len(added) <= _QUOTED_MAX:
        yield f"  {field['path']}:"
        for sign, lines in (("-", removed), ("+", added)):
            yield from (f"  | {sign} {each.rstrip()[: 2 * _VALUE_MAX]}" for each in lines)
    else:
        values = (json.dumps(field[side])[:_VALUE_MAX] if side in field else "none" for side in ("old", "new"))
        yield f"  {field['path']}: {' -> '.join(values)}"


def _placement(fit: Object) -> Iterator[str]:
    if fit["nodes"]:
        yield from _table(["NODE", "PODS"], [[node, str(pods)] for node, pods in sorted(fit["nodes"].items())])
    if more := fit["nodeCount"] - len(fit["nodes"]):
        yield f"and {more} more nodes"


def _rejections(decision: Object, language: str) -> Iterator[str]:
    if decision["result"] == "scheduled":
        time, feasible = decision["time"][:19], decision["feasible"]
        scheduled = Message(t"Scheduled at {time}Z: {feasible} of {decision['nodes']} nodes were feasible.")
        yield translate(scheduled, language)
    rows = [
        [each["plugin"], str(each["nodes"]), ", ".join(f"{n} {reason}" for reason, n in each["reasons"].items())]
        for each in decision["rejections"]
    ]
    if rows:
        yield from _table(["FILTER", "REJECTED", "REASONS" if any(row[2] for row in rows) else ""], rows)


def _misses(decision: Object, language: str) -> Iterator[str]:
    if decision.get("nearMisses"):
        yield translate(Message("Nearest misses:"), language)
    for miss in decision.get("nearMisses") or ():
        problems = join(Message(" and "), (each["problem"] for each in miss["obstacles"]))
        if miss["nominated"]:
            problems += Message(", counting the pods nominated for it")
        yield translate(Message(t"  {miss['node']} {problems}"), language)


def _scores(decision: Object, language: str) -> Iterator[str]:
    ranking = decision["ranking"]
    if not ranking:
        if decision["result"] == "scheduled":
            yield translate(Message("The pod was nominated for this node, so no nodes were scored."), language)
        return
    rows = [[plugin, *(str(each["scores"][plugin]) for each in ranking)] for plugin in ranking[0]["scores"]]
    rows.append(["Total", *(str(each["total"]) for each in ranking)])
    yield from _table(["WEIGHTED SCORE", f"{ranking[0]['node']} (chosen)", *(e["node"] for e in ranking[1:])], rows)
    if decision["ties"] > 1:
        tie = Message(t"{decision['ties']} nodes had the best total; the tie-breaking rule chose among them.")
        yield translate(tie, language)


def _table(header: Sequence[str], rows: Sequence[Sequence[str]]) -> Iterator[str]:
    yield from aligned((header, *rows), gap=3)
