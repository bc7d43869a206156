"""Finds the images that a Dockerfile names, and its heredocs. buildah interprets everything else."""

import re
import shlex
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import takewhile

from kajitori.api.images import parse_image

_ESCAPE_DIRECTIVE = re.compile(r"\A(?:#\s*\w+\s*=.*\n)*?#\s*escape\s*=\s*([\\`])", re.IGNORECASE)
_VARIABLE = re.compile(r"\$(?:(\w+)|\{(\w+)(?::?([-+])([^}]*))?\})")
_HEREDOC = re.compile(r"""(?:^|\s)\d*<<-?(["']?)([A-Za-z_][\w.-]*)\1""")
_QUOTED = re.compile(r"""(?<!<<)(?<!<<-)(?<!\w)(?:"[^"]*"|'[^']*')""")
_SOURCE = re.compile(r"--(?:mount=(?:\S*,)?)?from=([^\s,]+)", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Dockerfile:
    images: tuple[str, ...]
    """The images of `FROM`, `COPY --from` and `RUN --mount=from`, as written but with variables expanded."""
    heredoc_line: int
    """The line of the first heredoc; 0 if there is none."""
    stages: frozenset[str] = frozenset()


def read_dockerfile(text: str, build_args: Mapping[str, str]) -> Dockerfile:
    """Syntax errors are left for buildah to report."""
    variables: dict[str, str] = {}
    stages, images, heredoc_line, in_stage = {"scratch"}, [], 0, False
    for line, instruction, rest, has_heredoc in _instructions(text):
        heredoc_line = heredoc_line or (line if has_heredoc else 0)
        named: list[str] = []
        words = [word for word in rest.split() if not word.startswith("--")]
        if instruction == "ARG" and not in_stage:
            for name, _, default in (word.partition("=") for word in _words(rest)):
                variables[name] = build_args.get(name, _expanded(default, variables))
        elif instruction == "FROM":
            named, in_stage = words[:1], True
        elif instruction in ("COPY", "RUN"):
            flags = takewhile(lambda word: word.startswith("--"), rest.split())
            named = [found[1] for flag in flags if (found := _SOURCE.match(flag))]
        for image in (_expanded(name, variables).strip("\"'") for name in named):
            if image.lower() not in stages and not image.isdigit() and parse_image(image):
                images.append(image)
        if instruction == "FROM" and len(words) == 3:
            stages.add(words[2].lower())
    return Dockerfile(tuple(dict.fromkeys(images)), heredoc_line, frozenset(stages))


def _instructions(text: str) -> Iterator[tuple[int, str, str, bool]]:
    """Line number, keyword, arguments with continuation lines joined, and whether a heredoc follows."""
    escape = found[1] if (found := _ESCAPE_DIRECTIVE.match(text)) else "\\"
    lines = enumerate(text.splitlines(), 1)
    joined, first = "", 0
    for number, line in lines:
        if not line.strip() or line.lstrip().startswith("#"):
            continue
        first = first or number
        joined += line.rstrip().removesuffix(escape)
        if line.rstrip().endswith(escape):
            continue
        keyword, *rest = joined.split(None, 1) or [""]
        keyword, arguments = keyword.upper(), "".join(rest)
        ends = _HEREDOC.findall(_QUOTED.sub("", arguments)) if keyword in ("RUN", "COPY", "ADD") else []
        for _, end in ends:
            next((body for _, body in lines if body.strip() == end), None)
        yield first, keyword, arguments, bool(ends)
        joined, first = "", 0


def _words(text: str) -> list[str]:
    try:
        return shlex.split(text)
    except ValueError:
        return text.split()


def _expanded(text: str, variables: Mapping[str, str]) -> str:
    def value(found: re.Match[str]) -> str:
        known = variables.get(found[1] or found[2], "")
        if found[3] == "+":
            return found[4] if known else ""
        return known or found[4] or ""

    return _VARIABLE.sub(value, text)
