"""orjson's interface and strictness, on the standard library's json."""

import dataclasses
import datetime
import enum
import json
import math
import re
from functools import cache
from typing import Any, NoReturn

OPT_INDENT_2, OPT_SORT_KEYS, OPT_APPEND_NEWLINE = 1, 32, 1024
JSONDecodeError = json.JSONDecodeError
JSONEncodeError = TypeError

_DEPTH_MAX = 1024
_SURROGATE = re.compile(r"\\u[dD][89a-fA-F]")
_STRING = re.compile(r'"[^"\\]*(?:\\.[^"\\]*)*"?', re.DOTALL)
_BRACKET = re.compile(r"[][{}]")


@dataclasses.dataclass(frozen=True)
class Fragment:
    """Encoded JSON. Unlike in orjson, only its value is written, which is the last one if it repeats its key."""

    contents: bytes


def _plain(value: Any) -> Any:
    if isinstance(value, Fragment):
        return loads(b'{"":%b}' % value.contents).popitem()[1]
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {each.name: getattr(value, each.name) for each in dataclasses.fields(value) if each.name[0] != "_"}
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, datetime.date | datetime.time):
        return value.isoformat()
    raise TypeError(f"Type is not JSON serializable: {type(value).__name__}")


@cache
def _encoder(option: int) -> json.JSONEncoder:
    is_indented = option & OPT_INDENT_2
    return json.JSONEncoder(
        ensure_ascii=False,
        check_circular=False,
        allow_nan=False,
        sort_keys=bool(option & OPT_SORT_KEYS),
        indent=2 if is_indented else None,
        separators=(",", ": " if is_indented else ":"),
        default=_plain,
    )


def _finite(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _finite(each) for key, each in value.items()}
    if isinstance(value, list | tuple):
        return [_finite(each) for each in value]
    return None if isinstance(value, float) and not math.isfinite(value) else value


def dumps(value: Any, /, option: int | None = None) -> bytes:
    """Unlike orjson, it also writes integers beyond 64 bits, and keys that are numbers."""
    encode = _encoder(option := option or 0).encode
    try:
        try:
            text = encode(value)
        except ValueError:
            text = encode(_finite(value))
        return (f"{text}\n" if option & OPT_APPEND_NEWLINE else text).encode()
    except (ValueError, RecursionError) as error:
        raise TypeError(str(error)) from None


def _float(text: str) -> float:
    if math.isinf(value := float(text)):
        raise ValueError("number is infinity when parsed as double")
    return value


def _integer(text: str) -> int | float:
    return int(text) if len(text) < 19 or (len(text) < 22 and -(2**63) <= int(text) < 2**64) else _float(text)


def _constant(text: str) -> NoReturn:
    raise ValueError(f"{text} is not a JSON value")


_decode = json.JSONDecoder(parse_float=_float, parse_int=_integer, parse_constant=_constant).decode


def _check_depth(text: str) -> None:
    """A browser cannot recover from an overflow of the parser's stack."""
    if text.count("[") + text.count("{") > _DEPTH_MAX:
        depth = 0
        for bracket in _BRACKET.findall(_STRING.sub("", text)):
            if (depth := depth + (1 if bracket in "[{" else -1)) > _DEPTH_MAX:
                raise ValueError("depth limit exceeded")


def loads(document: bytes | bytearray | memoryview | str, /) -> Any:
    try:
        text = document if isinstance(document, str) else str(document, "utf-8")
        _check_depth(text)
        value = _decode(text)
        if "\\u" in text and _SURROGATE.search(text):
            json.dumps(value, ensure_ascii=False).encode()  # rejects half a pair
        return value
    except JSONDecodeError:
        raise
    except (ValueError, TypeError, RecursionError) as error:
        raise JSONDecodeError(str(error), "", 0) from None
