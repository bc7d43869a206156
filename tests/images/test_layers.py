"""What a build of an image.toml copies, and what a second build does again."""

import hashlib
import json
import os
import random
import shutil
import tarfile
from pathlib import Path
from types import SimpleNamespace

import pytest

from kajitori.images import build, build_command, file_layers
from kajitori.images.archive_contents import ArchiveContents
from kajitori.images.cache import cache_folder
from kajitori.images.file_digests import FileDigests
from kajitori.images.image_files import open_files
from kajitori.images.options import DockerfileOptions
from kajitori.kit.errors import CommandError
from tests.support.built_images import build_archive
from tests.support.doubles import stub

THEN_S = 1_700_000_000
LARGE = "x" * 2000
DEFINITION = Path("image.toml")


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(file_layers, "LAYER_BYTES_MIN", 1000)
    monkeypatch.setattr(build, "LARGE_BYTES_MIN", 1000)
    (tmp_path / "project").mkdir()
    monkeypatch.chdir(tmp_path / "project")


def write(name, text="", time_s=THEN_S):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(text)
    os.utime(name, (time_s, time_s))


def build_files(entries, **options):
    write(DEFINITION, f'name = "a:1"\n[files]\n{entries}')
    return build_archive(DEFINITION, **options)


def read_layers(path):
    """The entries of each layer by its digest, which is verified."""
    layers = {}
    with tarfile.open(path) as archive:
        contents = ArchiveContents(open_files(path))
        for name in contents.images()[0].variants[0].layers:
            assert name.endswith(hashlib.sha256(archive.extractfile(name).read()).hexdigest())
            with tarfile.open(fileobj=archive.extractfile(name)) as layer:
                layers[name] = layer.getmembers()
        assert len(archive.getnames()) == len(layers) + 4
    return layers


def read_entries(path):
    return {entry.name: entry for layer in read_layers(path).values() for entry in layer}


@pytest.mark.parametrize("text", ["small", LARGE], ids=["small", "large"])
def test_a_file_keeps_its_time_even_if_nothing_else_changes(text):
    for time_s in (THEN_S, THEN_S + 5):
        write("app/main.py", text, time_s + 0.9)
        assert {entry.mtime for entry in read_entries(build_files('app = "/app"')).values()} == {time_s}


def test_new_content_of_the_same_size_and_time_is_packed():
    write("data", LARGE)
    first = read_layers(build_files('data = "/"'))
    write("data", LARGE.upper())
    assert list(read_layers(build_files('data = "/"'))) != list(first)


@pytest.mark.parametrize(
    ("changed", "age_s", "content"),
    [
        ("", 10, b"old"),
        ("", 2, b"new"),
        *((f"st_{each}", 10, b"new") for each in ("ino", "size", "mtime_ns", "ctime_ns")),
    ],
)
def test_a_file_is_read_again_unless_its_status_is_old_and_unchanged(changed, age_s, content):
    status = dict.fromkeys(("st_ino", "st_size", "st_mtime_ns", "st_ctime_ns", "st_ctime"), 0)
    write("index", "{damaged")
    write("file", "old")
    first = FileDigests(Path("index"), age_s)
    first.get("file", SimpleNamespace(**status))
    first.save()
    write("file", "new")
    digest = FileDigests(Path("index"), 20).get("file", SimpleNamespace(**status | {changed: 1}))
    assert digest == hashlib.sha256(content).hexdigest()


def test_the_digest_depends_neither_on_the_cache_nor_on_excluded_files():
    write("app/deps/big", LARGE)
    first = list(read_layers(build_files(entry := 'app = { to = "/app", exclude = ["*.log"] }')))
    shutil.rmtree("../cache")
    write("app/new.log", time_s=THEN_S + 9)
    os.utime("app", (1, 1))
    assert list(read_layers(build_files(entry))) == first


@pytest.mark.parametrize(
    "entries", ['deps = "/deps"\nsrc = "/app"', 'src = "/app"\ndeps = "/app/deps"', '"." = "/app"']
)
def test_a_changed_line_packs_no_dependency_again(entries, monkeypatch):
    for number in range(40):
        write(f"deps/{number}/module.py", "x" * 100 * number)
    write("src/main.py", "1")
    first = list(read_layers(build_files(entries)))
    packed = []
    monkeypatch.setattr(build, "write_layer", lambda *given: packed.extend(given[0]) or file_layers.write_layer(*given))
    write("src/main.py", "22", THEN_S + 1)
    second = list(read_layers(build_files(entries)))
    assert [Path(name).name for name in packed if name.endswith(".py")] == ["main.py"]
    assert first[:-2] == second[:-2]
    assert 2 < len(second) <= file_layers.LARGE_LAYERS_MAX + 1


@pytest.mark.parametrize("seed", range(4))
def test_the_layers_together_are_the_sources_copied_in_order(seed):
    choices = random.Random(seed)
    for source in ("first", "second"):
        for _ in range(30):
            directory = Path(source, *choices.choices("abc", k=choices.randrange(4)))
            write(directory / choices.choice("xy"), "x" * choices.randrange(1500))
        shutil.copytree(source, "app", dirs_exist_ok=True)
    layers = read_layers(build_files('first = "/app"\nsecond = "/app"')).values()
    expected = [(str(path), path.stat().st_size * path.is_file()) for path in (Path("app"), *Path("app").rglob("*"))]
    assert sorted((entry.name, entry.size) for layer in layers for entry in layer) == sorted(expected)
    below = set()
    for layer in layers:
        assert below.isdisjoint(parent for entry in layer for parent in Path(entry.name).parents)
        below |= {Path(entry.name) for entry in layer}


def test_hard_links_to_a_large_file_are_stored_once():
    write("bin/box", LARGE)
    for name in "abc":
        os.link("bin/box", f"bin/{name}")
    assert sum(entry.size for entry in read_entries(build_files('bin = "/bin"')).values()) == len(LARGE)


def test_an_image_that_is_loaded_gets_no_archive_and_an_edit_adds_only_its_own_layer(monkeypatch):
    stub(monkeypatch, build_command, "nodes_to_load_into")
    load = stub(monkeypatch, build_command, "load_images")
    write("deps/big", LARGE)
    write(DEFINITION, 'name = "a:1"\n[files]\ndeps = "/deps"\n"main.py" = "/"')
    for number in range(3):
        write("main.py", str(number))
        printed = build_command.build(Path("data"), DEFINITION, DockerfileOptions(), None, load=True)
        assert load.call_args.args[1] == [printed]
    (image,) = ArchiveContents(open_files(printed)).images()
    assert (image.names, len(image.blobs)) == (["docker.io/library/a:1"], 4)
    assert not list(cache_folder().glob("*.oci.tar"))
    assert sum(LARGE.encode() in path.read_bytes() for path in cache_folder().glob("blobs/*/*")) == 1


def test_tags_replace_the_name():
    write("main.py")
    for tags in (["b:1"], ["b:1", "c:2"]):
        (image,) = ArchiveContents(open_files(build_files('"main.py" = "/"', tags=tags))).images()
        assert [Path(name).name for name in image.names] == tags


ALL = {".env", ".git", ".git/HEAD", "logs", "logs/a", "logs/keep", "main.py"}


@pytest.mark.parametrize(
    ("options", "left_out", "warned"),
    [
        ({}, "logs/a", ["app/.env, app/.git"]),
        ({"dockerignore": False}, "", ["app/.env, app/.git"]),
        ({"dockerignore": True, "exclude": ["**/.env", "/.git/"]}, ".env .git .git/HEAD logs/a", []),
        ({"exclude": ["*", "!**/*.py"]}, ".env .git .git/HEAD logs logs/a logs/keep", []),
    ],
)
@pytest.mark.parametrize(("ignore_file", "prefix"), [(".dockerignore", "app/"), ("app/.dockerignore", "")])
def test_unwanted_files_are_excluded_or_reported_by_every_build(options, left_out, warned, ignore_file, prefix, capsys):
    for name in ALL - {".git", "logs"}:
        write(f"app/{name}")
    write(ignore_file, f"{prefix}logs\n!{prefix}logs/keep\n")
    fields = "".join(f", {key} = {json.dumps(value)}" for key, value in options.items())
    for _ in range(2):
        entries = read_entries(build_files(f'app = {{ to = "/"{fields} }}' if options else 'app = "/"'))
        assert entries.keys() - {".dockerignore"} == ALL - set(left_out.split())
        assert [each.split(", which")[0] for each in capsys.readouterr().err.split("the image gets ")[1:]] == warned


@pytest.mark.parametrize(
    ("ignored", "message"), [("[", r"\.dockerignore:1"), ("dist", "excludes dist, .* dockerignore = false")]
)
def test_an_ignore_file_that_is_invalid_or_excludes_a_named_source_fails_until_it_is_turned_off(ignored, message):
    write("dist/main.js")
    write(".dockerignore", ignored)
    with pytest.raises(CommandError, match=message):
        build_files('dist = "/app"')
    assert "app/main.js" in read_entries(build_files('dist = { to = "/app", dockerignore = false }'))


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ('"." = { exclude = ["a"] }', "has no target"),
        ('"." = { to = "/", excludes = ["a"] }', "unknown key `excludes`"),
        ('"." = { to = "/", exclude = "a" }', "has to be a list"),
        ('"." = { to = "/", exclude = ["["] }', "is not a valid pattern"),
        ('"." = { to = "/", dockerignore = "no" }', "true or false"),
        ('"." = { to = "/", dockerignore = true }', "has no .dockerignore"),
        ('"image.toml" = { to = "/", exclude = ["a"] }', "needs a directory"),
    ],
)
def test_an_exclusion_that_cannot_work_is_rejected(entry, message):
    with pytest.raises(CommandError, match=message):
        build_files(entry)


@pytest.mark.parametrize(
    ("setting", "advice"),
    [
        ('exclude = ["tls.key"]', ['add "**/.env" to the end']),
        ("dockerignore = true", ['add `exclude = ["**/.env"]` to its entry']),
    ],
)
def test_the_advice_keeps_what_an_entry_already_excludes(setting, advice, capsys):
    for name in (".env", "tls.key", "log"):
        write(f"app/{name}")
    Path("app/.dockerignore").write_text("log")
    build_files(f'app = {{ to = "/app", {setting} }}')
    warnings = capsys.readouterr().err
    assert all(each in warnings for each in advice) and "as the target" not in warnings


def test_source_date_epoch_replaces_only_later_times(monkeypatch):
    def build(modified_s):
        os.utime("main.py", (modified_s, modified_s))
        return build_files('"main.py" = "/"')

    write("main.py")
    monkeypatch.setenv("SOURCE_DATE_EPOCH", "1000")
    assert build(2000).read_bytes() == build(3000).read_bytes()
    assert [read_entries(build(each))["main.py"].mtime for each in (999, 1001)] == [999, 1000]
    monkeypatch.setenv("SOURCE_DATE_EPOCH", "today")
    with pytest.raises(CommandError, match="SOURCE_DATE_EPOCH=today: must be a number"):
        build(0)
