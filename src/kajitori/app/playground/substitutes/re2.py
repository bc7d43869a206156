"""google-re2's interface on RE2JS, a port of the same engine, which the worker registers as the module `re2js`.

The standard library's `re` has another syntax, and can take exponential time.
"""

import importlib
from collections.abc import Iterator
from typing import Any

Text = str | bytes


class error(Exception):
    """The pattern is invalid."""


class Options:
    """Has no effect: RE2JS logs nothing, and has its own bound for the size of a pattern."""


class Match:
    """Offsets count UTF-16 code units, so they can be compared with each other, but are no indexes into the text."""

    def __init__(self, matcher: Any) -> None:
        groups = (matcher.group(number) for number in range(matcher.groupCount() + 1))
        self._groups = [each if isinstance(each, str) else None for each in groups]
        self._start: int = matcher.start()
        self._end: int = matcher.end()

    def start(self) -> int:
        return self._start

    def end(self) -> int:
        return self._end

    def group(self, number: int = 0) -> str | None:
        return self._groups[number]

    __getitem__ = group

    def groups(self) -> tuple[str | None, ...]:
        return tuple(self._groups[1:])


class Pattern:
    """Groups are always `str`, also those of a match in bytes."""

    def __init__(self, compiled: Any) -> None:
        self._compiled = compiled
        self.groups: int = compiled.groupCount()
        self.programsize: int = compiled.programSize()

    def _matcher(self, text: Text) -> Any:
        return self._compiled.matcher(text if isinstance(text, str) else text.decode(errors="replace"))

    def fullmatch(self, text: Text) -> Match | None:
        return Match(matcher) if (matcher := self._matcher(text)).matches() else None

    def match(self, text: Text) -> Match | None:
        return Match(matcher) if (matcher := self._matcher(text)).lookingAt() else None

    def search(self, text: Text) -> Match | None:
        return next(self.finditer(text), None)

    def finditer(self, text: Text) -> Iterator[Match]:
        matcher = self._matcher(text)
        while matcher.find():
            yield Match(matcher)


def compile(pattern: Text, options: Options | None = None) -> Pattern:
    engine, ffi = importlib.import_module("re2js"), importlib.import_module("pyodide.ffi")
    try:
        return Pattern(engine.RE2JS.compile(pattern if isinstance(pattern, str) else pattern.decode()))
    except ffi.JsException as failure:
        raise error(failure.message.removeprefix("error parsing regexp: ").replace("`", "")) from None


def fullmatch(pattern: str, text: Text) -> Match | None:
    return compile(pattern).fullmatch(text)


def search(pattern: str, text: Text) -> Match | None:
    return compile(pattern).search(text)
