"""The functions of kubectl's Go templates. Each raises ValueError, or TypeError for unsuitable arguments."""

import operator
import re
from base64 import b64decode
from collections.abc import Callable
from functools import partial
from itertools import pairwise
from typing import Any
from urllib.parse import quote_plus

from kajitori.api.values.go_text import TYPES, go_text, quoted
from kajitori.kit.translations import Message

_VERB = re.compile(r"%([-+0]*)([0-9]{0,3})(?:\.([0-9]{1,2}))?(.?)", re.DOTALL)
_VERBS = {str: "sqv", bool: "tv", int: "dv", float: "fev", type(None): "v"}


def _index(value: Any, *keys: Any) -> Any:
    for key in keys:
        if isinstance(value, dict):
            value = value.get(key)
        elif value is None:
            raise ValueError("index of untyped nil")
        elif not 0 <= key < len(value):
            raise ValueError(f"index out of range: {key}")
        else:
            value = (value.encode() if isinstance(value, str) else value)[key]
    return value


def _exists(value: Any, *keys: Any) -> bool:
    try:
        return _index(value, *keys) is not None
    except TypeError, ValueError:
        return False


def _slice(value: Any, start: int = 0, end: int | None = None) -> Any:
    end = len(value) if end is None else end
    if not 0 <= start <= end <= len(value):
        raise ValueError(f"index out of range: {max(start, end)}")
    return value[start:end]


def _compare(holds: Callable[[Any, Any], bool], left: Any, right: Any) -> bool:
    if type(left) is not type(right) and None not in (left, right):
        raise ValueError("incompatible types for comparison")
    return holds(left, right)


def _print(*values: Any) -> str:
    """With a space between two values if neither is a string."""
    pairs = pairwise(("", *values))
    return "".join(("" if str in (type(last), type(each)) else " ") + go_text(each) for last, each in pairs)


def _format_value(verb: re.Match[str], value: Any) -> str:
    flags, width, precision, letter = verb.groups("")
    if isinstance(value, list):
        return f"[{' '.join(_format_value(verb, each) for each in value)}]"
    if isinstance(value, dict):
        pairs = (f"{_format_value(verb, key)}:{_format_value(verb, value[key])}" for key in sorted(value))
        return f"map[{' '.join(pairs)}]"
    if letter not in _VERBS[type(value)]:
        return f"%!{letter}({_with_type(value)})"
    if letter in "dfe":
        return str(verb[0] % value)
    text = value[: int(precision)] if precision and isinstance(value, str) else go_text(value)
    text = quoted(text) if letter == "q" else text
    return text.ljust(int(width or 0)) if "-" in flags else text.rjust(int(width or 0), "0" if "0" in flags else " ")


def _with_type(value: Any) -> str:
    return "<nil>" if value is None else f"{TYPES[type(value)]}={go_text(value)}"


def _printf(layout: str, *values: Any) -> str:
    rest = list(values)

    def replace(verb: re.Match[str]) -> str:
        if verb[4] == "%":
            return "%"
        if verb[4] not in tuple("sqvtdfe"):
            raise ValueError(Message(t"the verb {verb[0]} is not available here"))
        return _format_value(verb, rest.pop(0)) if rest else f"%!{verb[4]}(MISSING)"

    text = _VERB.sub(replace, layout)
    return f"{text}%!(EXTRA {', '.join(map(_with_type, rest))})" if rest else text


FUNCTIONS: dict[str, Callable[..., Any]] = {
    **{name: partial(_compare, getattr(operator, name)) for name in ("ne", "lt", "le", "gt", "ge")},
    "eq": lambda left, right, *more: any(_compare(operator.eq, left, each) for each in (right, *more)),
    "not": operator.not_,
    "len": lambda value: len(value.encode() if isinstance(value, str) else value),
    "index": _index,
    "exists": _exists,
    "slice": _slice,
    "print": _print,
    "printf": _printf,
    "println": lambda *values: " ".join(map(go_text, values)) + "\n",
    "urlquery": lambda *values: quote_plus(_print(*values)),
    "base64decode": lambda text: b64decode(text, validate=True).decode(errors="surrogateescape"),
}
