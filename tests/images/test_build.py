"""Image definitions and the archives made from them."""

import hashlib
import io
import json
import os
import tarfile
from pathlib import Path
from typing import Any

import pytest

from kajitori.images import build
from kajitori.images.mirrors import sources_from
from kajitori.images.oci import canonical_name
from kajitori.images.spec import read_definition
from kajitori.kit.errors import CommandError
from tests.support.built_images import build_archive
from tests.support.programs import fake_programs


@pytest.mark.parametrize(
    ("given", "full"),
    [
        ("notes:1", "docker.io/library/notes:1"),
        ("notes", "docker.io/library/notes:latest"),
        ("team/notes:2", "docker.io/team/notes:2"),
        ("example.org/notes:2", "example.org/notes:2"),
        ("localhost:5000/notes", "localhost:5000/notes:latest"),
    ],
)
def test_image_names_are_normalized_as_in_containerd(given: str, full: str) -> None:
    assert canonical_name(given) == full


def _write(folder: Path, text: str) -> Path:
    (folder / "app").mkdir(exist_ok=True)
    (folder / "app" / "main.js").write_text("console.log(1)\n")
    path = folder / "image.toml"
    path.write_text(text)
    return path


DEFINITION = """
name = "web:1"
[files]
"app/" = "/srv/app"
[config]
user = "1000:1000"
entrypoint = ["node", "/srv/app/main.js"]
ports = [8080]
env = { A = "1" }
"""


def _blob(archive: tarfile.TarFile, digest: str) -> bytes:
    file = archive.extractfile(f"blobs/sha256/{digest.removeprefix('sha256:')}")
    assert file is not None
    return file.read()


def test_an_archive_holds_the_files_and_the_configuration(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    archive_path = build_archive(_write(tmp_path, DEFINITION))
    with tarfile.open(archive_path) as archive:
        index = json.loads(archive.extractfile("index.json").read())  # type: ignore[union-attr]
        entry = index["manifests"][0]
        assert entry["annotations"]["io.containerd.image.name"] == "docker.io/library/web:1"
        manifest = json.loads(_blob(archive, entry["digest"]))
        config = json.loads(_blob(archive, manifest["config"]["digest"]))
        layer = _blob(archive, manifest["layers"][0]["digest"])
    assert config["config"]["Entrypoint"] == ["node", "/srv/app/main.js"]
    assert config["config"]["ExposedPorts"] == {"8080/tcp": {}}
    assert config["config"]["Env"] == ["A=1"]
    assert config["rootfs"]["diff_ids"] == [manifest["layers"][0]["digest"]]
    with tarfile.open(fileobj=io.BytesIO(layer)) as files:
        member = files.getmember("srv/app/main.js")
    assert (member.uid, member.mtime) == (0, int((tmp_path / "app/main.js").stat().st_mtime))


def test_concurrent_builds_produce_a_complete_image(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    definition, add = _write(tmp_path, DEFINITION), tarfile.TarFile.add

    def add_late(archive: tarfile.TarFile, name: Path, target: str, *rest: Any, **options: Any) -> None:
        """The second build begins and ends while the first one writes."""
        if target.startswith("blobs/"):
            monkeypatch.setattr(tarfile.TarFile, "add", add)
            build_archive(definition)
        add(archive, name, target, *rest, **options)

    monkeypatch.setattr(tarfile.TarFile, "add", add_late)
    with tarfile.open(build_archive(definition)) as archive:
        digests = [name.rpartition("/")[2] for name in archive.getnames() if name.startswith("blobs/")]
        assert [hashlib.sha256(_blob(archive, digest)).hexdigest() for digest in digests] == digests


def test_an_unchanged_definition_is_built_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    definition = _write(tmp_path, DEFINITION)
    first = build_archive(definition)
    made = first.stat().st_mtime_ns
    assert build_archive(definition) == first
    assert first.stat().st_mtime_ns == made
    (tmp_path / "app" / "main.js").write_text("console.log(2)\n")
    assert build_archive(definition) != first


MMDEBSTRAP = """#!/bin/sh
for argument; do
    case $argument in --customize-hook=*) sh -c "${argument#--customize-hook=}" hook /tree || exit 1 ;; esac
    case $argument in *.tar) last=$argument ;; esac
done
tar -cf "$last" --files-from /dev/null
"""


def test_commands_run_verbatim_in_the_package_tree(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, script in (("mmdebstrap", MMDEBSTRAP), ("chroot", '#!/bin/sh\n[ "$1" = /tree ] && shift && exec "$@"\n')):
        (tmp_path / name).write_text(script)
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    written = tmp_path / "written"
    line = f"printf '%s' \"it's $((6 * 7))\" > {written}"
    build_archive(_write(tmp_path, f'name = "a"\npackages = ["nodejs"]\nrun = [{json.dumps(line)}]'))
    assert written.read_text() == "it's 42"


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        ("", "`name` is missing"),
        ('name = "a"\nimage = 1', "unknown key `image`"),
        ('name = "a"\n[files]\n"none" = "/x"', "none does not exist"),
        ('name = "a"\n[files]\n"app/" = "x"', "must begin with /"),
        ('name = "a"\npackages = "nodejs"', "`packages` is 'nodejs', but has to be a list"),
        ('name = "a"\nconfig = 1', "`config` is 1, but has to be a table"),
        ('name = "a"\n[config]\nentrypoint = "node"', "`entrypoint` of .config. is 'node'"),
        ("name = 1", "`name` is 1, but has to be text"),
        ("name = ", "cannot be read"),
        ('name = "Notes:1"', "an image cannot have the `name` 'Notes:1'"),
        ('name = "notes:1:2"', "an image cannot have the `name`"),
        ('name = "my notes"', "an image cannot have the `name`"),
        ('name = "a"\n[files]\n"app/" = ["/x"]', r"`app/` of \[files\] is \['/x'\], but has to be text"),
        ('name = "a"\n[config]\nenv = { A = ["b"] }', r"`A` of \[config.env\] is \['b'\]"),
        ('name = "a"\n[config]\nports = ["http"]', "port 'http'"),
        ("# build\nFROM debian\nRUN true", "is a Dockerfile.*kajitori image build .* -t NAME"),
        ('name = "a"\n[config.env]\nUMASK = 0o022 # mode', "0o022 would become 18"),
        ('name = "a"\n[files]\nmain.js = "/x"', "a key with a dot needs quotes"),
        ('name = "a"\n[files]\npackages = ["nodejs"]', "wrong table"),
        ('name = "a"\nsuite = "--help"', "not a Debian release"),
        ('name = "a"\n[config]\nstop_signal = "STOPP"', "not a signal"),
    ],
)
def test_invalid_definition_is_reported(tmp_path: Path, text: str, complaint: str) -> None:
    with pytest.raises(CommandError, match=complaint.replace("`", ".")):
        read_definition(_write(tmp_path, text))


@pytest.mark.parametrize("name", ["a", "team/web__x:V1.2", "localhost/a", "reg:5000/a/b-c:1", "Reg.example/a"])
def test_a_name_may_have_a_registry_folders_and_a_tag(tmp_path: Path, name: str) -> None:
    assert read_definition(_write(tmp_path, f'name = "{name}"')).name == name


def test_ports_and_variables_accept_common_notations(tmp_path: Path) -> None:
    path = _write(tmp_path, "")
    path.write_bytes(
        'name = "web:1"\r\n[config]\r\nports = [8080, "8443/tcp", "53/udp"]\r\n'
        'env = { DEBUG = true, SIZE = 3, NAME = "x" }\r\n'.encode("utf-8-sig")
    )
    config = read_definition(path).config()
    assert list(config["ExposedPorts"]) == ["8080/tcp", "8443/tcp", "53/udp"]
    assert config["Env"] == ["DEBUG=true", "SIZE=3", "NAME=x"]


def test_numbers_keep_their_text(tmp_path: Path) -> None:
    text = 'name = "a"\n[config]\nuser = 1000\nworkdir = "app"\n[config.env]\nVERSION = 3.10\nMODE = "a = 0o7,"'
    config = read_definition(_write(tmp_path, text)).config()
    assert config == {"User": "1000", "WorkingDir": "/app", "Env": ["VERSION=3.10", "MODE=a = 0o7,"]}


@pytest.mark.parametrize(
    ("text", "warning"),
    [
        ('run = ["true"]', "`run` is ignored"),
        ('[config.env]\nuser = "1000"', "`user` is below [config.env]"),
        ('[config]\nentrypoint = ["node main.js"]', "make each argument an item"),
    ],
)
def test_every_build_warns_about_an_ineffective_line(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], text: str, warning: str
) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    for _ in range(2):
        build_archive(_write(tmp_path, f'name = "a"\n{text}\n[files]\napp = "/app"'))
        assert warning in capsys.readouterr().err


def test_the_hosts_debian_mirror_is_used_for_any_debian_release(tmp_path: Path) -> None:
    (tmp_path / "security.list").write_text("https://security.test/debian\n")
    targets = ["trixie https://vendor.test/", "trixie http://near.test/", "trixie-updates http://near.test/"]
    targets.append(f"trixie-security mirror+file:{tmp_path}/security.list/")
    assert sources_from(targets, "bookworm") == [
        "deb http://near.test/ bookworm main",
        "deb http://near.test/ bookworm-updates main",
        "deb https://security.test/debian bookworm-security main",
    ]
    assert sources_from(targets, "sid") == ["deb http://near.test/ sid main"]
    assert sources_from(targets, "noble") == []
    assert sources_from(["noble-updates http://ubuntu.test/", "noble-security http://ubuntu.test/"], "bookworm") == []


def test_a_missing_keyring_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "mmdebstrap").write_text("#!/bin/sh\necho 'W: GPG error: NO_PUBKEY 6ED0E7B82643E131' >&2; exit 25\n")
    (tmp_path / "mmdebstrap").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    with pytest.raises(CommandError, match="apt-get install debian-archive-keyring"):
        build_archive(_write(tmp_path, 'name = "a"\npackages = ["nodejs"]'))


def test_packages_keep_their_directories_in_run_and_those_for_manual_pages(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "mmdebstrap").write_text('#!/bin/sh\nprintf "E: %s" "$*" >&2; exit 25\n')
    (tmp_path / "mmdebstrap").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    with pytest.raises(CommandError, match=r"--skip=cleanup/run .*exclude=/usr/share/man.*include=/usr/share/man/man"):
        build_archive(_write(tmp_path, 'name = "a"\npackages = ["jre"]'))


def test_a_package_that_fails_is_named_with_its_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    printed = "Setting up jre ...\nno such directory\ndpkg: error processing package jre (--configure):\n status 1"
    (tmp_path / "mmdebstrap").write_text(f"#!/bin/sh\necho '{printed}\nmore\nE: apt-get failed' >&2; exit 25\n")
    (tmp_path / "mmdebstrap").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    with pytest.raises(CommandError) as failure:
        build_archive(_write(tmp_path, 'name = "a"\npackages = ["jre"]'))
    assert str(failure.value).split("\n  ") == ["mmdebstrap could not install jre:", *printed.splitlines()]


def test_definition_in_another_encoding_is_rejected_with_the_fix(tmp_path: Path) -> None:
    path = _write(tmp_path, "")
    path.write_bytes(f"# 画像\n{DEFINITION}".encode("shift_jis"))
    with pytest.raises(CommandError, match=r"line 1.*as UTF-8"):
        read_definition(path)


def test_package_layer_name_is_independent_of_the_order(tmp_path: Path) -> None:
    one = read_definition(_write(tmp_path, 'name = "a"\npackages = ["x", "y"]'))
    two = read_definition(_write(tmp_path, 'name = "b"\npackages = ["y", "x"]'))
    assert one.packages_digest == two.packages_digest
    assert one.compute_digest([]) != two.compute_digest([])


FAKE_MMDEBSTRAP = """#!/bin/sh
for argument; do
  case "$argument" in
    --customize-hook=*) sh -ec "${argument#*=}" hook / || { echo 'E: setup failed' >&2; exit 25; } ;;
  esac
done
echo 'E: no such package' >&2; exit 100
"""


@pytest.mark.parametrize(
    ("run", "reported"),
    [
        (
            ["true", "echo making; no-such-command"],
            "`echo making; no-such-command` of `run` failed: making; .*not found",
        ),
        (["exit 3"], "`exit 3` of `run` failed: it printed nothing"),
        ([], "could not install nodejs: E: no such package"),
    ],
)
def test_failed_build_shows_its_output(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, run: list[str], reported: str
) -> None:
    """`chroot` is replaced, because it needs root."""
    for name, text in (("mmdebstrap", FAKE_MMDEBSTRAP), ("chroot", '#!/bin/sh\nshift; exec "$@"\n')):
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    with pytest.raises(CommandError, match=reported):
        build_archive(_write(tmp_path, f'name = "web:1"\npackages = ["nodejs"]\nrun = {json.dumps(run)}\n'))


@pytest.mark.parametrize(
    ("text", "programs", "message"),
    [
        ("", {}, "image a.* is empty"),
        ('packages = ["jre"]', {}, "mmdebstrap, which builds images, is missing"),
        (
            'packages = ["jre"]',
            {"mmdebstrap": "echo 'I: a\nsome have unmet dependencies\n jre: Depends\nE: b' >&2; exit 1"},
            "jre:\n  some have unmet dependencies\n   jre: Depends$",
        ),
        ('[config.env]\n"A=B" = "c"', {}, "'A=B' of .* is not the name of a variable"),
        ("[config.env]\nA = [1]", {}, "has to be [^;]*$"),
        ('[config.env]\npackages = ["a"]', {}, "move it above the first"),
        ("[config.env]\nports = [1]", {}, "move it directly below"),
    ],
)
def test_an_image_that_cannot_be_built_is_reported_with_the_reason(tmp_path, monkeypatch, text, programs, message):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    with fake_programs(tmp_path, programs), pytest.raises(CommandError, match=message):
        build_archive(_write(tmp_path, f'name = "a"\n{text}'))


def test_packages_come_once_from_debians_mirror_if_the_hosts_lacks_the_suite(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(build, "host_sources", lambda suite: ["own"])
    body = """for last; do :; done; [ $last = own ] && { echo 'E: it does not have a Release file' >&2; exit 1; }
    PATH=/bin; tar -cf $last --files-from /dev/null"""
    with fake_programs(tmp_path, {"mmdebstrap": body}) as calls:
        for user in "12":
            build_archive(_write(tmp_path, f'name = "a"\npackages = ["jre"]\n[config]\nuser = "{user}"'))
        assert [call.endswith(" own") for call in calls() if " bookworm " in call] == [True, False]


def test_a_link_with_a_new_target_makes_a_new_image(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    path, link = _write(tmp_path, DEFINITION), tmp_path / "app/link"
    link.symlink_to("a")
    first = build_archive(path)
    link.unlink()
    link.symlink_to("b")
    assert build_archive(path) != first


def test_a_file_with_a_new_mode_makes_a_new_image(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    first = build_archive(path := _write(tmp_path, DEFINITION))
    (tmp_path / "app/main.js").chmod(0o755)
    assert build_archive(path) != first
