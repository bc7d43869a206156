"""The Japanese texts of findings fit the checks of `kajitori why`, and the fixes that are composed at run time."""

import ast
import re
from dataclasses import replace

from kajitori.kit.translations import Message, translate
from kajitori.why.cases import cases_of
from kajitori.why.explanation import Evidence
from kajitori.why.masking import hide_credentials
from kajitori.why.text import cause_lines, note_lines
from kajitori.why.translations import add_translations, as_clause
from kajitori.why.wording import fill_template
from tests.support.why import cause as any_cause
from tools.harness.cluster import ROOT

PARAMETER = re.compile(r"\{(\w+)\}")
SOURCE = ROOT / "src/kajitori"


def test_every_case_has_a_japanese_text_that_uses_only_its_parameters():
    checks = {each.stem for each in (SOURCE / "why/cases").glob("*.toml")} - {"known-errors"}
    for name, case in ((f"{check}/{name}", case) for check in checks for name, case in cases_of(check).items()):
        japanese, english = (case.message[each] + case.fix[each] for each in ("ja", "en"))
        assert case.message["en"] and (case.message["ja"] or PARAMETER.fullmatch(case.message["en"])), name
        assert set(PARAMETER.findall(japanese)) <= set(PARAMETER.findall(english)), name
        assert bool(case.fix["ja"]) >= bool(PARAMETER.sub("", case.fix["en"])), name


def plain_texts(node):
    """The string literals that are not the id or a field of a message, with X for the values of an f-string."""
    if isinstance(node, ast.JoinedStr):
        yield "".join(each.value if isinstance(each, ast.Constant) else "X" for each in node.values)
    elif isinstance(node, ast.Constant) and isinstance(node.value, str):
        yield node.value
    elif not (isinstance(node, ast.Call) and ast.unparse(node.func) == "Message"):
        for child in ast.iter_child_nodes(node):
            yield from plain_texts(child)


def test_each_composed_fix_is_a_message():
    files = ["scheduler/explain/near_misses.py", "why/facts/placement.py", "why/admission.py", "why/policies.py"]
    files += [
        f"why/{each}.py" for each in ("connections", "services", "traffic", "urls", "ingress_routes", "gateway_routes")
    ]
    verbs = "add|allow|change|check|choose|correct|create|escape|fix|free|install|keep|make|move|name|provide|raise"
    imperative = re.compile(rf"({verbs}|remove|repair|request|run|see|set|tolerate|uncordon|upgrade|use|wait) \S")
    texts = [each for file in files for each in plain_texts(ast.parse((SOURCE / file).read_text("utf-8")))]
    assert len(texts) > 60
    assert list(filter(imperative.match, texts)) == []


def test_each_note_and_each_label_of_evidence_is_a_message():
    arguments = [
        call.args[0]
        for file in (SOURCE / "why").rglob("*.py")
        for call in ast.walk(ast.parse(file.read_text(encoding="utf-8")))
        if isinstance(call, ast.Call)
        and ast.unparse(call.func).endswith((".note", "notes.append", "Evidence", "Unreadable", "record_failure"))
    ]
    assert len(arguments) > 100
    assert [text for each in arguments for text in plain_texts(each) if re.search("[a-z] [a-zX]", text)] == []


def cause_of(case, message, fix="", **parameters):
    check, name = case.split("/")
    known = cases_of(check)[name] if check != "new-check" else None
    words = fill_template({**(known.message if known else {}), "en": message}, parameters)
    return any_cause(words, fix and fill_template({"en": fix}, parameters), category="node", reason="Hot")


def test_a_case_without_a_translation_stays_in_english():
    cause = cause_of("new-check/hot", "it is hot", "cool it")
    assert list(cause_lines(cause, "ja")) == ["原因 (node, Hot): it is hot", "対処: cool it"]
    assert list(cause_lines(cause, "fr")) == list(cause_lines(cause))


def test_a_translation_has_the_parameters_and_no_fix_that_was_left_out():
    cause = cause_of("node-down/absent", "it is gone", node="{n1}")
    (child,) = add_translations({"children": [{"causes": [cause.document()]}]})["children"]
    assert "{n1}" in child["causes"][0]["ja"]["message"]
    assert child["causes"][0]["ja"]["fix"] == ""


def test_the_english_message_is_repeated_only_for_a_detail_that_the_translation_lacks():
    plain = cause_of("node-down/absent", "{node} is gone", node="n1")
    detailed = cause_of("node-down/absent", "{node} is gone: {error}", node="n1", error="EOF")
    assert [list(cause_lines(each, "ja"))[1:] for each in (plain, detailed)] == [[], ["  | n1 is gone: EOF"]]
    assert translate(as_clause(detailed.message), "ja") == "n1 is gone: EOF"
    assert translate(as_clause(plain.message), "ja") + "。" == translate(plain.message, "ja")
    notes = [Message(t"{'a'} is not available here"), "new"]
    assert note_lines(notes, "ja") == ["注記: a は、ここでは使えません。", "注記: new."]


def test_the_label_of_evidence_is_translated_but_not_its_text():
    evidence = Evidence(Message(t"log of {'web'}, container {'main'}"), "add a node")
    cause = replace(cause_of("new-check/hot", "it is hot"), evidence=[evidence])
    assert list(cause_lines(cause, "ja"))[1:] == ["  webのコンテナmainのログ:", "  | add a node"]
    (shown,) = add_translations({"causes": [cause.document()]})["causes"][0]["evidence"]
    assert shown["ja"] == {"source": "webのコンテナmainのログ"}


def test_a_credential_in_a_field_is_hidden_in_every_language():
    note = Message(t"tolerate the taint {'postgres://shop:hunter2hunter2@db'}")
    japanese = translate(hide_credentials(note), "ja")
    assert japanese.startswith("Taint postgres://")
    assert "hunter2" not in japanese
