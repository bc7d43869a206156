"""Converts a lesson in Markdown to the fields of one in YAML. `docs/guides/writing-lessons.md` describes the format.

Only front matter, headings and code fences are parsed. The text between them is passed on as written.
"""

import re
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from kajitori.api.meta import Object
from kajitori.api.yaml_documents import YamlError, load_yaml_documents, repeated_keys, yaml_problem
from kajitori.configuration.section import BadConfiguration, BadField
from kajitori.kit.translations import Message

SUFFIXES = (".md", ".markdown")
YAML_ADVICE = Message("indent with spaces, not tabs, and quote a text that begins with a symbol or contains `: `")
_PARTS = {
    **{name: name for name in ("task", "hint", "outcome", "checks", "solution", "mistakes", "file", "settings")},
    **{"課題": "task", "ヒント": "hint", "結果": "outcome", "判定": "checks", "解答": "solution"},
    **{"間違い": "mistakes", "ファイル": "file", "設定": "settings"},
}
"""The headings within a step."""
_HEADING = re.compile(r" {0,3}(#{1,6})\s(.*)").fullmatch
_FENCE = re.compile(r" {0,3}(`{3,}(?!.*`)|~{3,})").match
_RULE = re.compile(r"-{3,}|\*{3,}|_{3,}").fullmatch


@dataclass(slots=True)
class _Block:
    """A heading with the text below it. `line` counts from 1."""

    line: int
    level: int
    title: str
    prose: list[str] = field(default_factory=list)
    """With the fenced code, in fences of three backticks."""
    code: list[tuple[int, str]] = field(default_factory=list)
    """The first line and the content of each code block."""
    has_words: bool = False

    @property
    def text(self) -> str:
        return "\n".join(self.prose).strip()


class MarkdownLesson:
    """`fields` lacks `apiVersion` and `kind`, and is not validated. Raises BadConfiguration."""

    def __init__(self, file: Path, text: str) -> None:
        self._file = file
        self._lines: dict[str, int] = {"name": 1}
        """The line of each place that an error may name, such as `steps[0].task`."""
        self.fields: Object = {"name": file.stem}
        lines = text.split("\n")
        before, *blocks = self._blocks(lines, self._front_matter(lines))
        if before.text or not blocks or blocks[0].level != 1:
            raise self._error(
                before.line, Message("begin the lesson with its title, after any front matter: `# Title`")
            )
        self._set(self.fields, "title", blocks[0].title, blocks[0].line)
        if not blocks[0].text:
            raise self._error(blocks[0].line, Message("write a summary of the lesson below its title"))
        self._set(self.fields, "summary", blocks[0].text, blocks[0].line)
        self._set(self.fields, "steps", [], blocks[0].line)
        self._steps(blocks[1:])

    def located(self, error: BadField) -> BadConfiguration:
        """An error about `fields`, with the line of its place."""
        places = (each for each in self._lines if f"{error.place}.".startswith((f"{each}.", f"{each}[")))
        return self._error(self._lines.get(max(places, key=len, default=""), 1), f"{error.place}: " + error.text)

    def _error(self, line: int, text: str) -> BadConfiguration:
        return BadConfiguration(f"{self._file}: line {line}: " + text)

    def _set(self, fields: Object, place: str, value: object, line: int) -> None:
        if place in self._lines and place != "name":
            raise self._error(max(line, self._lines[place]), f"{place}: " + Message("is given twice: keep one of them"))
        fields[place.partition("].")[2] or place], self._lines[place] = value, line

    def _front_matter(self, lines: list[str]) -> int:
        """Returns the number of its lines."""
        marks = [number for number, line in enumerate(lines) if line.rstrip() == "---"]
        if not marks or any(map(str.strip, lines[: marks[0]])):
            return 0
        if len(marks) == 1:
            raise self._error(marks[0] + 1, Message("the front matter does not end: add a line `---` after it"))
        self._merge(self.fields, "", marks[0] + 2, "\n".join(lines[marks[0] + 1 : marks[1]]))
        return marks[1] + 1

    def _blocks(self, lines: list[str], skipped: int) -> Iterator[_Block]:
        """The first is the text before any heading."""
        block, numbered = _Block(skipped + 1, 0, ""), enumerate(lines[skipped:], skipped + 1)
        for number, line in numbered:
            if heading := _HEADING(line):
                yield block
                block = _Block(number, len(heading[1]), re.sub(r"\s#+$", "", heading[2].strip()))
            elif fence := _FENCE(line):
                content = []
                for _, inner in numbered:
                    if inner.strip().startswith(fence[1]) and not inner.strip().strip(fence[1][0]):
                        break
                    content.append(inner)
                else:
                    raise self._error(number, Message(t"the code block does not end: add a line {fence[1]} after it"))
                code = textwrap.dedent("\n".join(content))
                block.code.append((number + 1, code))
                block.prose += ["```", code, "```"]
            elif not _RULE(line.strip()):
                block.prose.append(line)
                block.has_words |= bool(line.strip())
        yield block

    def _steps(self, blocks: list[_Block]) -> None:
        steps: list[Object] = self.fields["steps"]
        for block in blocks:
            if block.level == 2:
                self._lines[f"steps[{len(steps)}]"] = block.line
                steps.append({"title": block.title, "explanation": block.text or None})
            elif block.level == 3 and steps:
                self._part(steps[-1], f"steps[{len(steps) - 1}].", block)
            else:
                raise self._error(
                    block.line, Message("after the title, `##` begins a step, and `###` a part of that step")
                )
        if not steps:
            raise self._error(self._lines["title"], Message("the lesson has no step: begin one with `## Title`"))
        for number, step in enumerate(steps):
            if missing := next((name for name in ("task", "checks") if not step.get(name)), None):
                raise self._error(
                    self._lines[f"steps[{number}]"],
                    Message(t"the step needs a part `### {missing.title()}`"),
                )

    def _part(self, step: Object, prefix: str, block: _Block) -> None:
        word, *rest = block.title.split(maxsplit=1) or [""]
        name = _PARTS.get(word.lower())
        if name is None or bool(rest) != (name == "file"):
            known = "Task, Checks, Hint, Solution, Mistakes, Outcome, File NAME or Settings"
            raise self._error(
                block.line, f"{block.title!r}: " + Message(t"the heading of a step's part must be {known}")
            )
        if name in ("task", "hint", "outcome"):
            self._set(step, prefix + name, block.text, block.line)
            return
        if block.has_words or len(block.code) != 1:
            raise self._error(
                block.line, f"{block.title!r}: " + Message("must have one fenced code block, and no other text")
            )
        [(line, code)] = block.code
        if name == "settings":
            self._merge(step, prefix, line, code)
        elif name == "solution":
            self._set(step, prefix + name, code, line)
        elif name in ("checks", "mistakes"):
            self._set(step, prefix + name, self._yaml(line, code), line)
            items = (number for number, text in enumerate(code.split("\n"), line) if text.startswith("-"))
            self._lines |= {f"{prefix}{name}[{place}]": number for place, number in enumerate(items)}
        else:
            file = rest[0].strip("`")
            if not isinstance(files := step.setdefault("files", {}), dict) or file in files:
                raise self._error(block.line, f"{file}: " + Message("is given twice: keep one of them"))
            files[file], self._lines[f"{prefix}files.{file}"] = code + "\n", block.line

    def _merge(self, fields: Object, prefix: str, line: int, code: str) -> None:
        found = self._yaml(line, code) or {}
        if not isinstance(found, dict):
            raise self._error(line, Message("must be a YAML mapping: write `FIELD: VALUE`"))
        keys = {text.partition(":")[0]: number for number, text in enumerate(code.split("\n"), line)}
        for name, value in found.items():
            if name != "name" and name in fields and fields[name] is not None:
                raise self._error(keys.get(name, line), f"{name}: " + Message("is given twice: keep one of them"))
            self._set(fields, prefix + name, value, keys.get(name, line))

    def _yaml(self, line: int, code: str) -> Any:
        placed = "\n" * (line - 1) + code  # so that the parser's messages have the lines of the file
        try:
            documents, repeated = load_yaml_documents(placed), repeated_keys(placed.encode())
        except YamlError as error:
            raise BadConfiguration(f"{self._file}: not YAML: {yaml_problem(error)}: " + YAML_ADVICE) from error
        if repeated:
            raise BadConfiguration(f"{self._file}: {repeated[0]}: " + Message("keep one of them"))
        if len(documents) > 1:
            raise self._error(line, Message("must be one YAML document: remove the line `---`"))
        return documents[0] if documents else None
