"""Masks the values that an object no longer has, in the fields that can hold a password. Pure.

A password that was moved into a Secret must not stay readable for those who cannot read that Secret.
"""

import re
from collections.abc import Iterator
from typing import Any

from kajitori.api.meta import Object
from kajitori.api.redaction import CHANGED, HIDDEN

_DATA = ("data", "binaryData")
_VARIABLES = ("env", "httpHeaders")
_COMMANDS = ("command", "args")
_CREDENTIALS = ("password", "token", "secret", "apikey", "api-key", "api_key")
"""The ends of field names, in lower case."""
_FIELD_NAMES = [f'"{name}' for name in (*_DATA, *_VARIABLES, *_COMMANDS)] + list(_CREDENTIALS)
_FIELD = re.compile(rf'(?i)(?:{"|".join(_FIELD_NAMES)})\\*"'.encode())
"""Finds one of these fields in JSON, also in an annotation that copies the object, like that of `kubectl apply`."""

Path = tuple[str | int, ...]
"""The way to a value. An element of a list is found by its name, or else by its index."""


def may_have_values(body: bytes) -> bool:
    """A cheap test of a stored document."""
    return _FIELD.search(body) is not None


def mask_earlier_values(old: Object | None, new: Object | None, current: Object | None) -> None:
    """Mask the states before and after a change in place. A masked value of `new` shows whether it has changed."""
    visible = {_identify(path, holder, key) for path, holder, key in _find_values(current, ())}
    before = {path: holder[key] for path, holder, key in _find_values(old, ())}
    for state in (old, new):
        for path, holder, key in list(_find_values(state, ())):
            if _identify(path, holder, key) not in visible:
                holder[key] = HIDDEN if before.get(path, holder[key]) == holder[key] else CHANGED


def _identify(path: Path, holder: Any, key: str | int) -> tuple[Path, str]:
    """Return a value with its place. A word of a command stays the same wherever it stands in that command."""
    return path[:-1] if isinstance(holder, list) else path, repr(holder[key])


def _find_values(node: Any, path: Path) -> Iterator[tuple[Path, Any, str | int]]:
    """Yield the path of each value, with the dictionary or list that holds it and its key there."""
    if isinstance(node, list):
        for index, item in enumerate(node):
            if isinstance(item, str) and path[-1] in _COMMANDS:
                yield (*path, index), node, index
            name = item.get("name") if isinstance(item, dict) else None
            yield from _find_values(item, (*path, name if isinstance(name, str) else index))
    elif isinstance(node, dict):
        for key in _own_values(node, path):
            yield (*path, key), node, key
        for key, child in node.items():
            if node.get("kind") == "ConfigMap" and key in _DATA and isinstance(child, dict):
                yield from (((*path, key, name), child, name) for name in child)
            else:
                yield from _find_values(child, (*path, key))


def _own_values(node: Object, path: Path) -> list[str]:
    """Return the keys of this dictionary whose values are variables, credentials or copies."""
    if len(path) > 1 and path[-2] in _VARIABLES and "value" in node:
        return ["value"]
    texts = {key: value for key, value in node.items() if isinstance(value, str)}
    # Custom resources also write variables as a map. But `env` can also be the name of a container or a volume.
    if path[-1:] == ("env",) and node.get("name") != "env":
        return list(texts)
    has_copies = path[-1:] == ("annotations",)
    copies = [key for key, text in texts.items() if has_copies and may_have_values(text.encode())]
    # A flag such as `automountServiceAccountToken` is no credential, but a password of digits can be a number.
    credentials = [key for key, value in node.items() if type(value) in (str, int) and _is_sensitive(key)]
    return list({*copies, *credentials})


def _is_sensitive(key: str) -> bool:
    return key in _COMMANDS or key.lower().endswith(_CREDENTIALS)
