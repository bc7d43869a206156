"""Evaluates COPY and ADD."""

import re
import stat

from kajitori.images.dockerfile.errors import Rejected
from kajitori.images.dockerfile.scope import Scope, boolean
from kajitori.images.dockerfile.steps import Copy
from kajitori.images.dockerfile.syntax import Instruction, is_heredoc, json_list, words_with_heredocs
from kajitori.images.dockerfile.words import expand

_GIT = re.compile(r"(git|ssh)://|[\w.-]+@[\w.-]+:|https?://[^?#]*\.git($|[?#])")
_OCTAL = re.compile("0*[0-7]{1,4}")
_CLAUSE = re.compile("([ugoa]*)((?:[-+=][rwxXst]*)+)")
_CLASSES = {"u": 0o4700, "g": 0o2070, "o": 0o1007, "a": 0o7777}
_PERMISSIONS = {"r": 0o444, "w": 0o222, "x": 0o111, "X": 0o111, "s": 0o6000, "t": 0o1000}


def copy_step(instruction: Instruction, scope: Scope) -> Copy:
    """`--link` is dropped: it changes how Docker caches the layer. Raises Rejected."""
    keyword, arguments = instruction.keyword, instruction.arguments
    words = json_list(arguments) or (words_with_heredocs(arguments) if instruction.heredocs else arguments.split())
    if len(words) < 2 or is_heredoc(words[-1]):
        raise Rejected(f"{keyword} needs a source and a destination")
    *sources, written = (scope.expand(word) for word in words if not (instruction.heredocs and is_heredoc(word)))
    for source in sources:
        if keyword == "ADD" and (_GIT.match(source) or is_url(source)):
            scope.use("ADD GIT" if _GIT.match(source) else "ADD URL")
        elif is_url(source):
            raise Rejected(f"COPY cannot download {source}: use ADD")
    origin, chown, chmod, checksum = (
        scope.expand(instruction.value(f)) for f in ("from", "chown", "chmod", "checksum")
    )
    excluded = tuple(map(scope.expand, instruction.values("exclude")))
    boolean("--link", instruction.value("link") or "false")
    keeps_parents = boolean("--parents", instruction.value("parents") or "false")
    if is_symbolic(chmod) and not all(map(_CLAUSE.fullmatch, chmod.split(","))):
        raise Rejected(f"--chmod={chmod} is invalid: use a mode such as 755 or u=rwX,go=rX")
    for flag, is_used in (("chmod=SYMBOLIC", is_symbolic(chmod)), ("exclude", excluded), ("parents", keeps_parents)):
        if is_used:
            scope.use(f"{keyword}{' --from' if origin else ''} --{flag}")
    if checksum and (len(sources) != 1 or not is_url(sources[0])):
        raise Rejected("--checksum needs exactly one URL as the source")
    documents = tuple(
        (each.name, expand(each.content, scope.stage.environment, quotes=False) if each.expands else each.content)
        for each in instruction.heredocs
    )
    is_directory = written.rpartition("/")[2] in ("", ".") or keeps_parents
    destination = scope.absolute(written).rstrip("/") + "/" if is_directory else scope.absolute(written)
    return Copy(
        instruction,
        tuple(sources),
        documents,
        destination,
        scope.origin(origin) if origin else None,
        chown,
        chmod,
        checksum,
        excluded,
        keeps_parents,
    )


def is_url(source: str) -> bool:
    return source.startswith(("http://", "https://"))


def is_symbolic(chmod: str) -> bool:
    return bool(chmod) and not _OCTAL.fullmatch(chmod)


def changed_mode(mode: int, chmod: str) -> int:
    """The permissions of a file with this `st_mode` after a symbolic `chmod`."""
    permissions, is_executable = stat.S_IMODE(mode), stat.S_ISDIR(mode) or mode & 0o111
    for classes, actions in _CLAUSE.findall(chmod):
        mask = _union(_CLASSES, classes or "a")
        for operator, letters in re.findall("([-+=])([^-+=]*)", actions):
            bits = mask & _union(_PERMISSIONS, letters if is_executable else letters.replace("X", ""))
            permissions &= ~(mask if operator == "=" else bits)
            permissions |= 0 if operator == "-" else bits
    return permissions


def _union(bits: dict[str, int], letters: str) -> int:
    return sum(1 << position for position in range(12) if any(bits[letter] >> position & 1 for letter in letters))
