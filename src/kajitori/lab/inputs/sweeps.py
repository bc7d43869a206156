"""`sweep`: parameters, each with a list of values. A value `$NAME` anywhere in the experiment stands for one."""

import math
import re
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from itertools import product
from typing import Any

from kajitori.api.values.quantity import milli
from kajitori.configuration.section import Section, long_duration_s

POINTS_MAX = 200
Parameters = Mapping[str, Any]
_NAME = re.compile(r"[A-Za-z]\w{0,39}", re.ASCII)
_COLUMNS = ("point", "policy", "seed")
_NOT_SWEPT = ("sweep", "report", "baseline", "name", "description")


def read_points(document: Section) -> list[Parameters]:
    """Every combination of the values; the last parameter changes fastest. Raises BadConfiguration."""
    sweep = document.section("sweep")
    for name, given in sweep.fields.items():
        if not _NAME.fullmatch(str(name)) or name in _COLUMNS:
            raise sweep.error(name, f"name a parameter with letters, digits and _, but not {', '.join(_COLUMNS)}")
        if not isinstance(given, list | tuple | range) or not given or len(set(map(label, given))) < len(given):
            raise sweep.error(name, "must be a list of different values, such as [1, 2, 4]")
        if substituted(document, {name: None}).fields == document.fields:
            if name in ("true", "false"):
                raise sweep.error(name, "YAML reads y, n, yes, no, on and off as true or false: put the name in quotes")
            raise sweep.error(name, f"is not used: write ${name} in place of a value, as in `count: ${name}`")
    for name, each in document.fields.items() if sweep.fields else ():
        if name not in _NOT_SWEPT and (text := next(_unreplaced(each, sweep.fields), None)):
            known = ", ".join(f"${parameter}" for parameter in sweep.fields)
            raise document.error(name, f"{text!r} would not be replaced: use one of {known} as a whole value")
    if (points := math.prod(map(len, sweep.fields.values()))) > POINTS_MAX:
        raise document.error("sweep", f"has {points:,} combinations: use at most {POINTS_MAX}")
    return [dict(zip(sweep.fields, values, strict=True)) for values in product(*sweep.fields.values())]


def _unreplaced(given: Any, names: Collection[str]) -> Iterator[str]:
    """The texts that look like a parameter, but are misspelled or contain more."""
    if isinstance(given, dict | list):
        for each in given.values() if isinstance(given, dict) else given:
            yield from _unreplaced(each, names)
        yield from (key for key in given if isinstance(given, dict) and key in [f"${name}" for name in names])
    elif isinstance(given, str) and given not in [f"${name}" for name in names]:
        mentioned = re.findall(r"\$\{?([A-Za-z]\w*)", given)
        if any(name in names or given == f"${name}" for name in mentioned):
            yield given


def substituted(document: Section, parameters: Parameters) -> Section:
    fields = {name: each if name in _NOT_SWEPT else filled(each, parameters) for name, each in document.fields.items()}
    return Section(document.file, document.place, fields)


def filled(given: Any, parameters: Parameters) -> Any:
    if not parameters:
        return given
    if isinstance(given, dict):
        return {name: filled(each, parameters) for name, each in given.items()}
    if isinstance(given, list):
        return [filled(each, parameters) for each in given]
    return parameters.get(given[1:], given) if isinstance(given, str) and given.startswith("$") else given


def label(value: Any) -> str:
    """A value as YAML has it."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{name}: {label(each)}" for name, each in value.items()) + "}"
    if isinstance(value, list):
        return f"[{', '.join(map(label, value))}]"
    return str(value).lower() if isinstance(value, bool) else str(getattr(value, "__name__", value))


def described(parameters: Parameters) -> str:
    return ", ".join(f"{name}={label(value)}" for name, value in parameters.items())


def magnitude(value: Any) -> float | None:
    """The size of a number, duration, percentage or quantity, which places it on an axis; None for other values."""
    if isinstance(value, str) and (seconds := long_duration_s(value)) is not None:
        return seconds
    if isinstance(value, int | float) and not isinstance(value, bool):
        return float(value) if math.isfinite(value) else None
    with suppress(ValueError):
        return milli(value.removesuffix("%")) / 1000 if isinstance(value, str) else None
    return None
