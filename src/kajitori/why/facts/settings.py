"""The settings of a container to which an error refers: variables, arguments, lines of mounted files and volumes."""

import re
from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple, override

from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of, namespace_of, status_of, uid_of
from kajitori.api.objects.pods import containers_of
from kajitori.why.facts.claims import users_of
from kajitori.why.facts.containers import Container
from kajitori.why.facts.mounts import Mount, config_map_mounts, mount_at, mounts_of, paths_in
from kajitori.why.facts.names import is_typo, listed, pairs
from kajitori.why.facts.variables import Variable, variables_of
from kajitori.why.view import Unreadable, View

_SHOWN_MAX, _LINES_MAX, _FILE_MAX, _TEXT_MAX = 6, 2000, 64 << 10, 300
_QUOTED = re.compile(r"""["'`]([\w./:@ -]{3,80})["'`](?!: ?["\d{])""")
"""Not the key of a field in JSON."""
_ADDRESS = re.compile(r"(?<![\w.-])[\w.-]+:\d{2,5}\b")
_WORD = re.compile(r"[\w.-]+")
_SCRIPTS = (".py", ".js", ".mjs", ".sh", ".rb", ".php")
_SENSITIVE = re.compile(r"(?i)pass|pwd|token|secret|key$|jwt|signing|salt")
_COMMON = frozenset({"true", "false", "error", "info", "warn", "debug", "none", "null", "http", "exec"})
_NAMESAKES_MAX = 3
_OF_ANY_ERROR = frozenset({"server", "client", "request"})


class Setting(NamedTuple):
    """`name` says where it is written. `text` is empty for the value of a Secret."""

    name: str
    text: str

    @override
    def __str__(self) -> str:
        return f"{self.name}: {self.text}" if self.text else self.name


async def find_settings(container: Container, error: str, code: str, topic: str, view: View) -> list[Setting]:
    """The most specific first. `code` are the lines of source code that the log quotes, and `topic` is a pattern of
    the settings that can cause this sort of error."""
    variables, lines = await variables_of(container, view, with_secrets=True), await _read_lines(container, view)
    needles = {*_QUOTED.findall(error), *_ADDRESS.findall(error), *paths_in(error)}
    needles = {each for each in needles if each.lower() not in _COMMON}
    found = [each.setting for each in lines if _is_located(each, error)]
    found += [_describe(name, each) for name, each in variables.items() if _is_meant(name, each, error, code)]
    if topic:
        found += [_describe(n, e) for n, e in variables.items() if re.search(topic, f"{n}={_public(e)}", re.IGNORECASE)]
    for word in _split_arguments(container):
        if (topic and re.search(topic, word, re.IGNORECASE)) or any(_has_word(word, each) for each in needles):
            found.append(Setting("command and args", word))
    is_located = any(_is_located(each, error) for each in lines)
    for each in () if is_located else lines:
        is_on_topic = topic and re.search(topic, each.text, re.IGNORECASE)
        # A script has the words of every error that it prints.
        own = (one for one in needles if not each.file.endswith(_SCRIPTS) or re.search("[/:]", one))
        if is_on_topic or any(_has_word(each.text, one) or _misspells(each.text, one) for one in own):
            found.append(each.setting)
    return list(dict.fromkeys(found))[:_SHOWN_MAX]


async def find_inputs(container: Container, error: str, code: str, view: View) -> list[Setting]:
    """A weaker relation: the settings whose names share a word with the error, and the variables that it reads."""
    lines, variables = await _read_lines(container, view), await variables_of(container, view, with_secrets=True)
    words = set(re.findall(r"[a-z]{4,}", f"{error} {code}".lower())) - _COMMON - _OF_ANY_ERROR
    # Many programs put their own name before each variable.
    words = {word for word in words if sum(name.lower().startswith(word) for name in variables) <= _NAMESAKES_MAX}
    script = "\n".join((*container.words, *(each.text for each in lines)))
    found = [_describe(name, each) for name, each in variables.items() if words & set(name.lower().split("_"))]
    for each in (each for each in lines if not each.file.endswith(_SCRIPTS)):
        key = _WORD.search(each.text)
        found += [each.setting] if key and words & set(re.split(r"[_.-]", key[0].lower())) else []
    found += [_describe(name, each) for name, each in variables.items() if _has_word(script, name)]
    return list(dict.fromkeys(found))[:_SHOWN_MAX]


async def read_program(container: Container, view: View) -> str:
    """Its command, its variables and its mounted files, as far as they are no secret."""
    values = (each.value for each in (await variables_of(container, view)).values())
    return "\n".join((*container.words, *values, *(each.text for each in await _read_lines(container, view))))


async def describe_volumes(container: Container, error: str, view: View) -> list[str]:
    """The volume of a path in the error, or else the claims that other pods use too."""
    mounts = [each for path in paths_in(error) if (each := mount_at(container, path)) and not each.source][:1]
    if not mounts:
        mounts = [each for each in mounts_of(container) if await _list_other_users(container, each, view)]
    return [await _describe_volume(container, each, view) for each in mounts if "serviceaccount" not in each.path]


def describe_identity(container: Container) -> list[str]:
    """The fields of its securityContext that restrict what it may do."""
    fields = (
        "runAsUser",
        "runAsGroup",
        "fsGroup",
        "capabilities",
        "readOnlyRootFilesystem",
        "seccompProfile",
        "sysctls",
    )
    values = {name: value for name in fields if (value := container.security(name)) is not None}
    return [f"securityContext: {pairs(values)}"] if values else []


class _Line(NamedTuple):
    """A line of a mounted ConfigMap. `file` is the last part of its path in the container."""

    file: str
    number: int
    text: str
    setting: Setting


async def _read_lines(container: Container, view: View) -> list[_Line]:
    found = []
    for mount in config_map_mounts(container):
        for key, content in (await mount.files(container.pod, view) or {}).items():
            if mount.entry.get("subPath", key) != key:
                continue
            file = (mount.path if mount.entry.get("subPath") else key).rpartition("/")[2]
            for number, text in enumerate(map(str.strip, content[:_FILE_MAX].splitlines()), 1):
                if text and not text.startswith(("#", "//")) and len(text) <= _TEXT_MAX:
                    name = f"line {number} of {key} in ConfigMap {mount.source['name']}"
                    found.append(_Line(file, number, text, Setting(name, text)))
    return found[:_LINES_MAX]


def _is_located(line: _Line, error: str) -> bool:
    if line.file not in error:
        return False
    return bool(re.search(rf"{re.escape(line.file)}\W{{1,4}}(line )?{line.number}\b", error))


def _is_meant(name: str, variable: Variable, error: str, code: str) -> bool:
    value = _public(variable)
    is_distinctive = len(value) >= 3 and value.lower() not in _COMMON
    return (len(name) >= 3 and _has_word(f"{error}\n{code}", name)) or (is_distinctive and _has_word(error, value))


def _public(variable: Variable) -> str:
    return "" if variable.is_secret else variable.value


def _describe(name: str, variable: Variable) -> Setting:
    source = variable.source
    origin = f" (key {variable.key} of {source['kind']} {name_of(source)})" if source else ""
    is_short = len(variable.value) <= _TEXT_MAX and "\n" not in variable.value
    is_shown = is_short and not variable.is_secret and not _SENSITIVE.search(name)
    return Setting(f"variable {name}{origin}", f"{name}={variable.value}" if is_shown else "")


def _split_arguments(container: Container) -> Iterator[str]:
    """Each option with its value, also within the script of a shell."""
    if len(line := container.command_text) <= _FILE_MAX:
        option = r"(?<!\S)(?:--?(?![ce] )\w[\w.:+-]*(?:[= ](?!-)[^\s;&|]+)?|[\w.-]+=[^\s;&|()'\"]+(?![^\s;]))"
        yield from (each for each in re.findall(option, line) if len(each) <= _TEXT_MAX)


def _has_word(text: str, word: str) -> bool:
    return word in text and bool(re.search(rf"(?<![\w-]){re.escape(word)}(?![\w-])", text))


def _misspells(text: str, word: str) -> bool:
    """Whether the line begins with a key that was meant to be this word."""
    key = _WORD.search(text)
    return bool(key and is_typo(key[0], word))


async def _describe_volume(container: Container, mount: Mount, view: View) -> str:
    kind, source = next((name, each) for name, each in mount.volume.items() if name != "name")
    details = pairs({name: each for name, each in source.items() if isinstance(each, str)})
    text = f"{mount.path} is volume {mount.name} ({f'{kind} {details}'.strip()})"
    for other in (each for each in containers_of(container.pod["spec"]) if each["name"] != container.name):
        paths = [each["mountPath"] for each in other.get("volumeMounts") or () if each["name"] == mount.name]
        text += f"; container {other['name']} mounts it at {listed(paths)}" if paths else ""
    if claim := await _find_claim(container, mount, view):
        size = (status_of(claim).get("capacity") or {}).get("storage")
        others = await _list_other_users(container, mount, view)
        text += f", bound to {claim['spec'].get('volumeName')} of {size}" if size else ""
        text += f", also used by pod {listed(others)}" if others else ""
    return text


async def _find_claim(container: Container, mount: Mount, view: View) -> Object | None:
    return (
        await view.find(core.PERSISTENT_VOLUME_CLAIM, mount.claim, namespace_of(container.pod)) if mount.claim else None
    )


async def _list_other_users(container: Container, mount: Mount, view: View) -> list[str]:
    with suppress(Unreadable):
        if claim := await _find_claim(container, mount, view):
            return [name_of(each) for each in await users_of(claim, view) if uid_of(each) != uid_of(container.pod)]
    return []
