"""The query string of a request."""

from collections.abc import Mapping
from urllib.parse import parse_qsl


class Query:
    """The query string, decoded on first use; most requests have none."""

    __slots__ = ("_values", "text")

    def __init__(self, text: str = "") -> None:
        self.text = text
        self._values: dict[str, list[str]] | None = None

    @property
    def values(self) -> Mapping[str, list[str]]:
        if self._values is None:
            values: dict[str, list[str]] = {}
            for name, value in parse_qsl(self.text, keep_blank_values=True):
                values.setdefault(name, []).append(value)
            self._values = values
        return self._values

    def get(self, name: str, default: str = "") -> str:
        if not self.text:
            return default
        found = self.values.get(name)
        return found[0] if found else default

    def all(self, name: str) -> list[str]:
        return list(self.values.get(name, ())) if self.text else []

    def flag(self, name: str) -> bool:
        """`watch`, `watch=1`, `watch=any` are true; absent, `0` and `false` are not."""
        if not self.text or name not in self.values:
            return False
        return self.values[name][0].lower() not in ("0", "false")
