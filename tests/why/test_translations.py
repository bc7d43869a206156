"""The Japanese texts of findings fit the checks of `kajitori why`, and the fixes that are composed at run time."""

import ast
import re
from dataclasses import replace

from kajitori.why.check import all_checks
from kajitori.why.explanation import Cause
from kajitori.why.text import cause_lines, note_lines
from kajitori.why.translations import (
    add_translations,
    read_table,
    translate_note,
    translate_obstacle,
    translate_sentence,
    translate_summary,
)
from tools.harness.cluster import ROOT

PARAMETER = re.compile(r"\{(\w+)\}")
SOURCE = ROOT / "src/kajitori"


def test_each_japanese_text_belongs_to_a_case_and_uses_only_its_parameters():
    cases = {f"{check.id}/{name}": text for check in all_checks() for name, text in check.cases.items()}
    for name, (message, fix) in read_table("findings", "ja").items():
        assert name in cases, f"remove {name} from why/translations/findings.ja.json"
        english = cases[name]
        assert set(PARAMETER.findall(message + fix)) <= set(PARAMETER.findall(english.message + english.fix)), name
        assert bool(fix) == bool(PARAMETER.sub("", english.fix)), name


def sentences(file):
    return literals(ast.parse((SOURCE / file).read_text(encoding="utf-8")))


def literals(tree):
    """Its string literals, with X for the values of an f-string."""
    pieces = {id(each) for node in ast.walk(tree) if isinstance(node, ast.JoinedStr) for each in node.values}
    for node in ast.walk(tree):
        if isinstance(node, ast.JoinedStr):
            yield "".join(each.value if isinstance(each, ast.Constant) else "X" for each in node.values)
        elif isinstance(node, ast.Constant) and isinstance(node.value, str) and id(node) not in pieces:
            yield node.value


def test_each_composed_fix_has_a_japanese_text():
    files = ["scheduler/explain/near_misses.py", "why/facts/placement.py", "why/admission.py", "why/policies.py"]
    files += [
        f"why/{each}.py" for each in ("connections", "services", "traffic", "urls", "ingress_routes", "gateway_routes")
    ]
    verbs = "add|allow|change|check|choose|correct|create|escape|fix|free|install|keep|make|move|name|provide|raise"
    imperative = re.compile(rf"({verbs}|remove|repair|request|run|see|set|tolerate|uncordon|upgrade|use|wait) \S")
    known = [
        re.compile(".*".join(map(re.escape, PARAMETER.split(each)[::2]))) for each in read_table("sentences", "ja")
    ]
    fixes = [each for file in files for each in sentences(file) if imperative.match(each)]
    assert len(fixes) > 60
    missing = [each for each in fixes if not any(pattern.fullmatch(each) for pattern in known)]
    assert not missing, "add these to why/translations/sentences.ja.json"


def test_each_literal_note_has_a_japanese_text():
    notes = [
        text
        for file in (SOURCE / "why").rglob("*.py")
        for call in ast.walk(ast.parse(file.read_text(encoding="utf-8")))
        if isinstance(call, ast.Call) and ast.unparse(call.func).endswith((".note", "notes.append"))
        for text in literals(call.args[0])
        if len(text.split()) > 4
    ]
    assert len(notes) > 25
    assert [each for each in notes if translate_note(each, "ja") == each] == []


def test_what_a_node_lacks_is_said_in_japanese():
    english = "lacks 500m CPU (2 requested, 1500m free of 4)"
    assert translate_obstacle(english, "ja").startswith("CPUが500m足りません")
    assert translate_obstacle(english, "en") == english


def test_a_case_without_a_translation_stays_in_english():
    cause = Cause("node", "Hot", "it is hot", "cool it", "new-check", "hot")
    assert list(cause_lines(cause, "ja")) == ["原因 (node, Hot): it is hot", "対処: cool it"]
    assert list(cause_lines(cause, "fr")) == list(cause_lines(cause))


def test_a_translation_has_the_parameters_and_no_fix_that_was_left_out():
    cause = Cause("node", "", "it is gone", "", "node-down", "absent", {"node": "{n1}"})
    (child,) = add_translations({"children": [{"causes": [cause.document()]}]})["children"]
    assert "{n1}" in child["causes"][0]["ja"]["message"]
    assert child["causes"][0]["ja"]["fix"] == ""


def test_the_english_message_is_repeated_only_for_a_detail_that_the_translation_lacks():
    plain = Cause("node", "", "n1 is gone", "", "node-down", "absent", {"node": "n1"})
    detailed = replace(plain, message="n1 is gone: EOF", parameters={"node": "n1", "error": "EOF"})
    assert [list(cause_lines(each, "ja"))[1:] for each in (plain, detailed)] == [[], ["  | n1 is gone: EOF"]]
    assert note_lines(["Job a is suspended", "new"], "ja") == ["注記: Job aは一時停止中です。", "注記: new."]


def test_a_fix_of_several_steps_is_translated_whole_or_not_at_all():
    assert translate_sentence("to fit on a, add a node", "ja") == "aに配置するには、ノードを追加してください。"
    assert translate_sentence("add a node; and hope", "ja") == "add a node; and hope"


def test_every_case_of_every_check_has_a_japanese_text():
    cases = {f"{check.id}/{name}" for check in all_checks() for name in check.cases}
    assert sorted(cases - read_table("findings", "ja").keys()) == []


def test_a_summary_is_translated_clause_by_clause_or_not_at_all():
    for english, japanese in {
        "has the address 10.96.0.9, but has a problem": "のアドレスは10.96.0.9ですが、問題があります",
        "has 1 of 3 pods ready, 2 up to date": "のPodは3個中1個がReadyで、2個が最新です",
        "is running on a and ready, but has restarted recently": "はaで実行中で、Readyですが、最近再起動しました",
        "may have a problem": "に問題があるかもしれません",
        "is running on a, but sings": "is running on a, but sings",
    }.items():
        assert translate_summary(english, "ja") == japanese
