"""Compiles sources with Pyodide under Node.js. A tab would otherwise compile them at every start."""

import hashlib
import shutil
import zipfile
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

from kajitori.app.playground.contents import Files, unzipped
from kajitori.app.playground.downloads import PYODIDE, cache_folder, failure_of
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError

_SCRIPT = Path(__file__).with_name("compile.mjs")


def compiled(files: Files, label: str, pyodide: Files) -> Files:
    """The files with NAME.pyc instead of NAME.py. The last result for each label is cached. Raises CommandError."""
    compiler = hashlib.sha256(PYODIDE.sha256.encode() + _SCRIPT.read_bytes()).digest()
    keys = {
        name: hashlib.sha256(compiler + name.encode() + content).hexdigest()
        for name, content in files.items()
        if name.endswith(".py")
    }
    cache = cache_folder() / f"{label}.zip"
    known: Files = {}
    with suppress(FileNotFoundError, zipfile.BadZipFile):
        known = unzipped(cache.read_bytes())
    if missing := {name: files[name] for name, key in keys.items() if key not in known}:
        progress(f"Compiling {len(missing)} modules of {label}")
        with TemporaryDirectory(dir=cache.parent) as folder:
            results = _compile(missing, pyodide, Path(folder))
            known |= {keys[name]: code for name, code in results.items()}
            _write(written := Path(folder, "cache.zip"), {key: known[key] for key in keys.values()})
            written.replace(cache)
    others = {name: content for name, content in files.items() if name not in keys}
    return others | {f"{name}c": known[key] for name, key in keys.items()}


def _compile(sources: Files, pyodide: Files, folder: Path) -> Files:
    if (node := shutil.which("node")) is None:
        raise CommandError("cannot compile the playground: Node.js is missing; install version 26 or later")
    for name, content in pyodide.items():
        (folder / name).write_bytes(content)
    _write(folder / "sources.zip", sources)
    shutil.copy(_SCRIPT, folder)
    if failure := failure_of([node, _SCRIPT.name], folder):
        raise CommandError(f"cannot compile the playground with {node}, which must be version 26 or later:\n{failure}")
    return unzipped((folder / "compiled.zip").read_bytes())


def _write(path: Path, files: Files) -> None:
    with zipfile.ZipFile(path, "w") as archive:
        for name, content in files.items():
            archive.writestr(name, content)
