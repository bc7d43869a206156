"""Removes the lessons and files that an earlier export wrote into a site, and that the present one lacks."""

import hashlib
import shutil
import tempfile
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path

import orjson

from kajitori.app.playground.contents import Files
from kajitori.app.playground.teacher_files import FILE_INDEX
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file
from kajitori.learn.course.catalogue import read_lessons
from kajitori.learn.course.pictures import read_pictures

RECORD = ".exported.json"
"""The SHA-256 of each lesson and file that an export has written, by its path in the site."""
LESSON_INDEX = "lessons/index.txt"
INDEXES = {"lessons": LESSON_INDEX, "files": FILE_INDEX}
"""The list of each folder with a teacher's material."""


def read_record(site: Path) -> dict[str, str]:
    """Without a record, return what the site's lists name, with empty digests. Raises CommandError and OSError."""
    if not (site / RECORD).exists():
        return dict.fromkeys(_list_material(site), "")
    with suppress(orjson.JSONDecodeError):
        if isinstance(record := orjson.loads((site / RECORD).read_bytes()), dict):
            return record
    raise CommandError(f"{site / RECORD} is damaged: delete it, and export again")


def _list_material(site: Path) -> Iterator[str]:
    for folder, index in INDEXES.items():
        lines = (site / index).read_text("utf-8-sig", "ignore").splitlines() if (site / index).exists() else []
        for name in (line.strip() for line in lines):
            if not _is_material(site, path := f"{folder}/{name.removeprefix('./')}"):
                continue
            yield path
            if index == LESSON_INDEX:
                with suppress(BadConfiguration):  # an invalid lesson shows no pictures
                    for lesson in read_lessons([(site / path, (site / path).read_bytes())]):
                        yield from (f"{folder}/{each}" for each in read_pictures(lesson))


def _is_material(site: Path, name: str) -> bool:
    """Whether it is a file that lies in one of the folders, also after following links."""
    path = site / name
    return path.is_file() and any(path.resolve().is_relative_to(site.resolve() / each) for each in INDEXES)


def write_record(site: Path, earlier: dict[str, str], files: Files) -> None:
    """Write the record, with the material among `files` added. Raises OSError."""
    written = {name: _digest(each) for name, each in files.items() if name.partition("/")[0] in INDEXES}
    replace_file(site / RECORD, orjson.dumps(earlier | written), 0o644)


def withdraw(site: Path, names: Collection[str], record: dict[str, str]) -> None:
    """Remove these files, and the folders that they leave empty. One that may have been added or edited in the site
    could be the only copy, so it is moved to a new directory beside the site. Raises OSError."""
    shelter: Path | None = None
    for name in (each for each in names if _is_material(site, each)):
        if _digest((path := site / name).read_bytes()) == record[name]:
            path.unlink()
        else:
            shelter = shelter or _create_shelter(site.resolve())
            (shelter / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.move(path, shelter / name)
            progress(
                f"{name} is no longer part of the site. It may have been added or edited by hand, so it is now in "
                f"{shelter}. To publish it again, add it to --{name.partition('/')[0]}."
            )
        for folder in Path(name).parents[:-1]:
            with suppress(OSError):  # it has other files
                (site / folder).rmdir()


def _create_shelter(site: Path) -> Path:
    """Create a directory for withdrawn files. Within the site it would be published, and a cache may be discarded."""
    return Path(tempfile.mkdtemp(prefix=f"{site.name}-withdrawn-", dir=site.parent))


def _digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()
