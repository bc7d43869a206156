"""Splits a Dockerfile into instructions, with their flags and heredocs."""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from kajitori.images.dockerfile.errors import Rejected, at_line
from kajitori.images.dockerfile.words import split_words

_DIRECTIVE = re.compile(r"\s*#\s*(syntax|escape|check)\s*=\s*(.+?)\s*", re.IGNORECASE)
_HEREDOC = re.compile(r"\d*<<(-?)([^<]+)")
_TAKES_HEREDOCS = re.compile(r"(onbuild\s+)?(run|copy|add)\s", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Heredoc:
    name: str
    written: str
    strips_tabs: bool
    expands: bool
    """Whether the name is unquoted."""

    @property
    def content(self) -> str:
        return re.sub(r"(?m)^\t+", "", self.written) if self.strips_tabs else self.written


@dataclass(frozen=True, slots=True)
class Instruction:
    line: int
    keyword: str
    """In upper case."""
    flags: tuple[tuple[str, str], ...]
    """Names without dashes, and values. A flag without a value has "true"."""
    arguments: str
    text: str
    """The whole instruction on one line, without the content of heredocs."""
    heredocs: tuple[Heredoc, ...] = ()

    def values(self, flag: str) -> list[str]:
        return [value for name, value in self.flags if name == flag]

    def value(self, flag: str) -> str:
        return "".join(self.values(flag)[-1:])

    @property
    def with_heredocs(self) -> str:
        return self.arguments + "".join(f"\n{heredoc.written}{heredoc.name}" for heredoc in self.heredocs)


@dataclass(frozen=True, slots=True)
class Dockerfile:
    path: Path
    instructions: tuple[Instruction, ...]
    directives: dict[str, tuple[int, str]]
    """The line and value of each parser directive."""
    escape: str


def parse(path: Path, text: str) -> Dockerfile:
    """Raises CommandError."""
    lines = text.removesuffix("\n").split("\n")
    directives = {}
    for number, line in enumerate(lines, 1):
        if not (found := _DIRECTIVE.fullmatch(line)):
            break
        directives[found[1].lower()] = (number, found[2])
    number, escape = directives.get("escape", (0, "\\"))
    with at_line(path, number):
        if escape not in ("\\", "`"):
            raise Rejected(f"{escape} cannot be the escape character: use \\ or `")
    return Dockerfile(path, tuple(_instructions(path, enumerate(lines, 1), escape)), directives, escape)


def _instructions(path: Path, lines: Iterator[tuple[int, str]], escape: str) -> Iterator[Instruction]:
    continuation = re.compile(rf"(?<!{re.escape(escape)}){re.escape(escape)}[ \t]*$")
    significant = ((number, line.rstrip("\r")) for number, line in lines if line.strip()[:1] not in ("", "#"))
    for number, line in significant:
        text, rest = "", line
        while found := continuation.search(rest):
            text, rest = text + rest[: found.start()], next(significant, (0, ""))[1]
        if text := (text + rest).strip():
            with at_line(path, number):
                instruction = split_instruction(number, text, escape)
                heredocs = tuple(_heredocs(instruction, lines))
            yield replace(instruction, heredocs=heredocs)


def split_instruction(line: int, text: str, escape: str) -> Instruction:
    keyword, arguments = (*text.split(None, 1), "", "")[:2]
    flags = []
    while arguments.startswith("--"):
        word = split_words(arguments, escape)[0]
        arguments = arguments[len(word) :].lstrip()
        if word == "--":
            break
        name, sign, value = _unquoted(word[2:], escape).partition("=")
        flags.append((name, value if sign else "true"))
    return Instruction(line, keyword.upper(), tuple(flags), arguments, text)


def _unquoted(word: str, escape: str) -> str:
    escaped = f"{re.escape(escape)}(.)"
    return re.sub(
        rf"""{escaped}|(["'])((?:{re.escape(escape)}.|.)*?)\2""",
        lambda found: found[1] or re.sub(escaped, r"\1", found[3]),
        word,
    )


def json_list(arguments: str) -> list[str] | None:
    """The arguments of the exec form; None for the shell form."""
    try:
        found = json.loads(arguments) if arguments.startswith("[") else None
    except ValueError, RecursionError:
        return None
    return found if found is not None and all(isinstance(each, str) for each in found) else None


def words_with_heredocs(arguments: str) -> list[str]:
    """The words, with `<< NAME` joined to one."""
    words: list[str] = []
    for word in split_words(arguments, "\\"):
        if words and re.fullmatch(r"\d*<<", words[-1]):
            words[-1] += word
        else:
            words.append(word)
    return words


def is_heredoc(word: str) -> bool:
    return word != "<<-" and _HEREDOC.fullmatch(word) is not None


def _heredocs(instruction: Instruction, lines: Iterator[tuple[int, str]]) -> Iterator[Heredoc]:
    if not _TAKES_HEREDOCS.match(instruction.text) or json_list(instruction.arguments) is not None:
        return
    for found in filter(None, map(_HEREDOC.fullmatch, filter(is_heredoc, words_with_heredocs(instruction.arguments)))):
        name, content = _unquoted(found[2], "\\"), ""
        for _, line in lines:
            if (line.lstrip("\t") if found[1] else line).rstrip("\r") == name:
                break
            content += f"{line}\n"
        else:
            raise Rejected(f"the heredoc {name} does not end: add a line with only {name}")
        yield Heredoc(name, content, strips_tabs=bool(found[1]), expands=not {"'", '"'} & set(found[2]))
