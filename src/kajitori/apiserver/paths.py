"""The table of non-resource paths."""

from collections.abc import Mapping

from kajitori.apiserver.requests.types import Handler


class PathTable:
    """`alone` serves single paths, `below` a path and everything under it. The longest entry wins."""

    def __init__(self, alone: Mapping[str, Handler], below: Mapping[str, Handler]) -> None:
        self._alone = alone
        self._below = [(entry.rstrip("/"), below[entry]) for entry in sorted(below, key=len, reverse=True)]

    def find(self, path: str) -> Handler | None:
        if (handler := self._alone.get(path)) is not None:
            return handler
        for entry, handler in self._below:
            if path == entry or path.startswith(f"{entry}/"):
                return handler
        return None
