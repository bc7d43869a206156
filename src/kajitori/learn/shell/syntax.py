"""Parses the part of the POSIX shell's language that the terminal implements, and rejects the rest by name."""

import re
from dataclasses import dataclass, field
from typing import NamedTuple

from kajitori.learn.shell.call import Failure

_OPERATOR = re.compile(r"2>&1|1?>&2|&&|\|\||<<<|<<-?|[12]?>>?|[<|;\n]")
_PLAIN = re.compile(r"[^ \t\n\\'\"`$|&;<>()]+")
_EXPANSION = re.compile(r"`|\$[\w({?@*#!$-]")
_BRACES = re.compile(r"\{[^{}]*(,|\w\.\.\w)[^{}]*\}")
_KEYWORDS = frozenset({"for", "while", "until", "if", "case", "select", "function", "{", "[[", "!"})
_SEPARATORS = ("&&", "||", ";", "\n")


class Incomplete(Failure):
    """Further lines could complete the text."""

    def __init__(self, missing: str) -> None:
        super().__init__(f"sh: syntax error: the input ended before {missing}", 2)


class Word(NamedTuple):
    """`unquoted` has a space for each quoted part."""

    text: str
    unquoted: str


@dataclass(slots=True)
class Command:
    words: list[Word] = field(default_factory=list)
    redirections: list[tuple[str, str]] = field(default_factory=list)
    """Operators with their file names, in order. `<<` has the text itself."""


class Pipeline(NamedTuple):
    """`condition` is `&&`, `||` or empty."""

    condition: str
    commands: list[Command]


def parse(text: str) -> list[Pipeline]:
    """Raises Failure, or its subclass Incomplete."""
    return _Parser(text.replace("\r\n", "\n")).pipelines()


def is_complete(text: str) -> bool:
    """False within quotes or a here-document, and after a backslash or `|`: the terminal then reads another line."""
    try:
        parse(text)
    except Failure as error:
        return not isinstance(error, Incomplete)
    return True


def _unavailable(what: str, fix: str = "") -> Failure:
    return Failure(f"sh: {what} is not available here" + (f": {fix}" if fix else ""), 2)


def _reject_expansion(text: str, at: int, fix: str = "type the value, or put the text in single quotes") -> None:
    if found := _EXPANSION.match(text, at):
        raise _unavailable("command substitution" if found[0] in ("`", "$(") else "variable expansion ($)", fix)


class _Parser:
    def __init__(self, text: str) -> None:
        self._text, self._at = text, 0
        self._documents: list[tuple[Command, int, Word, bool]] = []
        """The here-documents that begin after this line."""

    def pipelines(self) -> list[Pipeline]:
        found: list[Pipeline] = []
        current, command = Pipeline("", []), Command()
        while (token := self._token()) is not None:
            if isinstance(token, Word):
                command.words.append(_checked(token, is_first=not command.words))
            elif token != "|" and token not in _SEPARATORS:
                self._redirect(command, token)
            elif command.words:
                current.commands.append(command)
                command = Command()
                if token != "|":
                    found.append(current)
                    current = Pipeline(token if token in ("&&", "||") else "", [])
            elif token != "\n" or command.redirections:
                raise Failure(f"sh: syntax error: no command before {token!r}", 2)
        if self._documents:
            raise Incomplete(f"the line {self._documents[0][2].text}")
        if command.words:
            return [*found, Pipeline(current.condition, [*current.commands, command])]
        if command.redirections:
            raise _unavailable("a redirection without a command")
        if current.commands or current.condition:
            raise Incomplete("the next command")
        return found

    def _redirect(self, command: Command, operator: str) -> None:
        target = Word("", "") if "&" in operator else self._token()
        if not isinstance(target, Word):
            raise Failure(f"sh: syntax error: {operator} needs a word after it", 2)
        if operator in ("<<", "<<-"):
            self._documents.append((command, len(command.redirections), target, operator == "<<-"))
        is_string = operator == "<<<"
        command.redirections.append(("<<", target.text + "\n") if is_string else (operator.lstrip("1"), target.text))

    def _token(self) -> Word | str | None:
        text = self._text
        while text.startswith((" ", "\t", "\\\n"), self._at):
            self._at += 2 if text[self._at] == "\\" else 1
        if text.startswith("#", self._at):
            self._at = (text + "\n").index("\n", self._at)
        if self._at >= len(text):
            return None
        if operator := _OPERATOR.match(text, self._at):
            self._at = operator.end()
            if operator[0] == "\n":
                self._read_documents()
            return operator[0]
        if text[self._at] == "&":
            raise _unavailable("a background job (&)", "put a URL that contains & in quotes")
        if text[self._at] in "()":
            raise _unavailable("a subshell", "put text that contains parentheses in quotes")
        return self._word()

    def _word(self) -> Word:
        text, word, unquoted = self._text, "", ""
        while self._at < len(text) and (first := text[self._at]) not in " \t\n|&;<>()":
            _reject_expansion(text, self._at)
            if text.startswith(("$'", '$"'), self._at):
                raise _unavailable("quoting with $'...'")
            if first == "\\":
                if self._at + 1 == len(text):
                    raise Incomplete("the line after the backslash")
                part, bare = ("", "") if text[self._at + 1] == "\n" else (text[self._at + 1], " ")
                self._at += 2
            elif first in "'\"":
                part, bare = self._quoted(first), " "
            else:
                part = bare = plain[0] if (plain := _PLAIN.match(text, self._at)) else first
                self._at += len(part)
            word, unquoted = word + part, unquoted + bare
        return Word(word, unquoted)

    def _quoted(self, quote: str) -> str:
        pattern = r"'([^']*)'" if quote == "'" else r'"((?:[^"\\]|\\.)*+)"'
        if (found := re.compile(pattern, re.DOTALL).match(self._text, self._at)) is None:
            raise Incomplete(f"the closing {quote}")
        self._at = found.end()
        return found[1] if quote == "'" else _unescaped(found[1], '"', "type the value, or use single quotes")

    def _read_documents(self) -> None:
        for command, index, end, strips_tabs in self._documents:
            indent = r"\t*" if strips_tabs else ""
            last = re.compile(rf"^{indent}{re.escape(end.text)}$\n?", re.MULTILINE).search(self._text, self._at)
            if last is None:
                raise Incomplete(f"the line {end.text}")
            body, self._at = self._text[self._at : last.start()], last.end()
            body = re.sub(r"(?m)^\t+", "", body) if strips_tabs else body
            if end.text == end.unquoted:
                body = _unescaped(body, "", f"write <<'{end.text}' to keep the text as it is")
            command.redirections[index] = "<<", body
        self._documents.clear()


def _unescaped(text: str, quote: str, fix: str) -> str:
    def replaced(found: re.Match[str]) -> str:
        _reject_expansion(text, found.start(), fix)
        return found[0][-1].strip("\n")

    return re.sub(rf"\\[$`\\\n{quote}]|[$`]", replaced, text)


def _checked(word: Word, *, is_first: bool) -> Word:
    if is_first and word.unquoted in _KEYWORDS:
        raise _unavailable(f"the keyword `{word.text}`")
    if is_first and re.match(r"\w+=", word.unquoted):
        raise _unavailable("assigning a variable")
    if _BRACES.search(word.unquoted):
        raise _unavailable("brace expansion", f"put {word.text} in single quotes")
    return word
