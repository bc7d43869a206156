"""Dates as logs and spreadsheets write them."""

import re
from collections.abc import Iterable
from contextlib import suppress
from datetime import UTC, datetime, timedelta, timezone, tzinfo

from kajitori.lab.inputs.traces.cells import Ambiguous

_MONTHS = "january february march april may june july august september october november december"
_NUMBERS = {name: number for number, full in enumerate(_MONTHS.split(), 1) for name in (full, full[:3], full[:4])}
_ISO = re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d($|:)|\d{8}T\d{4}")
_EITHER = re.compile(r"(?P<first>\d{1,2})[-/.] ?(?P<second>\d{1,2})[-/.] ?(?P<year>\d{4})")
_DAYS = (
    r"(?P<year>\d{4})[-/.年년] ?(?P<month>\d{1,2})[-/.月월] ?(?P<day>\d{1,2})[日일.]?(?: ?\(\w\))?",
    r"(?P<day>\d{1,2})[-/. ]+(?P<month>[a-z]{3,9})[-/., ]+(?P<year>\d{4})",
    r"(?P<month>[a-z]{3,9})\.? +(?P<day>\d{1,2})(?:st|nd|rd|th)?,? (?P<year>\d{4})",
    _EITHER.pattern,
)
_TIME = (
    r"(?:(?:[T ,:_]+|(?<=日))(?P<before>午前|午後|上午|下午|오전|오후)? ?(?P<hour>\d{1,2})[:時时](?P<minute>\d\d?)分?"
    r"(?:(?::|(?<=分))(?P<seconds>[0-5]?\d(?:[.,]\d+)?)秒?)? ?(?P<after>[ap]\.?m\.?)?)?"
    r" ?(?:(?P<utc>Z|UTC|GMT)?(?:(?P<sign>[-+])(?P<hours>\d\d?):?(?P<minutes>\d\d)?(?: [A-Z]{3,4})?)?)"
)
_FORMS = [re.compile(day + _TIME, re.IGNORECASE) for day in _DAYS]
_WEEKDAY = re.compile(r"^(mon|tue|wed|thu|fri|sat|sun)[a-z]*,? ", re.IGNORECASE)
_YEAR_LAST = re.compile(r"^([A-Za-z]{3} +\d\d?) (\d\d?:.*) (\d{4})$")
_COMPACT = re.compile(r"((?:19|20)\d\d)(\d\d)(\d\d)[-_ ]?(\d\d)(\d\d)(?:(\d\d)(?:\.?(\d{3,9}))?)?")
_DATE_LIKE = re.compile(r"\d[-/:年년] ?\d|^\d+\. ?\d\d?\. ?\d|\d{8}T|[A-Za-z]{3}.{0,20}\d{4}|\d-[A-Za-z]{3}")
_FIX = 'write it as 2024-01-31 18:17:03, or give its `dateFormat`, such as "%d/%m/%y %H:%M"'


class Dates:
    """Reads the dates of one file. `cells` are those of all its time columns; they may show if the day is first."""

    def __init__(self, cells: Iterable[str], pattern: str, zone: tzinfo) -> None:
        self._pattern, self._zone = pattern, zone
        pairs = {(int(found["first"]), int(found["second"])) for found in map(_EITHER.match, cells) if found}
        orders = {first > 12 for first, second in pairs if (first > 12) != (second > 12)}
        self._is_day_first = orders.pop() if len(orders) == 1 else None

    def seconds(self, cell: str, *, compact: bool) -> float | None:
        """Since 1970; None if the cell is no date. With `compact`, 20240131235900 is one. Raises ValueError."""
        if self._pattern:
            try:
                moment = datetime.strptime(cell, self._pattern)
            except ValueError, re.error:
                raise ValueError(f"does not match the dateFormat {self._pattern!r}: correct one of them") from None
        elif compact and (parts := _COMPACT.fullmatch(cell)):
            moment = self._parsed("{}-{}-{} {}:{}:{}.{}".format(*parts.groups("00")))
        elif not cell.isdigit() and _DATE_LIKE.search(cell):
            moment = self._parsed(cell)
        else:
            return None
        return moment.replace(tzinfo=moment.tzinfo or self._zone).timestamp()

    def _parsed(self, cell: str) -> datetime:
        if _ISO.match(cell):
            with suppress(ValueError):
                return datetime.fromisoformat(cell)
        cell = _YEAR_LAST.sub(r"\1 \3 \2", _WEEKDAY.sub("", cell))
        found = next(filter(None, (form.fullmatch(cell) for form in _FORMS)), None)
        if not found:
            raise ValueError(f"must be a number or a date: {_FIX}")
        parts = found.groupdict("")
        day, month = self._day_and_month(parts)
        hour, half = int(parts["hour"] or 0), (parts["before"] or parts["after"]).lower()
        if half and hour <= 12:
            hour = hour % 12 + 12 * (half.startswith("p") or half in ("午後", "下午", "오후"))
        try:
            moment = datetime(int(parts["year"]), month, day, hour, int(parts["minute"] or 0), tzinfo=_zone(parts))
            return moment + timedelta(seconds=float(parts["seconds"].replace(",", ".") or 0))
        except ValueError, OverflowError:
            raise ValueError(f"is not a valid date: {_FIX}") from None

    def _day_and_month(self, parts: dict[str, str]) -> tuple[int, int]:
        if "month" in parts:
            month = parts["month"]
            return int(parts["day"]), int(month) if month.isdigit() else _NUMBERS.get(month.lower(), 0)
        first, second = int(parts["first"]), int(parts["second"])
        if self._is_day_first is None and first != second:
            raise Ambiguous(
                'may begin with the day or the month: set `dateFormat`, such as "%d/%m/%Y %H:%M" or "%m/%d/%Y %H:%M"'
            )
        return (first, second) if self._is_day_first else (second, first)


def _zone(parts: dict[str, str]) -> tzinfo | None:
    if not parts["sign"]:
        return UTC if parts["utc"] else None
    if not parts["hour"]:
        raise ValueError  # 2024-01-31-18 has an hour, not an offset
    offset = timedelta(hours=int(parts["hours"]), minutes=int(parts["minutes"] or 0))
    return timezone(-offset if parts["sign"] == "-" else offset)
