"""The downloads, the destination and the shipped modules. No test here reaches a registry."""

import hashlib
import subprocess
import sys
from pathlib import Path

import apsw
import numpy
import pytest

from kajitori.app.playground import contents, export, withdrawal
from kajitori.app.playground.downloads import Pin, cache_folder, fetched
from kajitori.app.playground.teacher_files import read_teacher_files
from kajitori.kit.errors import CommandError
from tests.support.lessons import lesson_text

PIN = Pin("example", "1.0", hashlib.sha256(b"right\n").hexdigest())
SERVER_ONLY = ("api.protobuf.decoding", "apiserver.encryption.", "kit.", "kubelet.", "network.", "storage.")
"""Shipped modules that need not work in a browser, unless another one imports them."""
IMPORT_ALL = """
import importlib, sys
sys.path.insert(0, sys.argv[1])
for name in sys.stdin.read().split():
    importlib.import_module(name)
"""


@pytest.fixture
def programs(tmp_path, monkeypatch):
    """An empty cache, and a function that puts the only `npm` on the PATH."""
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setenv("PATH", str(tmp_path))

    def install(script):
        (tmp_path / "npm").write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / "npm").chmod(0o755)

    return install


@pytest.mark.parametrize(
    ("script", "message"),
    [
        (None, "cannot download example 1.0: npm is missing; install it, or copy example-1.0.tgz"),
        ("echo ENOTFOUND >&2; exit 1", "npm cannot download example 1.0: check the network, or copy .*\nENOTFOUND"),
        ("echo wrong > example-1.0.tgz", f"example-1.0.tgz has the SHA-256 .*, not {PIN.sha256}"),
    ],
)
def test_a_failed_download_names_the_fix_and_leaves_nothing(programs, script, message):
    if script:
        programs(script)
    with pytest.raises(CommandError, match=message):
        fetched(PIN)
    assert list(cache_folder().iterdir()) == []


def test_a_package_is_downloaded_once_and_again_if_it_is_damaged(programs, tmp_path):
    programs(f"echo right > example-1.0.tgz; echo >> {tmp_path}/runs")
    assert fetched(PIN) == fetched(PIN) == b"right\n"
    assert (tmp_path / "runs").read_text() == "\n"
    (cache_folder() / PIN.file).write_text("damaged")
    assert fetched(PIN) == b"right\n"


def test_an_export_replaces_only_an_earlier_one(tmp_path, monkeypatch):
    (tmp_path / "index.html").write_text("mine")
    with pytest.raises(CommandError, match=r"has other files, such as index\.html"):
        export.export(tmp_path)
    (tmp_path / "index.html").rename(tmp_path / ".hidden")
    for version in "01":
        files = {f"static-{version * 12}/app.js": b"", "index.html": version.encode()}
        monkeypatch.setattr(export, "site", lambda *_, files=files: files)
        export.export(tmp_path)
        (tmp_path / "CNAME").touch()
    assert sorted(each.name for each in tmp_path.iterdir()) == [
        withdrawal.RECORD,
        ".hidden",
        "CNAME",
        "index.html",
        f"static-{'1' * 12}",
    ]
    assert (tmp_path / "index.html").read_text() == "1"


@pytest.fixture
def course(tmp_path, programs, monkeypatch):
    """A teacher's material, which is exported with two lessons and two files into a site without Pyodide."""

    def site(lessons, images, home):
        own = {f"static-{'0' * 12}/app.js": b"", export.IMAGES: b""}
        return own | export._lessons(lessons) | read_teacher_files(home)

    monkeypatch.setattr(export, "site", site)
    texts = {f"lessons/{name}.yaml": lesson_text(name=name, summary=f"![a]({name}.svg)") for name in ("kept", "gone")}
    texts |= dict.fromkeys(("lessons/kept.svg", "lessons/gone.svg", "files/#kept", "files/exam/gone"), "text")
    for name, text in texts.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    export.export(tmp_path / "site", [tmp_path / "lessons"], home=tmp_path / "files")
    return tmp_path


def material_in(folder):
    return {each.relative_to(folder).as_posix() for each in folder.glob("[lf]*/**/*")}


@pytest.mark.parametrize("has_record", [True, False])
def test_another_export_withdraws_only_what_it_lacks_and_deletes_no_edit(course, has_record):
    site = course / "site"
    assert "./#kept" in (site / "files.txt").read_text().splitlines()
    (site / "lessons/added.txt").write_text("by hand")
    (site / "lessons/gone.svg").write_text("edited")
    if not has_record:
        (site / withdrawal.RECORD).unlink()
    for name in ("lessons/gone.yaml", "files/exam/gone"):
        (course / name).unlink()
    whole = material_in(site)
    export.export(site)
    assert material_in(site) == whole
    export.export(site, [course / "lessons"], home=course / "files")
    assert whole - material_in(site) == {"lessons/gone.yaml", "lessons/gone.svg", "files/exam/gone", "files/exam"}
    assert [each.read_text() for each in course.glob("site-withdrawn-*/lessons/gone.svg")] == ["edited"]


def test_without_a_record_a_listed_file_moves_beside_the_site_and_not_into_a_cache(course, monkeypatch, capsys):
    site = course / "site"
    (site / withdrawal.RECORD).unlink()
    (site / "files/mine.txt").write_text("by hand")
    (site / "files.txt").write_text("mine.txt\n")
    monkeypatch.chdir(site)
    export.export(Path(), home=course / "files")
    [moved] = course.glob("site-withdrawn-*/files/mine.txt")
    assert moved.read_text() == "by hand" and str(moved.parents[1]) in capsys.readouterr().err
    assert not (site / "files/mine.txt").exists() and not cache_folder().exists()


def test_a_record_cannot_withdraw_a_file_outside_the_material(course):
    (course / "site" / withdrawal.RECORD).write_text('{"lessons/../../files/#kept": ""}')
    export.export(course / "site", [course / "lessons"])
    assert (course / "files/#kept").exists()


@pytest.mark.slow
def test_the_shipped_modules_import_nothing_that_is_not_shipped(tmp_path):
    """If this fails, import the module inside the function that needs it, or ship it in `contents.py`."""
    own = contents.own_files()
    for name, content in (own | contents.copied_files()).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(content)
    for library in (numpy, apsw):
        (tmp_path / library.__name__).symlink_to(Path(library.__file__).parent)
    paths = (name for name in own if name.startswith("kajitori/") and name.endswith(".py"))
    modules = [path.removesuffix(".py").removesuffix("/__init__").replace("/", ".") for path in paths]
    wanted = [each for each in modules if not each.removeprefix("kajitori.").startswith(SERVER_ONLY)]
    assert "kajitori.app.playground.worker" in wanted
    command = [sys.executable, "-I", "-S", "-B", "-OO", "-c", IMPORT_ALL, tmp_path]
    done = subprocess.run(command, input=" ".join(wanted), capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
