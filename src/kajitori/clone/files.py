"""Reads a dump of a cluster: the YAML or JSON of one or more `kubectl get` commands, or a directory of such files."""

import codecs
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from kajitori.api.meta import Object
from kajitori.api.yaml_documents import YamlError, load_yaml_documents, yaml_problem
from kajitori.clone.report import Action
from kajitori.clone.source import CloneError, Source

FILE_BYTES_MAX = 1 << 30
_SUFFIXES = (".yaml", ".yml", ".json")
_APPENDED = re.compile(r"^(?=apiVersion: v1\nitems:|\{)", re.MULTILINE)
"""Where the output of another command begins, if it was appended without `---`."""
_DUMP = "write it with `kubectl get KINDS -A -o yaml`"


def read_dump(path: Path) -> Source:
    """Raises CloneError."""
    source = Source(f"the {'directory' if path.is_dir() else 'file'} {path}")
    for file in _files(path, source) if path.is_dir() else [path]:
        lines = 0
        try:
            for part in _APPENDED.split(_text(file)):
                for document in load_yaml_documents(part, lines_before=lines):
                    source.add(list(_objects(file, document)))
                lines += part.count("\n")
        except OSError as error:
            raise CloneError(f"cannot read {file}: {error.strerror}") from error
        except UnicodeError:
            raise CloneError(f"{file} is not text in UTF-8 or UTF-16: {_DUMP}") from None
        except YamlError as error:
            raise CloneError(f"{file} is neither YAML nor JSON ({yaml_problem(error)}): {_DUMP}") from None
    return source


def _files(directory: Path, source: Source) -> Iterator[Path]:
    for path in sorted(each for each in directory.rglob("*") if not each.is_dir()):
        name = path.relative_to(directory)
        if path.suffix.lower() in _SUFFIXES:
            yield path
        elif not any(part.startswith(".") for part in name.parts):
            source.report.add(Action.LEFT_OUT, f"files whose names do not end with {', '.join(_SUFFIXES)}", str(name))


def _text(file: Path) -> str:
    """Windows PowerShell redirects output as UTF-16."""
    with file.open("rb") as stream:
        data = stream.read(FILE_BYTES_MAX + 1)
    if len(data) > FILE_BYTES_MAX:
        raise CloneError(f"{file} is larger than {FILE_BYTES_MAX >> 30} GiB: split it into files in one directory")
    is_wide = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    return data.decode("utf-16" if is_wide else "utf-8-sig").replace("\r\n", "\n")


def _objects(file: Path, document: Any) -> Iterator[Object]:
    """The items of a list such as PodList do not name their kind."""
    kind = document.get("kind") if isinstance(document, dict) else None
    if kind == "Config" and "contexts" in document:
        raise CloneError(f"{file} is a kubeconfig: put its path in KUBECONFIG, and give --from the name of a context")
    items, common = [document], {}
    if isinstance(kind, str) and kind.endswith("List") and isinstance(document.get("items", 0), list | None):
        if isinstance(metadata := document.get("metadata"), dict) and metadata.get("continue"):
            raise CloneError(f"{file} has only the first page of a {kind}: {_DUMP}")
        items = document["items"] or []
        common = {"apiVersion": document.get("apiVersion"), "kind": kind.removesuffix("List")}
    for item in items:
        obj = common | item if isinstance(item, dict) else {}
        name = obj["metadata"].get("name") if isinstance(obj.get("metadata"), dict) else None
        if not all(isinstance(text, str) and text for text in (obj.get("apiVersion"), obj.get("kind"), name)):
            raise CloneError(f"{file} has an entry without apiVersion, kind or metadata.name: {_DUMP}")
        yield obj
