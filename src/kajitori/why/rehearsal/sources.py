"""The objects of manifests, with their files and lines. Pure."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from kajitori.api.manifests import objects_in
from kajitori.api.meta import Object, name_of
from kajitori.api.yaml_documents import Budget, load_yaml_documents

_DOCUMENT_START = re.compile(r"(?m)^(?=---(?:[ \t].*)?$)")
_REFERENCE = r"(?:(?:claim|secret|Account)Name|(?:Ref|configMap|service)\W+(?:.*\n\s*){0,2}?name)\W+"
"""A line that refers to an object goes first, because labels and volumes often have the same name."""
_TEMPLATE = re.compile(r"(?m)^# Source: (\S+)")
"""The comment of `helm template`."""


@dataclass(frozen=True, slots=True)
class Manifest:
    """`text` is the object's document, and `lines_before` the number of lines above it."""

    obj: Object
    file: str
    text: str
    lines_before: int

    def locate(self, words: Iterable[str] = ()) -> str:
        """The first line that has the first of these words that occurs, or else the object's name."""
        patterns = [
            rf"(?m){before}(?<![\w./-]){re.escape(word)}(?![\w./-])"
            for word in filter(None, words)
            for before in (_REFERENCE, r"^[^#\n]*")
        ]
        patterns.append(rf"name\W+{re.escape(name_of(self.obj))}")
        match = next(filter(None, (re.search(each, self.text) for each in patterns)), None)
        line = self.lines_before + 1 + self.text.count("\n", 0, match.end() if match else 0)
        template = _TEMPLATE.search(self.text)
        return f"{self.file}:{line}" + (f" ({template[1]})" if template else "")


def read_manifests(file: str, text: str) -> Iterator[Manifest]:
    """Raises ValueError and YamlError."""
    lines, budget = 0, Budget()
    for part in _DOCUMENT_START.split(text):
        for document in load_yaml_documents(part, lines_before=lines, budget=budget):
            for obj in objects_in(document if isinstance(document, dict) else f"{part}\n"):
                names = (obj["apiVersion"], obj["kind"], name_of(obj), obj["metadata"].get("namespace") or "")
                if not all(isinstance(each, str) for each in names):
                    raise ValueError(f"line {lines + 1}: apiVersion, kind, name and namespace must be text: quote them")
                yield Manifest(obj, file, part, lines)
        lines += part.count("\n")
