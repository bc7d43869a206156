"""The data of a ConfigMap or Secret, from files and literal values."""

import posixpath
import re
from base64 import b64encode
from collections.abc import Mapping, Sequence

from kajitori.api.values.go_text import quoted
from kajitori.learn.shell.call import Call
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.sources import read_file

_MISSING = "error reading {}: no such file or directory"
_KEY_RULE = (
    "a valid config key must consist of alphanumeric characters, '-', '_' or '.' "
    "(e.g. 'key.name',  or 'KEY_NAME',  or 'key-name', regex used for validation is '[-._a-zA-Z0-9]+')"
)


def encode_data(data: Mapping[str, str]) -> dict[str, str]:
    return {key: b64encode(value.encode(errors="surrogateescape")).decode() for key, value in data.items()}


async def read_pairs(
    call: Call, files: Sequence[str], literals: Sequence[str], env_files: Sequence[str], directory: str = ""
) -> list[tuple[str, str]]:
    pairs = []
    for source in files:
        key, _, name = source.rpartition("=")
        if not (below := call.walk(path := posixpath.join(directory, name))):
            pairs.append((key or posixpath.basename(path), await read_file(call, path, _MISSING)))
        elif key:
            raise Error("cannot give a key name for a directory path")
        pairs += [(each, await call.read(f"{path}/{each}")) for each in below if "/" not in each]
    for literal in literals:
        if "=" not in literal[1:]:
            raise Error(f"invalid literal source {literal}, expected key=value")
        pairs.append(literal.partition("=")[::2])
    for name in env_files:
        lines = (
            line.lstrip() for line in (await read_file(call, posixpath.join(directory, name), _MISSING)).splitlines()
        )
        pairs += (line.partition("=")[::2] for line in lines if line and not line.startswith("#"))
    return pairs


def collect_data(pairs: Sequence[tuple[str, str]], kind: str, name: str) -> dict[str, str]:
    data: dict[str, str] = {}
    for key, value in pairs:
        if not re.fullmatch(r"[-._a-zA-Z0-9]+", key):
            problem = "valid key name for a Secret" if kind == "Secret" else "a valid key name for a ConfigMap:"
            raise Error(f"{quoted(key)} is not {problem} {_KEY_RULE}")
        if key in data and kind == "Secret":
            raise Error(f"cannot add key {key}, another key by that name already exists")
        if key in data:
            raise Error(
                f'cannot add key "{key}", another key by that name already exists in Data for ConfigMap "{name}"'
            )
        data[key] = value
    return data
