"""Builds the engines that run `node` and `postgres`, from `engines/` and the packages of its lock file."""

import hashlib
import shutil
from collections.abc import Callable, Iterable
from pathlib import Path
from tempfile import TemporaryDirectory

from kajitori.app.playground.downloads import cache_folder, failure_of
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError
from kajitori.learn.containers.node.packages import PACKAGES

SOURCES = Path(__file__).with_name("engines")


def linked_engines() -> Path:
    """The directory that `engines/link.mjs` writes, from the cache if possible. Raises CommandError and OSError."""
    return _cached(
        "engines", sorted(each for each in SOURCES.rglob("*") if each.is_file() and each.name != "frame.js"), _link
    )


def installed_packages() -> Path:
    """A `node_modules`. Raises CommandError and OSError."""
    return _cached("packages", [SOURCES / "package-lock.json"], _install)


def _cached(label: str, inputs: Iterable[Path], make: Callable[[Path], Path]) -> Path:
    """`make` gets a copy of the sources, and returns the directory to keep."""
    digest = hashlib.sha256(b"".join(each.read_bytes() for each in inputs)).hexdigest()[:12]
    if not (kept := cache_folder() / f"{label}-{digest}").exists():
        kept.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        with TemporaryDirectory(dir=kept.parent) as folder:
            made = make(Path(shutil.copytree(SOURCES, Path(folder, "work"))))
            if not kept.exists():  # another export may have been faster
                made.replace(kept)
    return kept


def _run(folder: Path, name: str, *arguments: str) -> None:
    program = shutil.which(name)
    if failure := failure_of([program, *arguments], folder) if program else f"{name} is missing":
        raise CommandError(
            "cannot build the playground's engines: install Node.js 26 or later with npm, and check the network, "
            f"or copy {cache_folder()} from another machine\n{failure}"
        )


def _install(folder: Path) -> Path:
    progress("Downloading QuickJS, PGlite and the JavaScript packages with npm")
    _run(folder, "npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--no-bin-links", "--loglevel=error")
    return folder / "node_modules"


def _link(folder: Path) -> Path:
    shutil.copytree(installed_packages(), folder / "node_modules")
    progress("Building the engines for node and postgres")
    _run(folder, "node", "--no-warnings", "link.mjs", *(each.bundle for each in PACKAGES))
    return folder / "out"
