"""The notes on missing features, and Kajitori's own errors, are in the page's language."""

import ast
import re

import pytest

from kajitori.apiserver.journal.documents import _MESSAGES
from tools.harness.cluster import ROOT

pytestmark = pytest.mark.sweep

PROSE = re.compile(r"\b(a|the|than|with|without|and|except)\b")
"""Names of commands, flags and fields need no translation."""
OWN = re.compile(r"(?<!allowed) here\b|not simulated|the playground")
"""No other program has these words."""


def plain_texts(*functions):
    """The literals that are passed to these functions, and are no messages."""
    for path in (ROOT / "src/kajitori/learn").rglob("*.py"):
        for node in ast.walk(ast.parse(path.read_text("utf-8"))):
            if isinstance(node, ast.Call) and ast.unparse(node.func).endswith(functions):
                for argument in node.args:
                    parts = argument.values if isinstance(argument, ast.JoinedStr) else [argument]
                    yield " ".join(str(each.value) for each in parts if isinstance(each, ast.Constant))


def test_every_gap_that_is_described_in_words_is_a_message():
    texts = list(filter(None, plain_texts("report_gap", "not_simulated")))
    assert len(texts) > 20
    assert list(filter(PROSE.search, texts)) == []


def test_every_error_about_the_playground_is_a_message():
    texts = list(filter(None, plain_texts("Failure", "Rejected", "BadRequest", ".err")))
    assert len(texts) > 40
    assert list(filter(OWN.search, texts)) == []


def test_every_error_of_the_interpreter_has_both_languages():
    source = "".join(path.read_text("utf-8") for path in (ROOT / "web/src/shell").glob("*.ts"))
    errors = re.findall(r'(?:Error\(|error: \(\) =>)\s*(t\(\s*)?(["`])(.*?)\2', source)
    assert len(errors) > 10
    assert [text for is_translated, _, text in errors if OWN.search(text) and not is_translated] == []


def test_the_page_has_a_japanese_text_for_each_gap_of_the_journal():
    table = (ROOT / "web/src/parts/gaps.tsx").read_text("utf-8")
    assert re.findall(r"(?m)^  (\w+):", table) == list(_MESSAGES)
