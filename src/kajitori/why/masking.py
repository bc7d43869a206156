"""Hides credentials: known values, and whatever has the form of one. Pure.

Text and structures have the same forms. A field is read as `name=value`, and a list of words as a command line, also if
it is written out as JSON or YAML.
"""

import base64
import json
import re
from bisect import bisect_right
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import accumulate
from typing import Any
from urllib.parse import quote, quote_plus, unquote

from kajitori.api.meta import Object
from kajitori.api.redaction import CHANGED, HIDDEN
from kajitori.kit.translations import rewrite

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
_SENSITIVE_NAME = re.compile(rf"(?i)(?:{_NAME}|authorization|(?<![\w-])auth)\W*(?:\]\.value)?$")
"""A name, also at the end of a path such as `annotations["a/token"]` or `env[name=TOKEN].value`."""
_ITEM_BOUNDARY = re.compile(
    r"""(\\?["'](?:,\s{0,80}| )\\?["']|, (?=\S)|["']?\n[+-]? {0,80}- ["']?"""
    r"""|(?:\\?["'])?\](?!\w)|\[(?:\\?["'])?(?=-)|\n)"""
)
"""Between the words of a list in JSON, YAML, Python or Go."""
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
        rf"""(?i)name: \S{{0,100}}?{_NAME}["']?(?:, |\n[ +-]{{1,80}})value: {_VALUE}""",  # a variable in YAML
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
        rf"\b(?:(?:mysql|mariadb)\w{{0,9}} (?:.{{0,200}}? )?-p|(?:redis|valkey)-cli (?:.{{0,200}}? )?-a ){_VALUE}",
        rf"""(?: -u| --user)[ =]["']?[\w.@-]{{1,100}}:{_VALUE}""",
        rf"(?i)(?:_set_header|_param) +[\w-]{{0,40}}?(?:{_NAME}|authorization) +(?![^\n;]*\$|;){_VALUE}",  # nginx
        r"(?m)^user \S+ [^\n>]{0,200}>(?P<value>.+)",  # an ACL of Redis
    )
]
_MENTION = re.compile(
    r"(?i)(?:pass(?:word|wd)|(?<!proxy_)(?<!gi_)pass\b|secret|token|[-_]key\b|authorization)[\w-]*+"
    r"""[ \t"':=]*+(?!\d{0,5};?$|\$\w|<redacted)"""
)
"""A word that speaks of a credential, before something that may be one."""
_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]*-----END CERTIFICATE-----")
_NO_CREDENTIAL = re.compile(
    r"(?i:true|false|yes|no|null|none)\W*|\$[({]?[A-Z_][A-Z0-9_]*[)}]?;?|<?redacted.*|/[\w/.-]+\.(?:key|pem|json)\W*"
)

_Span = tuple[int, int]


class Mask:
    """`shown` are names that anybody sees anyway. To hide one of their words would give away a value that equals it."""

    def __init__(self, values: Iterable[str] = (), shown: Iterable[str] = ()) -> None:
        self._shown = {word for name in shown for word in (name, *re.split(r"[-./:]", name))}
        known = {each for each in values if len(each) >= _SHORTEST and not _NO_CREDENTIAL.fullmatch(each)} - self._shown
        self._values = sorted(known, key=lambda each: (-len(each), each))

    def with_values_of(self, obj: Object | None) -> Mask:
        return Mask([*self._values, *find_credentials(obj)], [*self._shown, *_find_images(obj)])

    def hide(self, text: str) -> str:
        return rewrite(text, self._hide)

    def _hide(self, text: str) -> str:
        for value in self._values:
            if value[:_CUT_OFF] in text:
                text = _hide_value(value, text)
            for length in range(_SHORTEST, _CUT_OFF) if "..." in text else ():
                text = text.replace(f"{value[:length]}...", f"{HIDDEN}...")
        return hide_credentials(text)

    def hide_in(self, document: Any) -> Any:
        """A copy of a JSON value."""
        return _rewrite(document, "", lambda text, spans: self.hide(_hide_spans(text, spans)))

    def finds_credential(self, document: object) -> bool:
        return bool(self.hide_in(document) != document)


def _find_images(document: object) -> Iterator[str]:
    if isinstance(document, dict):
        if isinstance(image := document.get("image"), str):
            yield image
        document = list(document.values())
    for each in document if isinstance(document, list) else ():
        yield from _find_images(each)


def hide_credentials(text: str) -> str:
    """Hides what has the form of a credential."""
    return rewrite(text, lambda piece: _hide_spans(piece, _find_in_text(piece)))


def hide_change(entry: Object) -> Object:
    """For an entry of the journal. A changed field may be recognized as a credential only in the whole object."""
    mask = Mask().with_values_of(entry.get("before")).with_values_of(entry.get("after"))
    shown = {"created": "after", "deleted": "before"}.get(entry["type"], "")
    rest = {name: each for name, each in entry.items() if name not in ("before", "after")}
    hidden = {name: mask.hide_in(entry[name]) for name in (shown, "changes") if name in entry}
    for field in hidden.get("changes") or ():
        _cut_lines(field)
    return rest | hidden


def _cut_lines(field: Object) -> None:
    """A file may hold a credential in a form that no mask knows, so each line ends where it speaks of one. A new
    line still differs from the one that it replaces."""
    files = {side: field[side].split("\n") for side in ("old", "new") if isinstance(field.get(side), str)}
    earlier = set(files.get("old", ()))
    for side, lines in files.items():
        for index, line in enumerate(lines):
            if len(lines) > 1 and (mention := _MENTION.search(line)):
                lines[index] = line[: mention.end()] + (HIDDEN if line in earlier else CHANGED)
        field[side] = "\n".join(lines)


def mark_changes(shown: Any, new: Any, old: Any) -> Any:
    """`shown` is `new` after `hide_in`. Marks its hidden values that differ in `old`, so that a diff still has them."""
    if isinstance(shown, dict) and isinstance(old, dict):
        return {key: mark_changes(each, new[key], old.get(key)) for key, each in shown.items()}
    if isinstance(shown, list) and isinstance(old, list) and len(shown) == len(old):
        return list(map(mark_changes, shown, new, old, strict=False))
    return CHANGED if shown == HIDDEN != new and old not in (None, new) else shown


def find_credentials(document: object, name: str = "") -> Iterator[str]:
    """Those that are written in an object such as a pod or a ConfigMap, in the forms that a log may show."""
    values: list[str] = []

    def collect(text: str, spans: Sequence[_Span]) -> str:
        values.extend(text[start:end].strip() for start, end in spans)
        # A certificate is public, and a CA bundle has thousands of lines that look like those of a key.
        rest = _CERTIFICATE.sub("", text)
        values.extend(rest[start:end].strip() for start, end in _find_in_text(rest))
        return text

    _rewrite(document, name, collect, skipped=("metadata", "status"))
    for value in values:
        yield from _encode(value)
        yield from re.split(r"[@/:#?%&;]", value)  # where the parser of a URL cuts it


def _rewrite(
    document: Any, name: str, change: Callable[[str, Sequence[_Span]], str], skipped: Sequence[str] = ()
) -> Any:
    """Passes each text of a JSON value to `change`, with the credentials that its name or its neighbors reveal."""
    if isinstance(document, dict):
        command, arguments = document.get("command"), document.get("args")
        joined = {}
        if isinstance(command, list) and isinstance(arguments, list):
            words = _rewrite(command + arguments, "", change, skipped)
            joined = {"command": words[: len(command)], "args": words[len(command) :]}
        return {
            key: joined.get(key) or _rewrite(each, _name_field(document, key), change, skipped)
            for key, each in document.items()
            if key not in skipped
        }
    if isinstance(document, list):
        if all(isinstance(each, str) for each in document) and not _SENSITIVE_NAME.search(name):
            return list(map(change, document, _find_in_words(document), strict=False))
        return [_rewrite(each, name, change, skipped) for each in document]
    if isinstance(document, str | int) and _is_credential(name, str(document)):
        return change(str(document), [(0, len(str(document)))])
    return change(document, ()) if isinstance(document, str) else document


def _find_forms(text: str) -> list[_Span]:
    matches = (match for form in _FORMS for match in form.finditer(text))
    return [each.span("value") for each in matches if not _NO_CREDENTIAL.fullmatch(each["value"])]


def _find_in_words(words: Sequence[str]) -> list[list[_Span]]:
    """For each word of a command line. A credential that is, or follows, an option goes to the end of its word."""
    found: list[list[_Span]] = [[] for _ in words]
    if any(each.startswith("-") for each in words):
        starts = list(accumulate((len(each) + 1 for each in words), initial=0))
        for start, _ in _find_forms(" ".join(words)):
            index = bisect_right(starts, start) - 1
            before = words[index][: start - starts[index]]
            is_of_option = any(each.startswith("-") for each in words[max(index - 1, 0) : index + 1])
            if is_of_option and not re.search(r"[\s/]", before) and not _find_forms(words[index]):
                found[index].append((len(before), len(words[index])))
        for index, word in enumerate(words):
            option, _, value = word.partition("=")
            if re.fullmatch(r"-[\w.-]+", option) and _is_credential(option, value):
                found[index].append((len(option) + 1, len(word)))
            elif index and re.fullmatch(r"-[\w.-]+", words[index - 1]) and _is_credential(words[index - 1], word):
                found[index].append((0, len(word)))
    return found


def _find_in_text(text: str) -> list[_Span]:
    pieces = _ITEM_BOUNDARY.split(text)
    starts = list(accumulate(map(len, pieces), initial=0))[::2]
    in_lists = zip(starts, _find_in_words(pieces[::2]), strict=True) if len(pieces) > 1 else ()
    return _find_forms(text) + [(at + start, at + end) for at, spans in in_lists for start, end in spans]


def _hide_spans(text: str, spans: Iterable[_Span]) -> str:
    pieces, position = list[str](), 0
    for start, end in sorted(spans):
        if start >= position:
            pieces += (text[position:start], HIDDEN)
        position = max(position, end)
    return "".join((*pieces, text[position:]))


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


def _hide_value(value: str, text: str) -> str:
    if len(value) < _UNMISTAKABLE:
        return re.sub(rf"(?<![A-Za-z0-9]){re.escape(value)}(?![A-Za-z0-9])", HIDDEN, text)
    text = text.replace(value, HIDDEN)
    return re.sub(rf"{re.escape(value[:_CUT_OFF])}[^\s\"']*", HIDDEN, text)
