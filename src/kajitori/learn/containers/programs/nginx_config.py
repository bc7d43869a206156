"""Reads nginx.conf."""

import posixpath
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from fnmatch import fnmatchcase

from kajitori.learn.shell.filesystem import DIRECTORY, FileSystem

SIMULATED = frozenset(
    (
        *("http", "server", "location", "upstream", "listen", "server_name", "root", "alias", "index", "return"),
        *("proxy_pass", "proxy_set_header", "add_header", "default_type", "try_files", "access_log", "error_log"),
        *("daemon", "pid", "client_body_temp_path"),
    )
)
_TUNING = re.compile(
    r"user|events|types|sendfile|charset|(worker|tcp|gzip|keepalive)\w*|\w+_(timeout|temp_path|version)"
)
"""Directives that change nothing which a learner can see here."""
_TOKEN = re.compile(r"""#.*|"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|[{};]|[^\s{};]+""")
_PARENTS = {"http": ("",), "server": ("http", "upstream", "stream"), "location": ("server", "location")}
_FILES_MAX = 100


class ConfigError(Exception):
    """In nginx's words."""


@dataclass(slots=True)
class Directive:
    name: str
    words: list[str]
    place: str
    parent: Directive | None = None
    children: list[Directive] = field(default_factory=list)

    def own(self, name: str) -> list[Directive]:
        return [each for each in self.children if each.name == name]

    def inherited(self, name: str) -> list[Directive]:
        return self.own(name) or (self.parent.inherited(name) if self.parent else [])

    def setting(self, name: str, *default: str) -> list[str]:
        return found[-1].words if (found := self.inherited(name)) else list(default)

    def walk(self) -> Iterator[Directive]:
        for each in self.children:
            if not _TUNING.fullmatch(each.name):
                yield each
                yield from each.walk()


class Parser:
    """Raises ConfigError."""

    def __init__(self, files: FileSystem) -> None:
        self._files = files
        self.paths: list[str] = []
        self.top = Directive("", [], "")

    def read(self, path: str, block: Directive) -> None:
        self.paths.append(path)
        if len(self.paths) > _FILES_MAX:
            raise ConfigError(f"more than {_FILES_MAX} included files in {path}")
        try:
            text = self._files.read(path)
        except OSError as error:
            raise ConfigError(f'open() "{path}" failed ({describe(error)})') from None
        self.parse(text, path, block)

    def parse(self, text: str, path: str, outer: Directive) -> None:
        block, words, line, counted = outer, list[str](), 1, 0
        for token in _TOKEN.finditer(text):
            line, counted = line + text.count("\n", counted, token.start()), token.start()
            if token[0] in ("{", ";") and words:
                added = self._add(Directive(words[0], words[1:], f"{path}:{line}", block))
                block, words = added if token[0] == "{" else block, []
            elif token[0] == "}" and not words and block is not outer and block.parent:
                block = block.parent
            elif token[0] in ("{", "}", ";"):
                raise ConfigError(f'unexpected "{token[0]}" in {path}:{line}')
            elif not token[0].startswith("#"):
                words.append(re.sub(r"""\\(["'])""", r"\1", token[token.lastindex or 0]).replace("\\n", "\n"))
        if words or block is not outer:
            expected, line = '";" or "}"' if words else '"}"', text.count("\n") + 1
            raise ConfigError(f"unexpected end of file, expecting {expected} in {path}:{line}")

    def _add(self, directive: Directive) -> Directive:
        name, block = directive.name, directive.parent or self.top
        if block.name not in _PARENTS.get(name, (block.name,)):
            raise ConfigError(f'"{name}" directive is not allowed here in {directive.place}')
        needs_words = (name in SIMULATED and name not in ("http", "server")) or block.name == "upstream"
        takes_one = name in ("root", "alias", "include", "proxy_pass")
        if (needs_words and not directive.words) or (takes_one and len(directive.words) != 1):
            raise ConfigError(f'invalid number of arguments in "{name}" directive in {directive.place}')
        if name != "include":
            block.children.append(directive)
            return directive
        folder, pattern = posixpath.split(posixpath.join("/etc/nginx", directive.words[0]))
        names = self._files.names(folder) if self._files.kind(folder) == DIRECTORY else []
        for each in (
            [each for each in names if fnmatchcase(each, pattern) and each[0] != "."] if "*" in pattern else [pattern]
        ):
            self.read(f"{folder}/{each}", block)
        return directive


def describe(error: OSError) -> str:
    """With the numbers of Linux, which a browser's C library does not have."""
    numbers = {
        "No such file or directory": 2,
        "Permission denied": 13,
        "Is a directory": 21,
        "Read-only file system": 30,
    }
    return f"{numbers.get(error.strerror or '', 5)}: {error.strerror}"
