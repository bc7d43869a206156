"""`[files]` places files as `COPY` in a Dockerfile does."""

import os
import tarfile
from pathlib import Path

import pytest

from kajitori.images.file_digests import FileDigests
from kajitori.images.file_layers import write_layer
from kajitori.images.files import place_files
from kajitori.images.sources import Copy, read_files
from kajitori.images.spec import ImageDefinition
from kajitori.kit.errors import CommandError

PACKAGES = {"./usr/bin": "directory", "./usr/bin/dash": "file", "./tmp": "directory", "./run": "directory"}
LINKS = {"./bin": "usr/bin", "./usr/bin/sh": "dash", "./var/run": "/run", "./loop": "loop"}


def write_files_layer(files, packages, output, unmasked=0):
    copies = [Copy(source, target) for source, target in files]
    digests = FileDigests(output.with_name("digests"), 0)
    placed, warnings = place_files([(copy, read_files(copy, digests)) for copy in copies], packages)
    write_layer(placed, output, unmasked)
    return warnings


def layer(folder: Path, *files: tuple[str, str]) -> tuple[dict[str, str], list[str]]:
    """The kinds of the layer's entries by name, and the warnings."""
    with tarfile.open(folder / "packages.tar", "w") as packages:
        for name in (*PACKAGES, *LINKS):
            entry = tarfile.TarInfo(name)
            entry.type = {"directory": tarfile.DIRTYPE, "file": tarfile.REGTYPE}.get(PACKAGES.get(name, ""), b"2")
            entry.linkname = LINKS.get(name, "")
            packages.addfile(entry)
    (folder / "root" / "bin").mkdir(parents=True)
    for name in ("tool", "root/bin/tool"):
        (folder / name).write_text("#!/bin/sh\n")
    (folder / "current").symlink_to("tool")
    (folder / "links").mkdir()
    (folder / "links" / "shell").symlink_to("/bin/sh")
    (folder / "links" / "lost").symlink_to("../missing")
    sources = [(folder / source, target) for source, target in files]
    warnings = write_files_layer(sources, folder / "packages.tar", folder / "files.tar")
    with tarfile.open(folder / "files.tar") as made:
        return {each.name: "file" if each.isfile() else each.linkname or "directory" for each in made}, warnings


@pytest.mark.parametrize(
    ("source", "target", "name"),
    [
        ("tool", "/bin/tool", "usr/bin/tool"),
        ("tool", "/bin", "usr/bin/tool"),
        ("tool", "/bin/sh", "usr/bin/sh"),
        ("tool", "/app/", "app/tool"),
        ("tool", "/var/run/a/b", "run/a/b"),
        ("tool", "/../../a", "a"),
        ("current", "/app/", "app/current"),
        ("root", "/", "usr/bin/tool"),
        ("root/bin", "/tmp", "tmp/tool"),
    ],
)
def test_a_file_lands_behind_the_links_of_the_packages(tmp_path: Path, source: str, target: str, name: str) -> None:
    assert layer(tmp_path, (source, target)) == ({name: "file"}, [])


def test_links_in_a_directory_stay_links(tmp_path: Path) -> None:
    entries, warnings = layer(tmp_path, ("links", "/app"))
    assert entries == {"app": "directory", "app/shell": "/bin/sh", "app/lost": "../missing"}
    assert warnings == ["/app/lost is a link to ../missing, which is not in the image"]


def test_two_files_with_one_target_are_reported(tmp_path: Path) -> None:
    (warning,) = layer(tmp_path, ("tool", "/bin/tool"), ("root/bin", "/usr/bin"))[1]
    assert warning.endswith(f"replaces {tmp_path}/tool at /usr/bin/tool")


@pytest.mark.parametrize(
    ("source", "target", "reason"),
    [
        ("root", "/bin/sh", "/usr/bin/dash is a file"),
        ("tool", "/bin/dash/tool", "/usr/bin/dash is a file"),
        ("tool", "/loop/tool", "loop"),
        ("tool", "/.wh.usr", "deletes a file"),
    ],
)
def test_an_impossible_target_is_rejected(tmp_path: Path, source: str, target: str, reason: str) -> None:
    with pytest.raises(CommandError, match=reason):
        layer(tmp_path, (source, target))


@pytest.mark.parametrize(
    ("user", "umask", "mode"), [("1000", 0o077, 0o644), ("1000", 0o022, 0o600), ("0:0", 0o077, 0o600)]
)
def test_only_what_the_umask_hid_from_the_images_user_becomes_readable(tmp_path, user, umask, mode):
    (tmp_path / "file").touch(0o600)
    before = os.umask(umask)
    unmasked = ImageDefinition(name="a", user=user).unmasked
    os.umask(before)
    write_files_layer([(tmp_path / "file", "/file")], None, tmp_path / "files.tar", unmasked)
    with tarfile.open(tmp_path / "files.tar") as made:
        assert made.getmember("file").mode == mode
