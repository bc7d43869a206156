"""The results of `why` in other languages. `cases` has the words of findings; all other texts are messages."""

from kajitori.api.meta import Object
from kajitori.kit.translations import LANGUAGES, Message, translate


def omits_detail(message: str, language: str) -> bool:
    """Whether the translation of a finding's message leaves out one of its parameters, such as a quoted error."""
    if not isinstance(message, Message):
        return False
    shown = (value for name, value in message.fields.items() if f"{{{name}}}" in message.id)
    return any(translate(value, language) not in translate(message, language) for value in shown)


def as_clause(message: str) -> Message:
    """Return the message of a finding for use within a sentence. It stays in English where a detail would be lost."""
    clause = Message(t"{message}")
    clause.translations = {
        language: message if omits_detail(message, language) else translate(message, language).removesuffix("。")
        for language in LANGUAGES
    }
    return clause


def add_translations(document: Object) -> Object:
    """Give a result, and each of its causes, hops and obstacles, a field for each language."""
    _add_fields(document, "summary")
    for language in LANGUAGES:
        document[language]["notes"] = [translate(note, language) for note in document.get("notes", ())]
    for name in ("causes", "findings", "progressing"):
        for finding in document.get(name, ()):
            _add_to_finding(finding)
    for hop in document.get("hops", ()):
        _add_fields(hop, "message", "fix")
    for miss in (document.get("decision") or {}).get("nearMisses", ()):
        for obstacle in miss["obstacles"]:
            _add_fields(obstacle, "problem")
    for child in document.get("children", ()):
        add_translations(child)
    return document


def _add_to_finding(finding: Object) -> None:
    """`original` is the English message if the translation omits a detail of it."""
    _add_fields(finding, "message", "fix", "risk", "owner")
    for language in LANGUAGES:
        finding[language]["original"] = finding["message"] if omits_detail(finding["message"], language) else ""
    for evidence in finding["evidence"]:
        _add_fields(evidence, "source")


def _add_fields(document: Object, *names: str) -> None:
    for language in LANGUAGES:
        document[language] = {name: translate(document.get(name, ""), language) for name in names}
