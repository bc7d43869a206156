"""Hides credentials in quoted text: known values, and whatever has the form of one. Pure."""

import base64
import json
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any
from urllib.parse import quote, quote_plus, unquote

from kajitori.api.meta import Object
from kajitori.api.redaction import HIDDEN

_SHORTEST, _UNMISTAKABLE, _CUT_OFF = 4, 12, 16
"""Lengths of a known value: to be hidden as a word, also within a word, and also if only its beginning is quoted."""

_SHORTEST_ENCODED = 10
"""From this length on, a value is unmistakable in base64."""

_NAME = (
    r"(?:pass(?:word|wd|phrase)|(?<![a-z])pass|requirepass|masterauth|(?<=[_;\"'])pwd?|secret|token|credentials?"
    r"|signature|(?<![a-z])sig|cookie"
    r"|(?:api|access|secret|private|account|license|encryption|signing|master|app)[_-]?key(?:_base)?"
    r"|(?:db|pg|ssh|store|key)pass|(?-i:(?<=[a-z])Pass|_KEY|_AUTH|_SALT)|(?<=[?&])key|sess(?:ion)?id"
    r"|(?<=; )session(?==))(?:_?\d)?"
)
_SENSITIVE_NAME = re.compile(rf"(?i){_NAME}(?:\]\.value)?$")
_ADDRESS_KEY = re.compile(r"(?i)(?:host|hostname|(?<!pass)(?<!sup)(?<!ex)port|namespace)$")
_SETTING = re.compile(r"""(?m)(?<![\w.-])([\w.-]+)["']? ?[=:] ?["']?((?=[a-z_-]*[A-Z\d])[\w+=-]{8,})(?:["']|$)""")
"""A setting in a file, with a value that is no plain word."""
_VALUE = r"""(?:[b\\]?["'])?(?P<value>(?<=")[^"\n]*[^"\n\\]|(?<=')[^'\n]+|[^\s"'\\{\[][^\s"']*)"""
_FORMS = [
    re.compile(each)
    for each in (
        r"-----BEGIN [A-Z ]{0,20}PRIVATE KEY-----(?P<value>[^-]+)",
        r"(?m)^(?P<value>(?![0-9a-f]+$|/[a-z]+/)[A-Za-z0-9+/]{64,76})$",  # a line of a key
        r"""://[^\s:/"']{0,200}:(?!\d{1,5}[/,])(?P<value>[^\s"]{1,300})@""",
        r"://(?P<value>[\w-]{20,300})@",
        r"""(?<![^\s"'])[\w.-]{1,100}:(?!\d{1,5}/|//)(?P<value>[^\s"'@/]{1,200})@(?!sha\d+:)[\w.:-]+/""",  # no scheme
        r"\w:(?P<value>\S{1,200})@(?:tcp|unix)\(",
        r'host name "(?P<value>[^"\s]{1,200})@',  # libpq, if the password has an @
        r"(?i)authorization\W{1,6}(?:bearer|basic|token|apikey) (?P<value>[\w.~+/=-]+)",
        r"\b[Bb]earer (?![a-z]+\b(?![.-]\w))(?P<value>[\w.~+/=-]{8,})",
        r"(?<![\w-])(?P<value>eyJ[\w-]{8,}\.[\w.-]{8,}|A[KS]IA[A-Z0-9]{16}|AIza[\w-]{35})",
        r"(?<![\w-])(?P<value>(?:gh[pousr]_|github_pat_|glpat-|xox[abprs]-|[sr]k_(?:live|test)_|sk-|hvs\.)[\w-]{16,})",
        r"(?<![\w-])(?P<value>(?:npm|hf|whsec)_[A-Za-z0-9]{30,}|(?:SG\.|ya29\.|dckr_pat_)[\w.-]{20,})",
        r"(?P<value>LS0tLS1CRUdJTi[\w+/=]+)",  # PEM in base64
        r"(?:hooks\.slack\.com/services/|discord\.com/api/webhooks/|/bot\d+:)(?P<value>[\w/-]+)",
        r"jdbc:oracle:\w+:\w+/(?P<value>\S{1,200})@",
        rf"(?i)<[\w-]{{0,30}}{_NAME}>(?P<value>[^<\n]+)</",
        rf"(?i){_NAME},Value:(?P<value>[^,\s]+)",  # a variable, as Go prints it
        rf"""(?i){_NAME}\\?["'], ?\\?["']?value\\?["']?: ?(?=\\?["']){_VALUE}""",
        rf"""(?i)--[\w-]{{0,30}}{_NAME}["'], ?(?=["'][^-]){_VALUE}""",
        rf"""(?i)["']auth(?:orization)?\\?["']: ?(?=\\?["']){_VALUE}""",
        rf"\b(?:sshpass|(?:docker|podman|registry) login|mongo(?:sh|dump|restore)) (?:.{{0,200}}? )??-p {_VALUE}",
        rf"""(?i)(?<!/){_NAME}(?:\\?["'])? {{0,40}}=>? ?{_VALUE}""",
        # In an error such as "cannot get token: connection refused", a sentence follows.
        rf"""(?i)(?<!/){_NAME}(?::|(?<=\w)\\?["'] ?:(?= ?\\?["'])) *(?![a-z]+:? [a-z"/]|\d{{3}} ){_VALUE}""",
        rf"""(?i)(?:{_NAME}["']: ?|password(?: is)? +)(?=[a-z]*\d)(?=\d*[a-z])(?P<value>[^\s"',}}]{{8,}})""",
        rf"(?i)(?:--[\w-]{{0,30}}{_NAME}|requirepass|masterauth) (?!-|is |must ){_VALUE}",
        rf"""(?i)(?:password|identified by) (?=["']){_VALUE}""",
        rf"\b(?:(?:mysql|mariadb)\w{{0,9}} (?:.{{0,200}}? )?-p|redis-cli (?:.{{0,200}}? )?-a ){_VALUE}",
        rf"""(?: -u| --user)[ =]["']?[\w.@-]{{1,100}}:{_VALUE}""",
    )
]
_NO_CREDENTIAL = re.compile(
    r"(?i:true|false|yes|no|null|none)\W*|\$[({]?[A-Z_][A-Z0-9_]*[)}]?;?|<?redacted.*|/[\w/.-]+\.(?:key|pem|json)\W*"
)


class Mask:
    def __init__(self, values: Iterable[str] = ()) -> None:
        known = {each for each in values if len(each) >= _SHORTEST and not _NO_CREDENTIAL.fullmatch(each)}
        self._values = sorted(known, key=lambda each: (-len(each), each))

    def with_values_of(self, obj: Object | None) -> "Mask":
        return Mask([*self._values, *find_credentials(obj)])

    def hide(self, text: str) -> str:
        for value in self._values:
            if value[:_CUT_OFF] in text:
                text = _hide_value(value, text)
            for length in range(_SHORTEST, _CUT_OFF) if "..." in text else ():
                text = text.replace(f"{value[:length]}...", f"{HIDDEN}...")
        return hide_credentials(text)

    def hide_in(self, document: Any, name: str = "") -> Any:
        """A copy of a JSON value. `name` is that of its field or variable."""
        if isinstance(document, dict):
            return {key: self.hide_in(each, _name_field(document, key)) for key, each in document.items()}
        if isinstance(document, list):
            return [self.hide_in(each, flag) for flag, each in _pair_with_flags(document)]
        if not isinstance(document, str):
            return document
        return HIDDEN if _is_credential(name, document) else self.hide(document)

    def finds_credential(self, document: object) -> bool:
        return bool(self.hide_in(document) != document)


def hide_credentials(text: str) -> str:
    """Hides what has the form of a credential."""
    for form in _FORMS:
        text = form.sub(_hide_match, text)
    return text


def find_credentials(document: object, name: str = "") -> Iterator[str]:
    """Those that are written in an object such as a pod or a ConfigMap, in the forms that a log may show."""
    if isinstance(document, dict):
        for key in document.keys() - {"metadata", "status"}:
            yield from find_credentials(document[key], _name_field(document, key))
    elif isinstance(document, list):
        for flag, each in _pair_with_flags(document):
            yield from find_credentials(each, flag)
    elif isinstance(document, str):
        whole = [document.strip()] if _is_credential(name, document) else []
        for value in (*whole, *(match["value"] for form in _FORMS for match in form.finditer(document))):
            if not _NO_CREDENTIAL.fullmatch(value):
                yield from _encode(value)
                yield from re.split(r"[@/:#?%&;]", value)  # where the parser of a URL cuts it


def decode_secret(secret: Object) -> Iterator[str]:
    """Its values and their lines, except for host names and ports, which a diagnosis has to name."""
    for key, encoded in (secret.get("data") or {}).items():
        with suppress(ValueError, TypeError):
            if not _ADDRESS_KEY.search(key):
                text = base64.b64decode(encoded).decode(errors="replace").strip()
                yield from (encoded, *_encode(text), *_encode_in_base64(text), *find_credentials(text, key))
                yield from (value for name, value in _SETTING.findall(text) if not _ADDRESS_KEY.search(name))
                yield from (line for line in map(str.strip, text.splitlines()) if len(line) >= _UNMISTAKABLE)


def _encode(value: str) -> tuple[str, ...]:
    """Its forms in a URL, in JSON, in Python's errors and in a host name."""
    literals = (json.dumps(value), json.dumps(value, ensure_ascii=False), repr(value))
    in_urls = (quote(value, safe=""), quote_plus(value), unquote(value), value.lower())
    return value, *in_urls, *(each[1:-1] for each in literals)


def _encode_in_base64(value: str) -> Iterator[str]:
    """The characters that only the value determines, at each offset in a longer text such as `user:password`."""
    for offset in range(3) if len(value) >= _SHORTEST_ENCODED else ():
        data = bytes(offset) + value.encode()
        yield base64.b64encode(data).decode()[(offset * 8 + 5) // 6 : len(data) * 8 // 6]


def _is_credential(name: str, text: str) -> bool:
    return bool(text and _SENSITIVE_NAME.search(name)) and not _NO_CREDENTIAL.fullmatch(text)


def _name_field(holder: Object, key: str) -> str:
    """The value of a variable or of a changed field has its name beside it."""
    return str(holder.get("name") or holder.get("path") or "") if key in ("value", "old", "new") else str(key)


def _pair_with_flags(words: list[Any]) -> Iterator[tuple[str, Any]]:
    for before, each in zip(["", *words], words, strict=False):
        yield before if isinstance(before, str) and before.startswith("-") else "", each


def _hide_match(match: re.Match[str]) -> str:
    if _NO_CREDENTIAL.fullmatch(match["value"]):
        return match[0]
    return match.string[match.start() : match.start("value")] + HIDDEN + match.string[match.end("value") : match.end()]


def _hide_value(value: str, text: str) -> str:
    if len(value) < _UNMISTAKABLE:
        return re.sub(rf"(?<![A-Za-z0-9]){re.escape(value)}(?![A-Za-z0-9])", HIDDEN, text)
    text = text.replace(value, HIDDEN)
    return re.sub(rf"{re.escape(value[:_CUT_OFF])}[^\s\"']*", HIDDEN, text)
