"""The fields of an experiment's entry that describe its trace file."""

from collections.abc import Collection, Mapping
from datetime import UTC, tzinfo
from pathlib import Path
from zoneinfo import ZoneInfo

from kajitori.configuration.section import Section
from kajitori.kit.encodings import codec_of
from kajitori.lab.inputs import values
from kajitori.lab.inputs.traces.dates import Dates
from kajitori.lab.inputs.traces.fields import MOMENTS, SPANS, TIME, UNITS, Field
from kajitori.lab.inputs.traces.files import read_trace
from kajitori.lab.inputs.traces.formats import CSV, Format
from kajitori.lab.inputs.traces.layout import BLANKS, Layout, read_table
from kajitori.lab.inputs.traces.logs import read_log
from kajitori.lab.inputs.traces.selection import reference
from kajitori.lab.inputs.traces.table import Column, Reference, Table

FIELDS = (
    *("format", "columns", "units", "decimal", "header", "delimiter", "encoding", "dateFormat", "timeZone"),
    *("where", "empty", "replace", "skipInvalid"),
)
_DELIMITERS = {"tab": "\t", "blanks": BLANKS}


class Options:
    """`fields` are those that a column can have. All methods raise BadConfiguration."""

    def __init__(self, entry: Section, formats: Mapping[str, Format], fields: Collection[str]) -> None:
        self._entry = entry
        self.format = formats[entry.text("format", CSV, one_of=list(formats))]
        columns = entry.section("columns").only(*fields)
        self.mapped = {name: _reference(columns, name) for name in columns.fields}
        """The columns that the experiment names."""
        if not self.mapped and not self.format.required:
            others = ", ".join(name for name in formats if name != CSV)
            why = f"required: map fields to columns, such as {{cpu: cores}}, or set `format` to one of {others}"
            raise entry.error("columns", why)
        self.units = _units(entry.section("units").only(*(name for name in fields if name in UNITS)))
        self._empty = {**self.format.empty, **_texts(entry.section("empty").only(*fields))}
        replace = entry.section("replace").only(*fields)
        self._replace = {name: _texts(replace.section(name)) for name in replace.fields}
        self._date_format, self._zone = entry.text("dateFormat"), _zone(entry)

    def table(self, path: Path) -> Table:
        entry, known = self._entry, self.format
        wanted = [*{**known.required, **self.mapped}.values(), *map(reference, entry.section("where").fields)]
        is_listed = isinstance(entry.fields.get("header"), list)
        names = list(entry.texts("header")) if is_listed else known.header.split()
        is_numbered = bool(self.mapped) and all(isinstance(each, int) for each in self.mapped.values())
        has_header = not is_listed and entry.flag("header", not names and (bool(known.required) or not is_numbered))
        delimiter = _DELIMITERS.get(given := entry.text("delimiter"), given)
        if len(delimiter) > 1 or delimiter in ('"', "\n", "\r"):
            raise entry.error("delimiter", f"{given!r}: must be one character, `tab` or `blanks`")
        layout = Layout(
            required=[each for each in wanted if isinstance(each, str)],
            has_header=has_header,
            names=names,
            delimiter=delimiter or known.delimiter,
            decimal=entry.text("decimal", known.decimal, one_of=(".", ",")),
            skips_invalid=entry.flag("skipInvalid", known.skips_invalid),
            fix=known.fix,
        )
        text = read_trace(path, self._codec())
        log = None if known.required else read_log(path, text, layout)
        return log or read_table(path, text, layout)

    def _codec(self) -> str:
        name = self._entry.text("encoding")
        try:
            return name and codec_of(name)
        except LookupError, ValueError:
            why = f"{name!r}: must be an encoding such as UTF-8, Shift_JIS, GBK, Big5, EUC-KR or cp1252"
            raise self._entry.error("encoding", why) from None

    def field(self, name: str, column: Column) -> Field:
        """All points in time count in the unit of `arrival`, unless they have their own."""
        sources = (name, "arrival") if name in MOMENTS else (name,)
        given = [self.units[source] for source in sources if source in self.units]
        known = [self.format.units[source] for source in sources if source in self.format.units]
        replace = {**({} if name in self.mapped else self.format.replace.get(name, {})), **self._replace.get(name, {})}
        return Field(
            name, column, [*given, *known, UNITS.get(name, 1.0)][0], bool(given), self._empty.get(name), replace
        )

    def dates(self, *columns: Column) -> Dates:
        return Dates((cell for column in columns for cell in column.cells), self._date_format, self._zone)

    def note_unused(self, table: Table, fields: Collection[str]) -> None:
        """`fields` are those that have a column."""
        for option in ("units", "empty", "replace"):
            section = self._entry.section(option)
            for name in (name for name in section.fields if name not in fields):
                if (option, name) == ("units", "duration") and "end" in fields:
                    raise section.error(
                        name, "the run time is from the column `end`: set the unit of `arrival` instead"
                    )
                table.notes.append(f"{section.at(name)} is ignored, because no column is mapped to {name}")


def _reference(columns: Section, name: str) -> Reference:
    given = columns.fields[name]
    if type(given) is int and given < 1:
        raise columns.error(name, f"{given}: the first column has the number 1")
    return given if type(given) is int else columns.text(name, required=True)


def _texts(section: Section) -> dict[str, str]:
    for name, given in section.fields.items():
        if type(given) not in (str, int, float):
            raise section.error(name, "must be a text or a number, as in a cell of the file")
    return {str(name): str(given) for name, given in section.fields.items()}


def _units(section: Section) -> dict[str, float]:
    """The value of a plain 1 in each column."""
    found = {}
    for name, given in section.fields.items():
        if name in (*MOMENTS, *SPANS, TIME):
            found[name] = values.seconds(section, name, given)
        else:
            found[name] = values.cpu_milli(section, name, given) / (1000 if name == "memory" else 1)
        if not found[name]:
            raise section.error(name, "must be more than 0, such as 1s, 1m or 1Mi")
    return found


def _zone(entry: Section) -> tzinfo:
    name = entry.text("timeZone")
    try:
        return ZoneInfo(name) if name else UTC
    except LookupError, ValueError, OSError:
        raise entry.error("timeZone", f"{name!r}: must be a time zone such as Asia/Tokyo") from None
