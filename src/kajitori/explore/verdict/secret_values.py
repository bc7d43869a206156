"""Hides copies of the values of Secrets, as in a connection string or a log."""

import re
from base64 import b64decode
from collections.abc import Sequence

import orjson

from kajitori.api.meta import Object, name_of
from kajitori.api.redaction import HIDDEN

LENGTH_MIN = 6
"""Shorter values are not searched for."""


def hide_secret_values(text: str, objects: Sequence[Object]) -> str:
    """The text without the values of the Secrets among `objects`."""
    secrets = (obj for obj in objects if (obj["apiVersion"], obj["kind"]) == ("v1", "Secret"))
    forms = set()
    for encoded in (value or "" for secret in secrets for value in (secret.get("data") or {}).values()):
        plain = b64decode(encoded).decode(errors="replace")
        forms |= {encoded, *plain.splitlines(), orjson.dumps(plain).decode()[1:-1]}
    public_words = {word.lower() for obj in objects for word in _list_public_words(obj)}
    for form in sorted(forms, key=len, reverse=True):
        if len(form) >= LENGTH_MIN and form in text:
            text = _hide_value(text, form, [word for word in public_words if form in word and form != word])
    return text


def _list_public_words(obj: Object) -> list[str]:
    group = obj["apiVersion"].rpartition("/")[0]
    return [group, obj["kind"], name_of(obj), *re.split(r"\W", name_of(obj))]


def _hide_value(text: str, value: str, longer_words: Sequence[str]) -> str:
    """A value such as `rabbitmq` stays where it is only a part of a group, kind or name, as in `rabbitmq-0`."""
    pattern = "|".join(map(re.escape, (*sorted(longer_words, key=len, reverse=True), value)))
    return re.sub(pattern, lambda found: HIDDEN if found[0] == value else found[0], text)
