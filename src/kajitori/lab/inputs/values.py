"""The values of an experiment file: durations, quantities, and the distributions that they are drawn from."""

import math
from collections.abc import Callable
from functools import partial
from typing import Any

import numpy as np
from numpy.typing import NDArray

from kajitori.api.objects.gpus import GPUS_MAX, WHOLE
from kajitori.api.values.quantity import milli, value
from kajitori.configuration.section import Section
from kajitori.sim.demand.series import TIME_MAX_S as TIME_MAX_S
from kajitori.sim.demand.series import seconds as seconds
from kajitori.sim.groups import memory_quantity, quantity

Values = NDArray[Any]
Draw = Callable[[np.random.Generator, int], Values]
Read = Callable[[Section, str, Any], Any]
"""Converts the value that stands at a place in a section. Raises BadConfiguration."""

FOREVER = "forever"
PRIORITY_MAX = 1_000_000_000
_KINDS = ("choice", "uniform", "exponential", "normal", "lognormal")


def seconds_or_forever(section: Section, place: str, given: Any) -> float:
    return math.inf if given == FOREVER else seconds(section, place, given)


def positive_seconds(section: Section, place: str, given: Any) -> float:
    if not (found := seconds(section, place, given)):
        raise section.error(place, "must be more than 0s")
    return found


def field(section: Section, name: str, read: Read, default: Any) -> Any:
    return read(section, name, section.fields[name]) if section.has(name) else default


def cpu_milli(section: Section, place: str, given: Any) -> int:
    return milli(quantity(section, place, given))


def memory_bytes(section: Section, place: str, given: Any) -> int:
    return value(memory_quantity(section, place, given))


def is_gpu_request(gpu_milli: float) -> bool:
    return gpu_milli < WHOLE or not gpu_milli % WHOLE


def gpu_milli(section: Section, place: str, given: Any) -> int:
    found = milli(quantity(section, place, given))
    if not is_gpu_request(found) or found > 1000 * GPUS_MAX * WHOLE:
        raise section.error(place, f"{given!r}: must be a fraction of one GPU, such as 0.5, or a whole number of GPUs")
    return found


def whole_number(least: int, most: int) -> Read:
    def read(section: Section, place: str, given: Any) -> int:
        if type(given) is not int or not least <= given <= most:
            raise section.error(place, f"{given!r}: must be a whole number from {least} to {most}, without quotes")
        return given

    return read


def text(section: Section, place: str, given: Any) -> str:
    if not isinstance(given, str) or not 0 < len(given) <= 253:
        raise section.error(place, f"{given!r}: must be a name of at most 253 characters: put a number in quotes")
    return given


def distribution(section: Section, name: str, read: Read, *, continuous: bool = True) -> Draw:
    """A constant, or one of `choice`, `uniform`, `exponential`, `normal` and `lognormal`, within `min` and `max`."""
    if isinstance(section.fields[name], list):
        raise section.error(name, "is a list: to draw from it, write {choice: [...]}")
    if not isinstance(section.fields[name], dict):
        constant = field(section, name, read, None)
        return lambda _, count: np.full(count, constant)
    spec, kinds = section.section(name), _KINDS if continuous else _KINDS[:1]
    named = [kind for kind in kinds if spec.has(kind)]
    if len(named) != 1:
        raise section.error(name, f"must be a value, or a mapping with exactly one of {', '.join(kinds)}")
    if named == ["choice"]:
        return _choice(spec.only("choice", "weights"), read)
    spec.only(named[0], "min", "max")
    least, most = field(spec, "min", read, 0), field(spec, "max", read, math.inf)
    if least > most:
        raise spec.error("min", "must not be more than max")
    draw = _continuous(spec, named[0], _finite(read))
    return lambda rng, count: draw(rng, count).clip(least, most)


def times(section: Section, name: str) -> Draw | None:
    """The distribution of times in a field, if there is one. Unlike the result of `distribution`, it can be pickled."""
    if not section.has(name):
        return None
    distribution(section, name, seconds)  # reports a mistake now
    return partial(_draw_s, section, name)


def _draw_s(section: Section, name: str, rng: np.random.Generator, count: int) -> Values:
    return distribution(section, name, seconds)(rng, count)


def _finite(read: Read) -> Read:
    def checked(section: Section, place: str, given: Any) -> Any:
        if given == FOREVER:
            raise section.error(place, f"{FOREVER} works only as a constant or in a choice")
        return read(section, place, given)

    return checked


def _list(spec: Section, name: str, read: Read) -> list[Any]:
    given = spec.fields[name]
    if not isinstance(given, list) or not given:
        raise spec.error(name, "must be a list with at least one value")
    return [read(spec, f"{name}[{number}]", each) for number, each in enumerate(given)]


def non_negative(section: Section, place: str, given: Any) -> float:
    if type(given) not in (int, float) or not 0 <= given < math.inf:
        raise section.error(place, f"{given!r}: must be a number, 0 or more")
    return float(given)


def share(section: Section, place: str, given: Any) -> float:
    if type(given) not in (int, float) or not 0 <= given <= 1:
        raise section.error(place, f"{given!r}: must be a number from 0 to 1, such as 0.1 for 10 %")
    return float(given)


def _choice(spec: Section, read: Read) -> Draw:
    values = np.array(_list(spec, "choice", read))
    weights = np.array(_list(spec, "weights", non_negative) if spec.has("weights") else [1.0] * len(values))
    if len(weights) != len(values) or not weights.sum():
        raise spec.error("weights", f"must have {len(values)} numbers, one for each choice, and not only zeros")
    return lambda rng, count: rng.choice(values, count, p=weights / weights.sum())


def _continuous(spec: Section, kind: str, read: Read) -> Draw:
    if kind == "exponential":
        mean = field(spec, kind, read, None)
        return lambda rng, count: rng.exponential(mean, count)
    if kind == "uniform":
        bounds = _list(spec, kind, read)
        if len(bounds) != 2 or bounds[0] > bounds[1]:
            raise spec.error(kind, "must be [LOWEST, HIGHEST]")
        return lambda rng, count: rng.uniform(bounds[0], bounds[1], count)
    names = ("mean", "stddev") if kind == "normal" else ("median", "sigma")
    parameters = spec.section(kind).only(*names)
    if not all(map(parameters.has, names)):
        raise spec.error(kind, f"needs both {' and '.join(names)}")
    center = field(parameters, names[0], read, None)
    spread = field(parameters, names[1], read if kind == "normal" else non_negative, None)
    if kind == "normal":
        return lambda rng, count: rng.normal(center, spread, count)
    return lambda rng, count: center * rng.lognormal(0, min(spread, 20), count)
