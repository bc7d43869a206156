"""Durations as Go writes them and Kubernetes accepts them: `1h30m`, `1.5s`, `-3ms` (`time.ParseDuration`)."""

import re

_SECOND_NS = 10**9
_NS_MAX = 2**63 - 1
_UNITS_NS = {
    "ns": 1, "us": 1000, "\u00b5s": 1000, "\u03bcs": 1000, "ms": 10**6,
    "s": _SECOND_NS, "m": 60 * _SECOND_NS, "h": 3600 * _SECOND_NS,
}  # fmt: skip
_PART = re.compile(r"(\d*)(?:\.(\d*))?(ns|us|\u00b5s|\u03bcs|ms|s|m|h)", re.ASCII)


def duration_ns(text: str) -> int:
    """Nanoseconds, within 64 bits. Raises ValueError."""
    sign, rest = (-1, text[1:]) if text[:1] == "-" else (1, text[1:] if text[:1] == "+" else text)
    if rest == "0":
        return 0
    total, at = 0, 0
    while at < len(rest):
        match = _PART.match(rest, at)
        if match is None or not (match[1] or match[2]) or len(match[1]) > 20:
            raise ValueError(f'time: invalid duration "{text}"')
        unit = _UNITS_NS[match[3]]
        fraction = (match[2] or "")[:18]
        total += int(match[1] or 0) * unit + (int(fraction) * unit // 10 ** len(fraction) if fraction else 0)
        at = match.end()
    if not rest or not -_NS_MAX - 1 <= sign * total <= _NS_MAX:
        raise ValueError(f'time: invalid duration "{text}"')
    return sign * total


def duration_text(duration_ns: int) -> str:
    """The duration as Go prints it: `1h0m0s`, `1.5s`, `300ms`."""
    sign, left = ("-", -duration_ns) if duration_ns < 0 else ("", duration_ns)
    if left < _SECOND_NS:
        unit = next((unit for unit in ("ms", "\u00b5s") if left >= _UNITS_NS[unit]), "ns" if left else "s")
        return f"{sign}{_decimal(left, _UNITS_NS[unit])}{unit}"
    minutes, seconds = divmod(left, _UNITS_NS["m"])
    hours, minutes = divmod(minutes, 60)
    shown = f"{hours}h{minutes}m" if hours else f"{minutes}m" if minutes else ""
    return f"{sign}{shown}{_decimal(seconds, _SECOND_NS)}s"


def go_duration(seconds: float) -> str:
    return duration_text(round(seconds * _SECOND_NS))


def _decimal(amount: int, unit: int) -> str:
    whole, rest = divmod(amount, unit)
    digits = len(str(unit)) - 1
    return f"{whole}.{rest:0{digits}}".rstrip("0") if rest else str(whole)
