"""Reads administrators' configuration files. Every error names the file, the position and the fix.

Unknown fields and repeated keys are rejected, as upstream's strict decoding does: a mistyped `resorces` must not switch
off encryption. Kinds that upstream reads leniently are read leniently here too: such mistakes are only logged.
"""

import base64
import binascii
import logging
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, override

from kajitori.api.meta import Object
from kajitori.api.values.go_durations import duration_ns
from kajitori.kit.encodings import NotText, decode_text, read_bytes
from kajitori.kit.syntax_errors import literal
from kajitori.kit.translations import Message

log = logging.getLogger("kajitori.configuration")


class BadConfiguration(Exception):
    """An invalid experiment or configuration file. The message is one line: the file, the place in it, the mistake, and
    what to write instead."""


class BadField(BadConfiguration):
    """A mistake at a `place` of a file, such as `nodes[1].cpu`."""

    def __init__(self, file: Path, place: str, text: str) -> None:
        super().__init__(f"{file}: {place}: " + text)
        self.file, self.place, self.text = file, place, text

    @override
    def __reduce__(self) -> tuple[type[BadField], tuple[Path, str, str]]:
        """The laboratory's worker processes pass it back."""
        return BadField, (self.file, self.place, self.text)


def read_file(path: Path) -> bytes:
    """Raises BadConfiguration."""
    try:
        with path.open("rb") as file:
            return read_bytes(file)
    except OSError as error:
        raise BadConfiguration(f"{path}: {error.strerror}: specify a readable file") from error
    except NotText as error:
        raise BadConfiguration(f"{path}: {error}") from error


def decode_file(path: Path, data: bytes) -> str:
    """`path` only appears in messages. Raises BadConfiguration."""
    try:
        return decode_text(data)
    except NotText as error:
        raise BadConfiguration(f"{path}: " + str(error)) from error


def read_text(path: Path) -> str:
    """Raises BadConfiguration."""
    return decode_file(path, read_file(path))


def duration_s(text: str) -> float | None:
    """A duration such as `1h2m3.5s` in seconds; None for a negative one, and for other texts."""
    try:
        found_ns = duration_ns(text)
    except ValueError:
        return None
    return found_ns / 1e9 if found_ns >= 0 else None


def long_duration_s(text: str) -> float | None:
    """A Go duration, which may begin with days: `1d12h`. None for any other text."""
    days = re.match(r"(\d+(?:\.\d+)?)d", text)
    rest = duration_s(text[days.end() :] or "0s") if days else duration_s(text)
    return None if rest is None else rest + (86400 * float(days[1]) if days else 0.0)


def _further_kinds(text: str) -> list[str]:
    """The kinds of the documents after the first."""
    from kajitori.api.yaml_documents import YamlError, load_yaml_documents

    try:
        others = load_yaml_documents(text)[1:]
    except YamlError:
        return []  # text after the first document that is not YAML
    return [str(each.get("kind", "a mapping")) if isinstance(each, dict) else "a value" for each in others]


@dataclass(frozen=True, slots=True)
class Section:
    """One mapping of a configuration file, with its place in the file."""

    file: Path
    place: str
    fields: Mapping[str, Any]
    lenient: bool = False
    """Whether unknown fields and repeated keys are only logged as warnings."""
    in_use: bool = False
    """Whether an existing cluster runs with this file, and has to keep starting after an upgrade."""

    @staticmethod
    def read(path: Path, *, lenient: bool = False, may_be_empty: bool = False) -> Section:
        """The first document of a file. Raises BadConfiguration."""
        return Section.parse(path, read_file(path), lenient=lenient, may_be_empty=may_be_empty)

    @staticmethod
    def parse(path: Path, data: bytes, *, lenient: bool = False, may_be_empty: bool = False) -> Section:
        """Like `read`; `path` only appears in messages."""
        from kajitori.api.yaml_documents import YamlError, load_yaml, repeated_keys

        text = decode_file(path, data)
        try:
            document, repeated = load_yaml(text), repeated_keys(text.encode())
        except YamlError as error:
            raise BadConfiguration(f"{path}: not YAML: {' '.join(str(error).split())}") from error
        document = {} if document is None and may_be_empty else document
        if not isinstance(document, dict):
            raise BadConfiguration(f"{path}: the document is not a mapping: begin it with `kind:`")
        section = Section(path, "", document, lenient)
        for key in repeated:
            section._strictly(BadConfiguration(f"{path}: {key}: " + Message("keep one of them")))
        if others := _further_kinds(text):
            log.warning("%s: only the first document is read; ignored: %s", path, ", ".join(others))
        return section

    @staticmethod
    def load(path: Path, kind: str, group: str, versions: Sequence[str], *, lenient: bool = False) -> Section:
        """The document of a file, which must be of this kind. Raises BadConfiguration."""
        return Section.read(path, lenient=lenient).of_kind(kind, group, versions)

    def _strictly(self, error: BadConfiguration) -> None:
        if not self.lenient:
            raise error
        log.warning("%s (read without it)", error)

    def newly_rejected(self, field: str, text: str) -> None:
        """Rejects a value. In a file that is in use, only warns about it, so that its cluster still starts.

        Stored by builds before d729586a: files with values that they accepted."""
        if not self.in_use:
            raise self.error(field, text)
        log.warning("warning: %s (tolerated, because the cluster already uses this file)", self.error(field, text))

    def of_kind(self, kind: str, group: str, versions: Sequence[str]) -> Section:
        """Reject a document of another kind."""
        accepted = [f"{group}/{version}" for version in versions]
        if self.fields.get("kind") != kind:
            raise self.error("kind", f"{self.fields.get('kind')!r}: " + Message(t"must be {kind}"))
        if self.fields.get("apiVersion") not in accepted:
            rule = Message(t"must be {' or '.join(accepted)}")
            raise self.error("apiVersion", f"{self.fields.get('apiVersion')!r}: " + rule)
        return self

    def error(self, field: str, text: str) -> BadConfiguration:
        return BadField(self.file, self.at(field), text)

    def at(self, field: str) -> str:
        return f"{self.place}.{field}" if self.place and field else self.place or field

    def only(self, *names: str) -> Section:
        """Reject fields with other names than these."""
        for name in self.fields:
            if name not in names:
                self._strictly(self.error(name, Message(t"unknown field; known fields are {', '.join(names)}")))
        return self

    def text(self, name: str, default: str = "", *, required: bool = False, one_of: Sequence[str] = ()) -> str:
        value = self.fields.get(name)
        if value is None or value == "":
            if required:
                raise self.error(
                    name,
                    Message("required") + (Message(t": one of {', '.join(one_of)}") if one_of else ""),
                )
            return default
        if not isinstance(value, str):  # it may be a secret, so only its type is shown
            raise self.error(name, Message(t"is a {literal(value)}: must be a string, so put it in quotes"))
        if one_of and value not in one_of:
            raise self.error(name, f"{value!r}: " + Message(t"must be one of {', '.join(one_of)}"))
        return value

    def binary(self, name: str, remedy: str = "copy the complete value again") -> bytes:
        """A value in base64, which may be broken into lines as `base64` and PEM do."""
        text = self.text(name)
        try:
            return base64.b64decode(text.replace("\r", "").replace("\n", ""), validate=True)
        except binascii.Error, ValueError:
            raise self.error(name, f"is not base64: {remedy}") from None

    def texts(self, name: str) -> tuple[str, ...]:
        values = self._list(name)
        for value in values:
            if not isinstance(value, str):
                raise self.error(name, f"{value!r}: " + Message("must be a list of strings"))
        return tuple(values)

    def flag(self, name: str, default: bool = False) -> bool:
        value = self.fields.get(name)
        if value is None:
            return default
        if not isinstance(value, bool):
            raise self.error(name, f"{value!r}: " + Message("must be true or false"))
        return value

    def number(self, name: str, default: int) -> int:
        value = self.fields.get(name)
        if value is None:
            return default
        if not isinstance(value, int) or isinstance(value, bool):
            raise self.error(name, f"{value!r}: " + Message("must be a whole number"))
        return value

    def seconds(self, name: str, default: float) -> float:
        value = self.fields.get(name)
        if value is None:
            return default
        found = duration_s(value) if isinstance(value, str) else None
        if found is None:
            raise self.error(name, f"{value!r}: " + Message("must be a duration like 30s or 5m"))
        return found

    def section(self, name: str) -> Section:
        """The mapping in a field; empty when the field is absent."""
        value = self.fields.get(name)
        if value is None:
            value = {}
        if not isinstance(value, dict):
            raise self.error(name, Message("must be a mapping"))
        return Section(self.file, self.at(name), value, self.lenient, self.in_use)

    def has(self, name: str) -> bool:
        return self.fields.get(name) is not None

    def sections(self, name: str) -> Iterator[Section]:
        """The mappings in the list of a field."""
        for number, value in enumerate(self._list(name)):
            place = f"{self.at(name)}[{number}]"
            if not isinstance(value, dict):
                raise BadField(self.file, place, Message("must be a mapping"))
            yield Section(self.file, place, value, self.lenient, self.in_use)

    def _list(self, name: str) -> list[Any]:
        value = self.fields.get(name)
        if value is None:
            return []
        if not isinstance(value, list):
            raise self.error(name, Message("must be a list"))
        return value

    def document(self) -> Object:
        return dict(self.fields)
