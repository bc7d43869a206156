"""Reads an image's definition from its TOML file.

name = "notes:1"                      # repository and tag
packages = ["nodejs", "node-pg"]      # of Debian, with what they depend on
[files]                               # from beside the definition -> to an absolute path
"app/" = "/app"                       # or { to = "/app", exclude = ["**/*.log"], dockerignore = true }
[config]
user = "1000:1000"                    # also: workdir, entrypoint, command, env (a table), ports (8080 or "53/udp")
entrypoint = ["node", "/app/server.js"]
"""

import os
import posixpath
import re
import shlex
import signal
import tomllib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kajitori.images.cache import cache_key
from kajitori.images.dockerfile.errors import Rejected
from kajitori.images.dockerfile.ignore import parse_ignore_line
from kajitori.images.sources import Copy, Sources
from kajitori.kit.encodings import NotText, read_text
from kajitori.kit.errors import CommandError

_KEYS: dict[str, type] = {"name": str, "packages": list, "suite": str, "files": dict, "config": dict, "run": list}
_CONFIG_KEYS: dict[str, type] = {
    **dict.fromkeys(("user", "workdir", "stop_signal"), str),
    **dict.fromkeys(("entrypoint", "command", "ports"), list),
    "env": dict,
}
_COPY_KEYS: dict[str, type] = {"to": str, "exclude": list, "dockerignore": bool}
_PART = r"[a-z0-9]+(?:(?:\.|_|__|-+)[a-z0-9]+)*"
_REGISTRY = r"(?:localhost|(?=[^/]*[.:])[a-zA-Z0-9][a-zA-Z0-9.-]*)(?::\d+)?/"
_NAME = re.compile(rf"(?:{_REGISTRY})?{_PART}(?:/{_PART})*(?::\w[\w.-]{{0,127}})?", re.ASCII)
"""The names that containerd accepts and can load (github.com/distribution/reference, grammar in reference.go)."""
_STRING_OR_COMMENT = re.compile(
    r'"{3}(?:\\.|[^\\])*?"{3,5}|\'{3}.*?\'{3,5}|"(?:\\.|[^"\\])*"|\'[^\']*\'|#[^\n]*', re.DOTALL
)
_OTHER_BASE = re.compile(r"[=,\[]\s*(0x[0-9a-fA-F_]+|0o[0-7_]+|0b[01_]+)(?=[ \t]*(?:[,\]}]|$))", re.MULTILINE)
"""A hexadecimal, octal or binary value. The parser keeps only its number, while the image needs its text."""
_IN_TOML: dict[type, str] = {
    str: 'text ("...")',
    list: 'a list (["...", "..."])',
    dict: "a table",
    bool: "true or false",
}
_LAYER_REVISION = "2"
"""Changes when the same packages give another layer, so that a cached one is not used."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ImageDefinition:
    """A definition, read and checked."""

    name: str
    other_names: tuple[str, ...] = ()
    suite: str = "bookworm"
    packages: tuple[str, ...] = ()
    run: tuple[str, ...] = ()
    """Shell commands that are run in the installed packages, before the files are copied."""
    files: tuple[Copy, ...] = ()
    user: str = ""
    workdir: str = ""
    stop_signal: str = ""
    """The signal that ends the main process gracefully, if it is not SIGTERM."""
    entrypoint: tuple[str, ...] = ()
    command: tuple[str, ...] = ()
    ports: tuple[str, ...] = ()
    """Ports with their protocols, such as `8080/tcp`."""
    env: tuple[tuple[str, str], ...] = ()
    warnings: tuple[str, ...] = ()
    """Lines that probably do not mean what their author wanted."""

    @property
    def packages_digest(self) -> str:
        """Names the layer of packages; images with the same packages share it."""
        return cache_key(_LAYER_REVISION, self.suite, *sorted(self.packages), *self.run)

    @property
    def unmasked(self) -> int:
        """The permissions that the umask has kept from a checkout's files, and that a user other than root needs."""
        os.umask(umask := os.umask(0o077))
        return 0 if self.user.partition(":")[0] in ("", "0", "root") else umask & 0o055

    def compute_digest(self, sources: Sources) -> str:
        """Return a name for the whole image, including the contents and times of its files."""
        parts = [self.packages_digest, repr(self.config()), self.name, *self.other_names, oct(self.unmasked)]
        for copy, files in sources:
            parts += (copy.target, copy.source.name)
            parts += (part for file in files for part in (file.relative, file.fingerprint))
        return cache_key(*parts)

    def config(self) -> dict[str, Any]:
        """The object `config` of the OCI image configuration."""
        config: dict[str, Any] = {"Env": [f"{name}={value}" for name, value in self.env]}
        for key, value in (
            ("User", self.user),
            ("WorkingDir", self.workdir),
            ("StopSignal", self.stop_signal),
            ("Entrypoint", list(self.entrypoint)),
            ("Cmd", list(self.command)),
            ("ExposedPorts", {port: {} for port in self.ports}),
        ):
            if value:
                config[key] = value
        return config


class _Float(str):
    """A TOML float as it was typed, so that the version 3.10 does not become 3.1."""

    __slots__ = ()


def _load(path: Path) -> dict[str, Any]:
    try:
        text = read_text(path)
        document = tomllib.loads(text, parse_float=_Float)
    except NotText as error:
        raise CommandError(f"{path}: {error}") from error
    except RecursionError:
        raise CommandError(f"{path}: its values are nested too deeply: remove some brackets") from None
    except OSError as error:
        raise CommandError(f"{path} cannot be read: {error}") from error
    except tomllib.TOMLDecodeError as error:
        if re.search(r"^\s*FROM\s+[^\s=]", text, re.MULTILINE | re.IGNORECASE):
            raise CommandError(
                f"{path} is a Dockerfile: use `kajitori image build {shlex.quote(str(path.parent))} "
                f"--file {shlex.quote(str(path))} -t NAME:TAG`"
            ) from error
        raise CommandError(f"{path} cannot be read: {error}") from error
    if found := _OTHER_BASE.search(_STRING_OR_COMMENT.sub("", text)):
        raise CommandError(f"{path}: the number {found[1]} would become {int(found[1], 0)}: put the value into quotes")
    return document


def read_definition(path: Path, tags: Sequence[str] = ()) -> ImageDefinition:
    """Read the file; `tags` replace its name. Raises CommandError, which names the file and the key."""
    document = _load(path)
    _check(path, document, _KEYS)
    config = document.get("config", {})
    config |= {key: str(config[key]) for key in ("user", "stop_signal") if type(config.get(key)) is int}
    _check(path, config, _CONFIG_KEYS, " of [config]")
    if not tags and not document.get("name"):
        raise CommandError(f'{path}: `name` is missing: write name = "repository:tag" above the first [table]')
    if not tags and not _NAME.fullmatch(document["name"]):
        raise CommandError(
            f"{path}: an image cannot have the `name` {document['name']!r}: write it in lower case, like repository:tag"
        )
    if not re.fullmatch(r"\w[\w.-]*", document.get("suite", "bookworm")):
        raise CommandError(f'{path}: the `suite` {document["suite"]!r} is not a Debian release such as "trixie"')
    if not _is_signal(config.get("stop_signal", "")):
        raise CommandError(f'{path}: the `stop_signal` {config["stop_signal"]!r} is not a signal such as "SIGINT"')
    env = _texts(path, config.get("env", {}), " of [config.env]")
    for name in env:
        if not name or "=" in name:
            raise CommandError(f"{path}: {name!r} of [config.env] is not the name of a variable")
    return ImageDefinition(
        name=tags[0] if tags else document["name"],
        other_names=tuple(tags[1:]),
        suite=document.get("suite", "bookworm"),
        packages=_list(path, document, "packages"),
        run=_list(path, document, "run"),
        files=tuple(_read_copy(path, key, value) for key, value in document.get("files", {}).items()),
        user=config.get("user", ""),
        workdir=posixpath.join("/", config["workdir"]) if config.get("workdir") else "",
        stop_signal=config.get("stop_signal", ""),
        env=tuple(env.items()),
        entrypoint=_list(path, config, "entrypoint", " of [config]"),
        command=_list(path, config, "command", " of [config]"),
        ports=tuple(_port(path, port) for port in _list(path, config, "ports", " of [config]")),
        warnings=tuple(_warnings(document, config)),
    )


def _read_copy(path: Path, key: str, value: Any) -> Copy:
    """Read an entry of [files], whose value is a target, or a table with the target and options."""
    if not isinstance(value, dict):
        value = {"to": _texts(path, {key: value}, " of [files]")[key]}
    if "to" not in value:
        raise CommandError(
            f'{path}: `{key}` of [files] has no target: write "/path" or {{ to = "/path" }}; '
            "a key with a dot needs quotes"
        )
    source, where = path.parent / key, f" of `{key}` in [files]"
    _check(path, value, _COPY_KEYS, where)
    if not source.exists():
        why = f"is a link to {source.readlink()}, which does not exist" if source.is_symlink() else "does not exist"
        raise CommandError(f"{path}: {source} {why}: correct the name below [files]")
    if not value["to"].startswith("/"):
        raise CommandError(f"{path}: the target `{value['to']}` of {source.name} must begin with /")
    try:
        exclude = tuple(map(parse_ignore_line, _list(path, value, "exclude", where)))
    except Rejected as error:
        raise CommandError(f"{path}: `exclude`{where}: {error}") from None
    if exclude and not source.is_dir():
        raise CommandError(f"{path}: `exclude`{where} needs a directory, but {source} is a file: remove `exclude`")
    applies = value.get("dockerignore")
    ignore_files = () if applies is False else _find_ignore_files(path.parent, source)
    if applies and not ignore_files:
        raise CommandError(f"{path}: {source} has no .dockerignore: create one, or remove `dockerignore`{where}")
    return Copy(source, value["to"], exclude, ignore_files, has_options=len(value) > 1)


def _find_ignore_files(context: Path, source: Path) -> tuple[Path, ...]:
    """Return the source's own `.dockerignore`, and that beside the definition if the source is below it."""
    is_below = os.path.relpath(source, context).partition("/")[0] not in (".", "..")
    candidates = (directory / ".dockerignore" for directory in ((context, source) if is_below else (source,)))
    return tuple(each for each in candidates if each.is_file())


def _warnings(document: dict[str, Any], config: dict[str, Any]) -> Iterator[str]:
    if not document.get("packages"):
        for key in ("run", "suite"):
            if document.get(key):
                yield f"`{key}` is ignored, because the image has no `packages`"
    for key in config.get("env", {}):
        if (key in _CONFIG_KEYS and key not in config) or (key == "suite" and key not in document):
            where = "directly below [config]" if key in _CONFIG_KEYS else "above the first [table]"
            yield f"`{key}` is below [config.env], so it only sets a variable: to configure the image, move it {where}"
    key = "entrypoint" if config.get("entrypoint") else "command"
    if " " in (program := str((config.get(key) or [""])[0])):
        yield f"`{key}` runs a program with the name {program!r}: make each argument an item of the list"


def _is_signal(text: str) -> bool:
    name = "SIG" + re.sub(r"^SIG|[+-]\d+$", "", text.upper())
    return not text or text.isdecimal() or name in signal.Signals.__members__


def _text(path: Path, key: str, value: Any) -> str:
    """A value as text; numbers and booleans are written as in TOML."""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, str | int):
        return str(value)
    hint = "; a key with a dot needs quotes" if isinstance(value, dict) else ""
    raise CommandError(f"{path}: {key} is {value!r}, but has to be {_IN_TOML[str]}{hint}")


def _texts(path: Path, table: dict[str, Any], where: str) -> dict[str, str]:
    for key, value in table.items():
        if isinstance(value, list) and (key in _KEYS or key in _CONFIG_KEYS):
            place = "above the first [table]" if key in _KEYS else "directly below [config]"
            raise CommandError(f"{path}: `{key}`{where} is in the wrong table: move it {place}")
    return {key: _text(path, f"`{key}`{where}", value) for key, value in table.items()}


def _list(path: Path, table: dict[str, Any], key: str, where: str = "") -> tuple[str, ...]:
    return tuple(_text(path, f"an item of `{key}`{where}", value) for value in table.get(key, ()))


def _port(path: Path, port: str) -> str:
    """A port in the form of the image specification; the default protocol is TCP."""
    number, _, protocol = port.partition("/")
    if not number.isdecimal() or not 0 < int(number) < 1 << 16 or protocol not in ("", "tcp", "udp", "sctp"):
        raise CommandError(f'{path}: the port {port!r} of [config] is not valid: write 8080, or "53/udp"')
    return f"{int(number)}/{protocol or 'tcp'}"


def _check(path: Path, table: dict[str, Any], keys: dict[str, type], where: str = "") -> None:
    for key, value in table.items():
        if key not in keys:
            raise CommandError(f"{path}: unknown key `{key}`{where}: known are {', '.join(sorted(keys))}")
        if type(value) is not keys[key]:
            raise CommandError(f"{path}: `{key}`{where} is {value!r}, but has to be {_IN_TOML[keys[key]]}")
