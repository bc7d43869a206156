"""Reads manifests from files, directories, standard input and URLs."""

import json
import posixpath
import re
import unicodedata
from collections.abc import Iterator
from typing import Any

from kajitori.api.values.go_text import quoted
from kajitori.api.yaml_documents import Budget, YamlError, load_yaml, yaml_error
from kajitori.kit.translations import Message
from kajitori.learn.shell.addons import find_addon
from kajitori.learn.shell.call import Call
from kajitori.learn.shell.kubectl.command import Kubectl
from kajitori.learn.shell.kubectl.errors import Error

_SUFFIXES = (".json", ".yaml", ".yml")
_ESCAPES_MAX = 100
_SPACES = "\u00a0\u3000"
_SPACE_NAMES = {"\u3000": Message("ideographic space"), "\u00a0": Message("no-break space")}
_LOOKALIKE = re.compile(rf"[ -]*[\w./-]*(?:: *)?([{_SPACES}\u2018\u2019\u201c\u201d\u2212\uff01-\uff5e])", re.ASCII)
"""In the indentation, in a key, or at the start of a value."""


def is_url(name: str) -> bool:
    return name.startswith(("http://", "https://"))


async def read_file(call: Call, name: str, missing: str = "open {}: no such file or directory") -> str:
    try:
        return await call.read(name)
    except FileNotFoundError:
        raise Error(missing.format(name)) from None


async def read_source(k: Kubectl, name: str) -> str:
    """The page fetches a URL, after the learner agrees."""
    if not is_url(name):
        return await read_file(k.call, name, 'the path "{}" does not exist')
    if k.call.context.containers and (addon := find_addon(name)):
        k.note(k.call.context.translate(addon.note))
        return json.dumps(addon.manifest)
    response = await k.call.context.ask("fetch", {"url": name})
    if "error" in response:
        raise Error(f"unable to read URL {quoted(name)}, {response['error']}")
    return str(response["text"])


def list_sources(k: Kubectl) -> Iterator[str]:
    """The values of `-f`, with the manifests of each directory in its place."""
    for name in k.flags.listed("filename"):
        if is_url(name) or not (below := k.call.walk(name)):
            yield name
            continue
        manifests = [
            each for each in below if each.endswith(_SUFFIXES) and ("/" not in each or k.flags.is_on("recursive"))
        ]
        if not manifests:
            raise Error(f"error reading [{name}]: recognized file extensions are [{' '.join(_SUFFIXES)}]")
        yield from (posixpath.normpath(f"{name}/{each}") for each in manifests)


def parse_documents(k: Kubectl, text: str, source: str) -> Iterator[Any]:
    """A list counts as its items. Raises Error."""
    k.hints += _find_lookalike(k, text, source)
    parts = re.split(r"(?m)(^---[ \t]*(?:#.*)?(?:\r?\n|\Z)|(?<=^\})\n(?=\{))", text)
    budget = Budget()
    for place in range(0, len(parts), 2):
        try:
            document = _load_like_go(parts[place], budget)
        except YamlError as error:
            if place and (mark := getattr(error, "problem_mark", None)):  # kubectl counts from the document's start
                line = "".join(parts[:place]).count("\n") + mark.line + 1
                k.hints.append(k.call.context.translate(Message(t"note: this is at line {line} of {source}")))
            raise Error(f"error parsing {source}: error converting YAML to JSON: {yaml_error(error)}") from None
        is_list = isinstance(document, dict) and str(document.get("kind")).endswith("List")
        if is_list and isinstance(document.get("items"), list):
            yield from document["items"]
        elif document is not None:
            yield document


def _load_like_go(text: str, budget: Budget) -> Any:
    """Between double quotes, go-yaml takes a backslash before a single quote, and libyaml does not."""
    for _ in range(_ESCAPES_MAX):
        try:
            return load_yaml(text, budget)
        except YamlError as error:
            if "unknown escape character" not in str(error):
                raise
            place = error.problem_mark.index  # type: ignore[attr-defined]
            if (start := text.find("\\'", place - 1, place + 2)) < 0:
                raise
            text = text[:start] + text[start + 1 :]
    return load_yaml(text, budget)


def _find_lookalike(k: Kubectl, text: str, source: str) -> list[str]:
    """A note about the first character that an input method or a web page may have put in the place of ASCII."""
    for number, line in enumerate(text.split("\n"), 1):
        if found := _LOOKALIKE.match(line) or re.fullmatch(f'[ !"$-~]*([{_SPACES}])[ -~{_SPACES}]*', line):
            code = f"U+{ord(found[1]):04X}"
            name = _SPACE_NAMES.get(found[1]) or Message(t"{found[1]}, a {unicodedata.name(found[1]).lower()}")
            note = Message(t"note: line {number} of {source} has {code} ({name}): type it in ASCII")
            return [k.call.context.translate(note)]
    return []
