"""The notes on missing features are in the page's language."""

import ast
import re

from kajitori.why.translations import translate_gap
from tools.harness.cluster import ROOT

REPORTERS = ("report_gap", "not_simulated")
PROSE = re.compile(r"\b(a|the|than|with|without|and|except)\b")
"""Names of commands, flags and fields need no translation."""


def python_gaps():
    for path in (ROOT / "src/kajitori/learn").rglob("*.py"):
        for node in ast.walk(ast.parse(path.read_text("utf-8"))):
            if isinstance(node, ast.Call) and (function := ast.unparse(node.func)).endswith(REPORTERS):
                parts = getattr(node.args[-1], "values", node.args[-1:])
                text = "".join(each.value if isinstance(each, ast.Constant) else "X" for each in parts)
                yield f"postgres: {text}" if function == "self._not_simulated" else text


def node_gaps():
    for path in (ROOT / "web/src/guest").glob("*.ts"):
        for _, text in re.findall(r'(?:unavailable\(|act\("gap", )(["`])(.*?)\1', path.read_text("utf-8")):
            yield "node: " + re.sub(r"\$\{.*?\}", "X", text)


def test_every_gap_that_is_described_in_words_has_a_japanese_text():
    described = [text for text in (*python_gaps(), *node_gaps()) if PROSE.search(text)]
    assert len(described) > 30
    assert [text for text in described if PROSE.search(translate_gap(text, "ja"))] == []
