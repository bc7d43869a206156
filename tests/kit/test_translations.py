"""A message is translated by its id, and the catalogue has exactly the ids of the source."""

import ast
import copy
import json
import pickle
import re
from functools import cache
from string.templatelib import Interpolation, Template

import pytest

from kajitori.kit.translations import (
    FIELD,
    Message,
    decode_message,
    encode_message,
    in_all_languages,
    join,
    read_catalogue,
    rewrite,
    translate,
)
from kajitori.why.gate.risks import Risk
from tools.harness.cluster import ROOT

TAINT = Message(t"tolerate the taint {'gpu'}")
JAPANESE = "Taint gpuのTolerationを追加してください。"


@cache
def arguments():
    """Those of all calls of `Message`."""
    sources = (path.read_text("utf-8") for path in (ROOT / "src/kajitori").rglob("*.py"))
    trees = (ast.parse(text) for text in sources if re.search(r"kit(\.| import )translations", text))
    return [
        node.args[0]
        for tree in trees
        for node in ast.walk(tree)
        if isinstance(node, ast.Call) and ast.unparse(node.func) in ("Message", "translations.Message")
    ]


def ids_of_source():
    for argument in arguments():
        if isinstance(argument, ast.Constant) and isinstance(argument.value, str):
            yield argument.value
        elif isinstance(argument, ast.TemplateStr):
            parts = (each.value if isinstance(each, ast.Constant) else Interpolation("") for each in argument.values)
            yield Message(Template(*parts)).id


def has_words(template):
    return any(map(str.isalpha, FIELD.sub("", template)))


def ids_of_node():
    for path in (ROOT / "web/src/guest").glob("*.ts"):
        found = re.findall(r'(?:unavailable\(|act\("gap", )"(.*?)"', path.read_text("utf-8"))
        yield from (text for text in found if re.search(r"\w \w", text))  # a name needs no translation


def test_a_text_with_fields_is_a_template_string():
    for argument in arguments():
        assert not isinstance(argument, ast.JoinedStr), ast.unparse(argument)
        assert not (isinstance(argument, ast.Constant) and FIELD.search(str(argument.value))), argument.value


def test_the_fields_of_a_template_string_are_numbered_and_formatted():
    name, seconds = "web", 1.50
    message = Message(t"{name!r} needs {{a: {seconds:g}}} s, not {name}")
    assert message == "'web' needs {a: 1.5} s, not web"
    assert (message.id, message.fields) == ("{0} needs {a: {1}} s, not {2}", {"0": "'web'", "1": "1.5", "2": "web"})


def test_an_id_without_words_gets_none_in_its_translation():
    """Unrelated messages can share such an id."""
    for english, japanese in read_catalogue("ja").items():
        assert has_words(english) or not has_words(japanese), english


def test_the_catalogue_has_every_id_and_no_other():
    ids = {*ids_of_source(), *Risk, *ids_of_node()}
    with_words = set(filter(has_words, ids))
    assert sorted(with_words - read_catalogue("ja").keys()) == [], "add these to kit/translations/ja.json"
    assert sorted(read_catalogue("ja").keys() - ids) == [], "remove these from kit/translations/ja.json"


def test_no_module_has_its_own_translations():
    """The exceptions read Japanese input, or hold a text in both languages as data."""
    source = ROOT / "src/kajitori"
    found = {
        path.relative_to(source).as_posix()
        for path in source.rglob("*.py")
        if re.search("[\u3040-\u30ff]", path.read_text("utf-8"))
    }
    course = {f"learn/course/{name}.py" for name in ("catalogue", "checks", "markdown")}
    assert found == {*course, "lab/inputs/traces/cells.py", "learn/containers/programs/placeholder.py"}


def test_a_translation_has_only_the_fields_of_its_id():
    for english, japanese in read_catalogue("ja").items():
        assert set(FIELD.findall(japanese)) <= set(FIELD.findall(english)), english


def test_the_same_words_as_plain_text_are_not_translated():
    assert (TAINT, translate(TAINT, "ja"), translate(TAINT, "fr")) == ("tolerate the taint gpu", JAPANESE, TAINT)
    assert translate("tolerate the taint gpu", "ja") == in_all_languages("tolerate the taint gpu") == TAINT
    assert in_all_languages(TAINT) == {"en": TAINT, "ja": JAPANESE}


def test_a_field_is_never_taken_for_a_template_or_a_sentence():
    odd = Message(t"tolerate the taint {'{taint}; and add a node'}")
    assert translate(odd, "ja") == "Taint {taint}; and add a nodeのTolerationを追加してください。"


def test_composed_messages_are_translated_in_all_their_parts():
    both = "n1: " + join(Message("; and "), [TAINT, Message("add a node"), "hope"]) + "\n"
    assert both == "n1: tolerate the taint gpu; and add a node; and hope\n"
    assert translate(both, "ja") == f"n1: {JAPANESE}さらに、ノードを追加してください。さらに、hope\n"


@pytest.mark.parametrize(
    "carry",
    [
        copy.deepcopy,
        lambda text: pickle.loads(pickle.dumps(text)),
        lambda text: str(ValueError(text)),
        lambda text: decode_message(json.loads(json.dumps(encode_message(text)))),
    ],
)
def test_a_message_survives(carry):
    assert translate(carry("n1: " + TAINT), "ja") == f"n1: {JAPANESE}"


def test_no_translation_shows_what_was_removed_from_the_english_text():
    within_field = rewrite(TAINT, lambda text: text.replace("gpu", "***"))
    assert translate(within_field, "ja") == JAPANESE.replace("gpu", "***")
    across_fields = rewrite(TAINT, lambda text: text.replace("taint gpu", "taint ***"))
    assert translate(across_fields, "ja") == "tolerate the taint ***"
