"""Expands `$(NAME)` in commands, arguments and environment values, as the API reference defines it."""

import re
from collections.abc import Mapping

_TOKEN = re.compile(r"\$(?:\$|\(([^)]*)\))")


def references(text: str) -> set[str]:
    """The names that the text refers to."""
    return {match[1] for match in _TOKEN.finditer(text) if match[1] is not None}


def expand(text: str, values: Mapping[str, str]) -> str:
    """`$$` is a plain `$`; a reference to an unknown name stays as written."""

    def replace(match: re.Match[str]) -> str:
        name = match[1]
        if name is None:
            return "$"
        return values.get(name, match[0])

    return _TOKEN.sub(replace, text)
