"""The contents of an OCI archive: its files after all layers, and its configuration."""

import json
import posixpath
import tarfile
from pathlib import Path
from typing import Any, NamedTuple


class File(NamedTuple):
    content: bytes | str | None
    """A string is the target of a symbolic link, and None a directory."""
    mode: str
    owner: str


def _blob(archive: tarfile.TarFile, descriptor: dict[str, Any]) -> Any:
    return archive.extractfile(f"blobs/{descriptor['digest'].replace(':', '/')}")


def _manifest(archive: tarfile.TarFile) -> Any:
    index: Any = archive.extractfile("index.json")
    return json.load(_blob(archive, json.load(index)["manifests"][0]))


def configuration_of(path: Path) -> dict[str, Any]:
    """The fields that are set, with the platform and author."""
    with tarfile.open(path) as archive:
        document = json.load(_blob(archive, _manifest(archive)["config"]))
    fields = document["config"] | {key: document.get(key) for key in ("os", "architecture", "variant", "author")}
    return {key: value for key, value in fields.items() if value and key != "ArgsEscaped"}


def files_of(path: Path) -> dict[str, File]:
    files: dict[str, File] = {}
    with tarfile.open(path) as archive:
        for descriptor in _manifest(archive)["layers"] or ():
            with tarfile.open(fileobj=_blob(archive, descriptor)) as layer:
                entries = {posixpath.normpath(f"/{each.name}").lstrip("/"): each for each in layer}
                for directory, name in map(posixpath.split, entries):
                    if name.startswith(".wh."):
                        gone = posixpath.join(directory, "" if name == ".wh..wh..opq" else name[4:])
                        files = {
                            k: v for k, v in files.items() if k != gone and not k.startswith(f"{gone.rstrip('/')}/")
                        }
                for name, entry in entries.items():
                    if name and not posixpath.basename(name).startswith(".wh."):
                        data = None if entry.issym() else layer.extractfile(entry)
                        content = data.read() if data else entry.linkname or None
                        files[name] = File(content, f"{entry.mode & 0o7777:o}", f"{entry.uid}:{entry.gid}")
    return files
