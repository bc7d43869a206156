"""The parameters of a page's request, and the API paths that they may name."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from urllib.parse import quote, urlencode

from kajitori.api.errors import BadRequest
from kajitori.api.meta import Object

_API_VERSION = re.compile(r"([a-z0-9][a-z0-9.-]*/)?[a-z0-9][a-z0-9-]*").fullmatch
_PLURAL = re.compile(r"[a-z0-9][a-z0-9-]*").fullmatch
_VERBS_IN_PATHS = ("proxy", "watch")


class Params:
    """Absent values are empty. Every method raises BadRequest for a value of the wrong type."""

    def __init__(self, values: object) -> None:
        if not isinstance(values, dict):
            raise BadRequest("the parameters must be a JSON object")
        self._values: Mapping[str, object] = values

    def text(self, name: str) -> str:
        if not isinstance(value := self._values.get(name, ""), str):
            raise BadRequest(f"{name} must be a string")
        return value

    def flag(self, name: str) -> bool:
        if not isinstance(value := self._values.get(name, False), bool):
            raise BadRequest(f"{name} must be true or false")
        return value

    def number(self, name: str) -> int:
        if not isinstance(value := self._values.get(name, 0), int) or isinstance(value, bool) or value < 0:
            raise BadRequest(f"{name} must be a whole number, 0 or more")
        return value

    def texts(self, name: str) -> list[str]:
        values = self._values.get(name, [])
        if not isinstance(values, list) or not all(isinstance(each, str) for each in values):
            raise BadRequest(f"{name} must be a list of strings")
        return values

    def document(self, name: str) -> Object:
        if not isinstance(value := self._values.get(name, {}), dict):
            raise BadRequest(f"{name} must be an object")
        return value

    def segment(self, name: str, *, required: bool = False) -> str:
        """A value that stays one segment of a path, however a server decodes it."""
        value = self.text(name)
        if value in (".", "..") or "/" in value or "%" in value or (required and not value):
            raise BadRequest(f"{name} {value!r} is not a valid name")
        return value


@dataclass(frozen=True, slots=True)
class Target:
    """A collection or one object. A page never sends a path, so it cannot name a subresource such as `proxy`."""

    api_version: str
    plural: str
    namespace: str = ""
    name: str = ""

    @classmethod
    def of(cls, params: Params, *, named: bool = False) -> Target:
        api_version, plural = params.text("apiVersion"), params.text("plural")
        if not _API_VERSION(api_version) or not _PLURAL(plural) or plural in _VERBS_IN_PATHS:
            raise BadRequest(f"{plural!r} in {api_version!r} is not a valid resource")
        name = params.segment("name", required=True) if named else ""
        return cls(api_version, plural, params.segment("namespace"), name)

    def is_core(self, *plurals: str) -> bool:
        return self.api_version == "v1" and self.plural in plurals

    @property
    def root(self) -> str:
        return f"/apis/{self.api_version}" if "/" in self.api_version else f"/api/{self.api_version}"

    def path(self, subresource: str = "", **query: object) -> str:
        parts = (*(("namespaces", self.namespace) if self.namespace else ()), self.plural, self.name, subresource)
        given = urlencode({name: value for name, value in query.items() if value}, doseq=True)
        return "/".join((self.root, *(quote(part, safe=":") for part in parts if part))) + (
            f"?{given}" if given else ""
        )
