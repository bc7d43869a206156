"""Texts that can be shown in another language.

    fix = Message(t"tolerate the taint {key}")

As in gettext, the English template is the id. Its fields are numbered, so this one is `tolerate the taint {0}`.
`LANGUAGE.json` has the translation of each id, with the same fields.

A field may be a message too. Any other text stays as it is, and so does a message that has become a plain string
again, as in an f-string: compose messages with fields, `+` and `join`, and change them with `rewrite`.
"""

import json
import re
from collections.abc import Callable, Iterable, Mapping
from functools import cache
from pathlib import Path
from string.templatelib import Interpolation, Template, convert
from typing import Any, Self, override

LANGUAGES = ("ja",)
"""Those besides English."""
FIELD = re.compile(r"\{(\w+)\}")


class Message(str):
    """The English text, which also knows its id and its fields."""

    id: str
    fields: Mapping[str, str]
    translations: Mapping[str, str] = {}
    """By language, for a text that has its own table, as a finding of `why` does."""

    def __new__(cls, text: Template | str) -> Self:
        """A text without fields needs no template string."""
        if isinstance(text, str):
            return cls.from_id(text, {})
        fields = {str(number): _format_field(each) for number, each in enumerate(text.interpolations)}
        id = "".join(f"{words}{{{name}}}" for words, name in zip(text.strings, fields, strict=False))
        return cls.from_id(id + text.strings[-1], fields)

    @classmethod
    def from_id(cls, id: str, fields: Mapping[str, str]) -> Self:
        """For an id that is not in the source, but comes from a table or another process."""
        message = str.__new__(cls, fill(id, fields))
        message.id, message.fields = id, fields
        return message

    @override
    def __str__(self) -> str:
        """So `str(error)` is still a message if the error was raised with one."""
        return self

    @override
    def __add__(self, other: str) -> Message:
        return Message(t"{self}{other}")

    def __radd__(self, other: str) -> Message:
        return Message(t"{other}{self}")


def _format_field(field: Interpolation[object]) -> str:
    value = convert(field.value, field.conversion)
    # `format` would turn a message into a plain string.
    return format(value, field.format_spec) if field.format_spec else str(value)


def fill(template: str, fields: Mapping[str, str]) -> str:
    """Unlike `str.format`, this leaves all other braces as they are."""
    return FIELD.sub(lambda field: fields.get(field[1], field[0]), template)


def join(separator: str, texts: Iterable[str]) -> Message:
    fields = {f"text{number}": text for number, text in enumerate(texts)}
    return Message.from_id("{separator}".join(f"{{{name}}}" for name in fields), {"separator": separator, **fields})


def translate(text: str, language: str) -> str:
    """Return a message in this language, and any other text as it is."""
    if not isinstance(text, Message):
        return text
    if language in text.translations:
        return text.translations[language]
    template = read_catalogue(language).get(text.id, text.id)
    return fill(template, {name: translate(value, language) for name, value in text.fields.items()})


def in_all_languages(text: str) -> str | dict[str, str]:
    """Return the form in which the page gets a text: by language, unless it is the same in all."""
    translations = {language: translate(text, language) for language in LANGUAGES}
    return text if set(translations.values()) == {text} else {"en": text, **translations}


def rewrite(text: str, change: Callable[[str], str]) -> str:
    """Return `change(text)`. It is still a message if the same change of the fields has the same result, so that no
    translation shows what the change has removed."""
    changed = change(text)
    if changed == text:
        return text
    if isinstance(text, Message):
        message = Message.from_id(text.id, {name: rewrite(value, change) for name, value in text.fields.items()})
        if message == changed:
            return message
    return changed


def encode_message(text: str) -> Any:
    """Return the form in which JSON carries a message to another process."""
    if not isinstance(text, Message):
        return text
    return {"id": text.id, "fields": {name: encode_message(value) for name, value in text.fields.items()}}


def decode_message(document: Any) -> str:
    if isinstance(document, str):
        return document
    return Message.from_id(document["id"], {name: decode_message(value) for name, value in document["fields"].items()})


@cache
def read_catalogue(language: str) -> Mapping[str, str]:
    if language not in LANGUAGES:
        return {}
    return dict(json.loads(Path(__file__).with_name(f"{language}.json").read_bytes()))
