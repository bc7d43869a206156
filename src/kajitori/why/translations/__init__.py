"""The texts of findings in other languages. A text without a translation stays in English.

`findings.LANGUAGE.json` has a message and a fix for each `check/case`. `sentences.LANGUAGE.json` has the texts that are
composed at run time, by their English form, in which `{0}` to `{9}` stand for any text. The first match applies.
`requests.LANGUAGE.json` has the same form, for the reasons why a simulated request fails, and so have
`hops.LANGUAGE.json` for the hops of a request, `notes.LANGUAGE.json` for the notes of a result,
`summaries.LANGUAGE.json` for the clauses of its first line,
`obstacles.LANGUAGE.json` for what keeps a pod from a node, and
`gaps.LANGUAGE.json` for what the playground does not simulate.
"""

import json
import re
from collections.abc import Iterable, Mapping
from functools import cache
from importlib.resources import files
from typing import Any

from kajitori.api.meta import Object

LANGUAGES = ("ja",)
_PLACEHOLDER = re.compile(r"\{(\w+)\}")
_STEPS = re.compile(r"(to fit on \S+, |; and )")


def translate_sentence(text: str, language: str) -> str:
    """A fix of several steps is translated only if all of them are known."""
    steps = [_translate_step(each, language) for each in _STEPS.split(text) if each]
    return "".join(steps) if all(steps) else text


def translate_summary(text: str, language: str) -> str:
    """Translate what follows an object's name in the first line of a result, if all of its clauses are known."""
    clauses = [_translate_step(each, language, "summaries") for each in re.split("(?=, but )", text)]
    return "".join(clauses) if all(clauses) else translate_sentence(text, language)


def translate_reason(text: str, language: str) -> str:
    return _translate_step(text, language, "requests") or text


def translate_hop(text: str, language: str, causes: Iterable[Object] = ()) -> str:
    """A hop may have the message of one of its chain's `causes`."""
    if cause := next((each for each in causes if each["message"] == text), None):
        return translate_finding(cause, language)["message"]
    return _translate_step(text, language, "hops") or translate_reason(text, language)


def translate_note(text: str, language: str) -> str:
    return _translate_step(text, language, "notes") or text


def translate_obstacle(text: str, language: str) -> str:
    return _translate_step(text, language, "obstacles") or text


def translate_gap(text: str, language: str) -> str:
    return _translate_step(text, language, "gaps") or text


def translate_finding(finding: Object, language: str) -> dict[str, str]:
    """The `message`, `fix`, `risk` and `owner` of the document of a cause.

    `original` is the English message if it has a detail that the translation leaves out, such as a quoted error.
    """
    texts = {name: translate_sentence(finding.get(name, ""), language) for name in ("fix", "risk", "owner")}
    message, fix = read_table("findings", language).get(f"{finding.get('check')}/{finding.get('case')}", ("", ""))
    texts["message"] = _fill(message, finding["parameters"]) if message else finding["message"]
    details = (each for each in finding.get("parameters", {}).values() if each in finding["message"])
    texts["original"] = "" if all(each in texts["message"] for each in details) else finding["message"]
    if fix and finding["fix"]:
        texts["fix"] = _fill(fix, finding["parameters"])
    return texts


def add_translations(document: Object) -> Object:
    """Gives a result, and each of its causes and hops, a field for each language."""
    for language in LANGUAGES:
        document[language] = {
            "summary": translate_summary(document.get("summary", ""), language),
            "notes": [translate_note(each, language) for each in document.get("notes", ())],
        }
    for name in ("causes", "findings", "progressing"):
        for finding in document.get(name, ()):
            finding |= {language: translate_finding(finding, language) for language in LANGUAGES}
    for hop in document.get("hops", ()):
        for language in LANGUAGES:
            message = translate_hop(hop["message"], language, document["causes"])
            hop[language] = {"message": message, "fix": translate_sentence(hop["fix"], language)}
    for child in document.get("children", ()):
        add_translations(child)
    return document


@cache
def read_table(name: str, language: str) -> Mapping[str, Any]:
    if language not in LANGUAGES:
        return {}
    return dict(json.loads((files(__name__) / f"{name}.{language}.json").read_bytes()))


def _translate_step(text: str, language: str, table: str = "sentences") -> str:
    for english, translation in _compile_sentences(table, language):
        if match := english.fullmatch(text):
            return _fill(translation, {str(number): each for number, each in enumerate(match.groups())})
    return ""


@cache
def _compile_sentences(table: str, language: str) -> list[tuple[re.Pattern[str], str]]:
    return [
        (re.compile("(.*?)".join(map(re.escape, _PLACEHOLDER.split(english)[::2]))), translation)
        for english, translation in read_table(table, language).items()
    ]


def _fill(text: str, values: Mapping[str, str]) -> str:
    return _PLACEHOLDER.sub(lambda match: values.get(match[1], ""), text)
