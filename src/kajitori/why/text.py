"""Renders an explanation for a terminal."""

import json
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from kajitori.api.meta import Object
from kajitori.kit.tables import aligned
from kajitori.kit.terminal import printable
from kajitori.kit.wrapping import wrap
from kajitori.why.explanation import Cause, Explanation, Ref
from kajitori.why.facts.names import listed
from kajitori.why.translations import (
    translate_finding,
    translate_note,
    translate_obstacle,
    translate_sentence,
    translate_summary,
)

if TYPE_CHECKING:
    from kajitori.why.scan import Scan

_GROUPS_MAX, _NOTES_MAX, _QUOTED_MAX, _VALUE_MAX = 50, 20, 10, 100


def render(explanation: Explanation, language: str = "en") -> str:
    return "\n".join(map(printable, _lines(explanation, language)))


def _lines(found: Explanation, language: str) -> Iterator[str]:
    similar = f" (and {found.similar} more in the same state)" if found.similar else ""
    summary = translate_summary(found.summary, language)
    ending = f"{similar}." if summary == found.summary else "。" + translate_sentence(similar, language)
    yield f"{Ref('', found.kind, found.namespace, found.name)} {summary}{ending}"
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


def render_scan(scan: "Scan", language: str = "en") -> str:
    return "\n".join(map(printable, _scan_lines(scan, language)))


def _scan_lines(scan: "Scan", language: str) -> Iterator[str]:
    yield translate_sentence(scan.summary, language)
    yield from (label_line("Unknown", each, language) for each in scan.failures[:_NOTES_MAX])
    if scan.ignored:
        yield translate_sentence(f"{len(scan.ignored)} ignored.", language)
    for group in scan.findings[:_GROUPS_MAX]:
        pods = sum(group.pods.values())
        counted = translate_sentence(f" ({pods} pod{'s' if pods > 1 else ''})", language) if pods else ""
        affected = listed(group.affected) + counted
        yield from ("", f"{group.cause.root} [{group.cause.check}]")
        yield f"  {label_line('Affects', affected, language)}"
        yield from (f"  {line}" for line in cause_lines(group.cause, language))
    left_out = len(scan.findings) - _GROUPS_MAX
    rest = [translate_sentence(f"... and {left_out} more findings: see -o json.", language)] if left_out > 0 else []
    for group in scan.progressing[:_NOTES_MAX]:
        message = translate_finding(group.cause.document(), language)["message"]
        rest.append(label_line("In progress", f"{group.cause.root}: {message}", language))
    rest += note_lines(scan.notes[:_NOTES_MAX], language)
    if max(len(scan.notes), len(scan.progressing), len(scan.failures)) > _NOTES_MAX:
        rest.append(translate_sentence("... and more notes: see -o json.", language))
    yield from ("", *rest) if rest else ()


def wrap_sentences(text: str, columns: int, language: str) -> str:
    """Wrap the translated lines of a rendered result. Quotations, tables and commands stay as they are."""
    verbatim = ("|", *(label_line(label, "", language) for label in ("Run", "Undo", "File")))
    lines = []
    for line in text.split("\n"):
        content = line.lstrip(" ")
        if content.isascii() or content.startswith(verbatim):
            lines.append(line)
        else:
            lines += wrap(line, columns, indent=" " * (len(line) - len(content) + 4))
    return "\n".join(lines)


def label_line(label: str, text: str, language: str) -> str:
    return f"{translate_sentence(label, language)}: {text}"


def note_lines(notes: Sequence[str], language: str) -> list[str]:
    texts = {note: translate_note(note, language) for note in notes}
    return [label_line("Note", text + ("." if text == note else "。"), language) for note, text in texts.items()]


def cause_lines(cause: Cause, language: str = "en") -> Iterator[str]:
    """Every quoted line has a prefix, so that none can pass for a fix."""
    texts = translate_finding(cause.document(), language)
    is_possible = cause.state == "unknown" or cause.is_unrecognized
    label = translate_sentence("Possible cause" if is_possible else "Cause", language)
    yield f"{label} ({cause.category}, {cause.reason}): {texts['message']}"
    if texts["original"]:
        yield f"  | {texts['original']}"
    for each in cause.evidence:
        yield f"  {each.source}:"
        yield from (f"  | {line}" for line in each.text.splitlines()[:_QUOTED_MAX])
    if change := cause.change:
        sentence = f"{change.user} {change.type} {change.object} at {change.time}"
        yield label_line("Changed", translate_sentence(sentence, language), language)
        for field in change.fields:
            old, new = (json.dumps(field[side])[:_VALUE_MAX] if side in field else "none" for side in ("old", "new"))
            yield f"  {field['path']}: {old} -> {new}"
    undo = change.undo if change and not cause.command else ""
    advice = {
        "File": cause.location,
        "Fix": texts["fix"],
        "Risk": texts["risk"],
        "Owner": texts["owner"],
        "Run": cause.command,
        "Undo": undo,
    }
    yield from (label_line(label, text, language) for label, text in advice.items() if text)


def _placement(fit: Object) -> Iterator[str]:
    if fit["nodes"]:
        yield from _table(["NODE", "PODS"], [[node, str(pods)] for node, pods in sorted(fit["nodes"].items())])
    if more := fit["nodeCount"] - len(fit["nodes"]):
        yield f"and {more} more nodes"


def _rejections(decision: Object, language: str) -> Iterator[str]:
    if decision["result"] == "scheduled":
        feasible = f"{decision['feasible']} of {decision['nodes']} nodes were feasible"
        yield translate_sentence(f"Scheduled at {decision['time'][:19]}Z: {feasible}.", language)
    rows = [
        [each["plugin"], str(each["nodes"]), ", ".join(f"{n} {reason}" for reason, n in each["reasons"].items())]
        for each in decision["rejections"]
    ]
    if rows:
        yield from _table(["FILTER", "REJECTED", "REASONS" if any(row[2] for row in rows) else ""], rows)


def _misses(decision: Object, language: str) -> Iterator[str]:
    if decision.get("nearMisses"):
        yield translate_sentence("Nearest misses:", language)
    for miss in decision.get("nearMisses") or ():
        nominated = ", counting the pods nominated for it" if miss["nominated"] else ""
        problems = [each["problem"] for each in miss["obstacles"]]
        texts = [translate_obstacle(each, language) for each in problems]
        if texts == problems:
            yield f"  {miss['node']} {' and '.join(problems)}{nominated}"
        else:
            yield f"  {miss['node']}: {'。'.join(texts)}{translate_obstacle(nominated, language)}。"


def _scores(decision: Object, language: str) -> Iterator[str]:
    ranking = decision["ranking"]
    if not ranking:
        if decision["result"] == "scheduled":
            yield translate_sentence("The pod was nominated for this node, so no nodes were scored.", language)
        return
    rows = [[plugin, *(str(each["scores"][plugin]) for each in ranking)] for plugin in ranking[0]["scores"]]
    rows.append(["Total", *(str(each["total"]) for each in ranking)])
    yield from _table(["WEIGHTED SCORE", f"{ranking[0]['node']} (chosen)", *(e["node"] for e in ranking[1:])], rows)
    if decision["ties"] > 1:
        tie = f"{decision['ties']} nodes had the best total; the tie-breaking rule chose among them."
        yield translate_sentence(tie, language)


def _table(header: Sequence[str], rows: Sequence[Sequence[str]]) -> Iterator[str]:
    yield from aligned((header, *rows), gap=3)
