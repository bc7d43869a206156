"""The objects in YAML or JSON documents, as people write them to be applied."""

from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from kajitori.api.meta import Object
from kajitori.api.yaml_documents import load_yaml_documents
from kajitori.kit.encodings import NotText, read_text

Manifests = str | Path | Mapping[str, Any] | Iterable["Manifests"]
"""YAML or JSON text, the path of a file or a directory, one object, or a list of any of these."""

_SHOWN_MAX = 200
_SUFFIXES = (".yaml", ".yml", ".json")


def objects_in(manifests: Manifests) -> Iterator[Object]:
    """The objects of all documents, and of the Lists among them. A directory is read as `kubectl apply -f` reads it: in
    alphabetical order, without subdirectories. Raises ValueError, OSError and YamlError."""
    if isinstance(manifests, Mapping):
        yield from _of_document(dict(manifests))
    elif isinstance(manifests, Path):
        yield from objects_in(_files_in(manifests)) if manifests.is_dir() else _of_file(manifests)
    elif isinstance(manifests, str):
        yield from objects_in(Path(manifests)) if _is_path(manifests) else _of_text(manifests)
    else:
        for each in manifests:
            yield from objects_in(each)


def _is_path(text: str) -> bool:
    try:
        return bool(text) and "\n" not in text and Path(text).exists()
    except OSError:  # too long for a path
        return False


def _files_in(directory: Path) -> list[Path]:
    if found := sorted(path for path in directory.iterdir() if path.suffix in _SUFFIXES and path.is_file()):
        return found
    raise ValueError(f"{directory} contains no manifests: file names must end with {', '.join(_SUFFIXES)}")


def _of_file(path: Path) -> Iterator[Object]:
    try:
        text = read_text(path)
    except NotText as error:
        raise ValueError(f"{path}: {error}") from error
    return _of_text(text)


def _of_text(text: str) -> Iterator[Object]:
    for document in load_yaml_documents(text):
        yield from _of_document(document)


def _of_document(document: Any) -> Iterator[Object]:
    is_list = isinstance(document, dict) and document.get("kind") == "List"
    return map(_checked, (document.get("items") or ()) if is_list else (document,))


def _checked(found: Any) -> Object:
    if not (isinstance(found, dict) and found.get("apiVersion") and found.get("kind")):
        # Only the names of fields are shown, because it may be a Secret.
        shown = f"a document with the fields {list(found)}" if isinstance(found, dict) else str(found)
        hint = " (and no such file exists)" if isinstance(found, str) else ""
        raise ValueError(f"a manifest needs apiVersion and kind, but got: {shown[:_SHOWN_MAX]}{hint}")
    metadata = found.get("metadata")
    if not (isinstance(metadata, dict) and metadata.get("name")):
        raise ValueError(f"a {found['kind']} needs metadata.name to be applied; only `create` takes generateName")
    return found
