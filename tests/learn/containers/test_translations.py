"""The notes on missing features, and Kajitori's own errors, are in the page's language."""

import ast
import json
import re

import pytest

from kajitori.why.translations import translate_gap
from tools.harness.cluster import ROOT

pytestmark = pytest.mark.sweep

REPORTERS = ("report_gap", "not_simulated")
PROSE = re.compile(r"\b(a|the|than|with|without|and|except)\b")
"""Names of commands, flags and fields need no translation."""
RAISERS = ("Failure", "Rejected", "Error", "BadRequest", ".err")
OWN = re.compile(r"(?<!allowed) here\b|not simulated|the playground")
"""No other program has these words."""
PLACEHOLDER = re.compile(r"\{\d\}")


def literal_of(node):
    """Its text, with X for all that is computed."""
    parts = node.values if isinstance(node, ast.JoinedStr) else [node]
    return "".join(str(each.value) if isinstance(each, ast.Constant) else "X" for each in parts)


def python_gaps():
    for path in (ROOT / "src/kajitori/learn").rglob("*.py"):
        for node in ast.walk(ast.parse(path.read_text("utf-8"))):
            if isinstance(node, ast.Call) and (function := ast.unparse(node.func)).endswith(REPORTERS):
                text = literal_of(node.args[-1])
                yield f"postgres: {text}" if function == "self._not_simulated" else text


def node_gaps():
    for path in (ROOT / "web/src/guest").glob("*.ts"):
        for _, text in re.findall(r'(?:unavailable\(|act\("gap", )(["`])(.*?)\1', path.read_text("utf-8")):
            yield "node: " + re.sub(r"\$\{.*?\}", "X", text)


def test_every_gap_that_is_described_in_words_has_a_japanese_text():
    described = [text for text in (*python_gaps(), *node_gaps()) if PROSE.search(text)]
    assert len(described) > 30
    assert [text for text in described if PROSE.search(translate_gap(text, "ja"))] == []


def table(name):
    """That of `web/src/lib/translations.ts`."""
    return json.loads((ROOT / f"web/src/lib/{name}.ja.json").read_text("utf-8"))


def errors():
    """Those that are raised or printed as one literal."""
    for path in (ROOT / "src/kajitori/learn").rglob("*.py"):
        for node in ast.walk(ast.parse(path.read_text("utf-8"))):
            if isinstance(node, ast.Call) and node.args and ast.unparse(node.func).endswith(RAISERS):
                yield literal_of(node.args[0])
    for path in (ROOT / "web/src/shell").glob("*.ts"):
        for _, text in re.findall(r'(?:Error\(\s*|error: )(["`])(.*?)\1', path.read_text("utf-8")):
            yield re.sub(r"\$\{.*?\}", "X", text)


def test_every_error_about_the_playground_has_a_japanese_text():
    own = [text.strip() for text in errors() if OWN.search(text)]
    known = [".*".join(map(re.escape, PLACEHOLDER.split(each))) for each in table("messages")]
    assert len(own) > 40
    assert [text for text in own if not any(re.search(f"(^|: ){each}$", text) for each in known)] == []


@pytest.mark.parametrize("name", ["messages", "lesson-files"])
def test_a_japanese_text_has_only_its_originals_placeholders_and_goes_when_that_is_reworded(name):
    packages = ("learn", "dashboard", "history", "configuration", "kit", "apiserver/journal", "app/playground")
    paths = [path for each in packages for path in (ROOT / "src/kajitori" / each).rglob("*.py")]
    paths.append(ROOT / "src/kajitori/app/commands/why.py")  # it tells the dashboard which component is stopped
    source = "".join(path.read_text("utf-8") for path in (*paths, *(ROOT / "web/src").rglob("*.ts*")))
    source = re.sub(r'"\n +f?"', "", source)
    for english, japanese in table(name).items():
        assert set(PLACEHOLDER.findall(japanese)) <= set(PLACEHOLDER.findall(english)), english
        # A message may be composed of several strings, so one of its longer pieces is enough.
        pieces = [each.strip() for each in re.split(r"\{\d\}|[:;,] ", english)]
        is_used = any(each in source for each in pieces if 2 * len(each) >= max(map(len, pieces)))
        assert is_used, english
