"""Writes YAML as kubectl's go-yaml does. PyYAML quotes and folds differently, and needs seconds for 100 pods in a
browser, where it lacks its C library."""

import re
from functools import cmp_to_key, lru_cache
from typing import Any

from kajitori.api.values.go_text import go_text

_WIDTH = 80
_OTHER_TYPE = re.compile(
    r"|~|[yYnN]|[Yy]es|YES|[Nn]o|NO|[Oo]n|ON|[Oo]ff|OFF|[Tt]rue|TRUE|[Ff]alse|FALSE|[Nn]ull|NULL"
    r"|[-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN)|[-+]?(0[xX][0-9a-fA-F_]{1,16}|0[oO][0-7_]+|0[bB][01_]+)"
    r"|[-+]?(\.[0-9]+|[0-9][0-9_]*(\.[0-9_]*)?)([eE][-+]?0*([12]?[0-9]{1,2}|30[0-7]))?"
    r"|[-+]?[0-9][0-9_]*(:[0-5]?[0-9])+(\.[0-9_]*)?"
    r"|\d{4}-\d\d?-\d\d?([Tt]\d\d?:\d\d?:\d\d?(\.\d+)?(Z|[-+]\d\d:\d\d)| \d\d?:\d\d?:\d\d?(\.\d+)?)?",
    re.ASCII,
)
_SPECIAL = "[^\n -~\xa0-\u2027\u202a-\ud7ff\ue000-\ufefe\uff00-\ufffd]"
_HAS_SPECIAL = re.compile(_SPECIAL).search
_NOT_PLAIN = re.compile(r"""^([#,\[\]{}&*!|>'"%@` ]|[-?]( |$)|---|\.\.\.)|:( |$)| #| $""").search
_ESCAPES = dict(zip('\0\a\b\t\n\v\f\r\x1b"\\\x85\u2028\u2029', '0abtnvfre"\\NLP', strict=True))


def yaml_text(document: Any) -> str:
    parts: list[str] = []
    _write(document, 0, "", parts)
    return "".join(parts)


def _write(value: Any, indent: int, first: str, parts: list[str]) -> None:
    """A collection that is not empty. `first` begins its first line, in place of the indentation."""
    margin, is_map = " " * indent, type(value) is dict
    for key in _ordered(tuple(value)) if is_map else range(len(value)):
        item, head = value[key], f"{first}{_quoted(key)}:" if is_map else f"{first}-"
        first = margin
        if type(item) is str:
            parts.append(f"{head} {_scalar(item, len(head) + 1, indent + 2)}\n")
        elif type(item) not in (dict, list):
            parts.append(f"{head} {'null' if item is None else go_text(item)}\n")
        elif not item:
            parts.append(f"{head} {item}\n")
        elif is_map:
            inner = indent + 2 * (type(item) is dict)
            parts.append(f"{head}\n")
            _write(item, inner, " " * inner, parts)
        else:
            _write(item, indent + 2, f"{head} ", parts)


def _scalar(text: str, column: int, indent: int) -> str:
    if "\n" in text and not (_HAS_SPECIAL(text) or " \n" in text or text[-1] == " "):
        chomping = "-" if text[-1] != "\n" else "+" if text == "\n" or text[-2] == "\n" else ""
        body = "".join(f"\n{' ' * indent}{line}" if line else "\n" for line in text.removesuffix("\n").split("\n"))
        return f"|{'2' * (text[0] in (' ', chr(10)))}{chomping}{body}"
    written = _quoted(text)
    return written if column + len(written) <= _WIDTH or " " not in written else _folded(written, column, indent)


@lru_cache(maxsize=4096)
def _quoted(text: str) -> str:
    if "\n" in text or _HAS_SPECIAL(text) or _OTHER_TYPE.fullmatch(text):
        return '"' + re.sub(f'{_SPECIAL}|["\\\\\n]', _escape, text) + '"'
    return "'" + text.replace("'", "''") + "'" if _NOT_PLAIN(text) else text


def _escape(found: re.Match[str]) -> str:
    code = ord(found[0])
    number = f"x{code:02X}" if code < 0x100 else f"u{code:04X}" if code < 0x10000 else f"U{code:08X}"
    return "\\" + _ESCAPES.get(found[0], number)


def _folded(written: str, column: int, indent: int) -> str:
    """Breaks the line at the first single space after each 80 columns."""
    is_double, edge = written[0] == '"', int(written[0] in "'\"")
    lines, start = [], 0
    for space in re.finditer(" +", written):
        at, is_single = space.start(), len(space[0]) == 1
        if column + at - start > _WIDTH and edge < at < len(written) - 1 - edge and (is_single or is_double):
            lines.append(f"{written[start:at]}\n{' ' * indent}" + ("" if is_single else "\\"))
            start, column = at + 1, indent + (not is_single)
    return "".join(lines) + written[start:]


@lru_cache(maxsize=1024)
def _ordered(keys: tuple[str, ...]) -> list[str]:
    return sorted(keys, key=cmp_to_key(_compare))


def _compare(left: str, right: str) -> int:
    """Letters come after all other characters, and numbers compare by value."""
    for at, (one, other) in enumerate(zip(left, right, strict=False)):
        if one == other:
            continue
        if one.isalpha() or other.isalpha():
            return -1 if (one.isalpha(), one) < (other.isalpha(), other) else 1
        lead = "1" if re.search(r"[1-9]0*$", left[:at]) else "0"
        first, second = (re.split("[^0-9]", each[at : at + 18])[0] for each in (left, right))
        return -1 if (int(lead + first), len(first), one) < (int(lead + second), len(second), other) else 1
    return len(left) - len(right)
