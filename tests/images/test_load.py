"""`image load` with a fake `ctr`: pipes, containerd 2, and archives that lack platforms."""

import bz2
import gzip
import io
import lzma
import os
import subprocess
import tarfile
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from unittest.mock import Mock

import pytest

from kajitori.cluster.datadir.layout import Layout, NodeLayout
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from kajitori.images import load, node_images
from kajitori.images.archive_input import SKIPPED_BYTES_MIN, plain_tar, write_missing
from kajitori.images.oci import Layer, write_archive
from kajitori.kit.disk_space import MIB, SpaceLimit
from kajitori.kit.errors import CommandError
from kajitori.kubelet.runtime.ctr import ctr_command
from tests.support.multi_platform import multi_platform_archive
from tests.support.programs import fake_programs

CTR = """#!/bin/sh
case "$*" in
--version) echo "ctr github.com/containerd/containerd/v2 $CTR_VERSION" ;;
*--all-platforms*) [ -z "$ONE_PLATFORM" ] || { echo 'ctr: content digest sha256:1: not found' >&2; exit 1; } ;;
*import*--platform=linux/*) ;;
*import*) echo 'ctr: content digest sha256:386: not found' >&2; exit 1 ;;
esac
case "$*" in *"import --local"*) echo "unpacking $(cat) (sha256:2)...done" ;; esac
"""


@pytest.fixture(autouse=True)
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Two nodes with containerd 2. An archive's content is the name of its image."""
    (tmp_path / "ctr").write_text(CTR)
    (tmp_path / "ctr").chmod(0o755)
    (tmp_path / "containerd").mkdir()
    (tmp_path / "containerd.sock").touch()
    write_record(Layout(tmp_path), ClusterRecord(nodes=2))
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    monkeypatch.setenv("CTR_VERSION", "v2.1.9")
    monkeypatch.setattr(node_images, "require_running", lambda layout: None)
    monkeypatch.setattr(Layout, "node", lambda self, name: NodeLayout(tmp_path, tmp_path))


def pipe(content: bytes) -> io.TextIOWrapper:
    reader, writer = os.pipe()
    os.write(writer, content)
    os.close(writer)
    return os.fdopen(reader)


@pytest.mark.parametrize("name", ["-", "/dev/fd/{}"])
def test_a_pipe_reaches_every_node(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], name: str
) -> None:
    with pipe(b"web:1") as source:
        monkeypatch.setattr("sys.stdin", source)
        load.load_images(tmp_path, [Path(name.format(source.fileno()))])
    assert capsys.readouterr().err == "node-1: loaded web:1\nnode-2: loaded web:1\n"


def test_an_image_whose_unpacked_layers_have_no_room_is_rejected_before_the_import(tmp_path, monkeypatch, capsys):
    layer = gzip.compress(bytes(5 * MIB))
    with tarfile.open(archive := tmp_path / "image.tar", "w") as file:
        (member := tarfile.TarInfo("layer")).size = len(layer)
        file.addfile(member, io.BytesIO(layer))
    monkeypatch.setattr(SpaceLimit, "room_bytes", lambda *_: 4 * MIB)
    monkeypatch.setattr(load, "_check", Mock())
    monkeypatch.setattr(load, "_import", imported := Mock())
    with pytest.raises(
        CommandError, match=r"image\.tar needs 6 MiB .* only 4 MiB are free above the eviction threshold"
    ):
        load.load_images(tmp_path, [archive])
    assert not imported.called


def test_an_empty_pipe_is_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pipe(b"") as source:
        monkeypatch.setattr("sys.stdin", source)
        with pytest.raises(CommandError, match="standard input is empty"):
            load.load_images(tmp_path, [Path("-")])


def test_an_index_may_list_platforms_that_the_archive_lacks(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("ONE_PLATFORM", "1")
    (tmp_path / "web.tar").write_text("web:1")
    load.load_images(tmp_path, [tmp_path / "web.tar"])
    assert "node-2: loaded web:1" in capsys.readouterr().err


@pytest.mark.parametrize(("version", "options"), [("1.6.20~ds1", []), ("v2.1.9", ["--local"])])
def test_exports_of_containerd_2_avoid_the_transfer_service(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, version: str, options: list[str]
) -> None:
    monkeypatch.setenv("CTR_VERSION", version)
    command = ctr_command(tmp_path / "containerd.sock", ("images", "export", "-", "web:1"))
    assert command[5:] == ["images", "export", *options, "-", "web:1"]


def test_imports_unpack_for_the_snapshotter_of_the_node(tmp_path: Path) -> None:
    (tmp_path / "snapshotter").write_text("native")
    assert ctr_command(tmp_path / "containerd.sock", ("images", "import", "-"))[-3:] == ["--snapshotter", "native", "-"]


@pytest.mark.parametrize(
    ("name", "message"),
    [("", "names no image"), ("web:1", "web:1 is for linux/s390x, but this")],
)
def test_an_archive_without_a_usable_image_is_rejected(tmp_path, name, message):
    multi_platform_archive(tmp_path / "web.tar", name, b"", ["amd64", "s390x"], ["s390x"])
    with pytest.raises(CommandError, match=message):
        load.load_images(tmp_path, [tmp_path / "web.tar"])


def test_an_image_for_another_platform_is_loaded_with_a_warning(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr("kajitori.images.oci.architecture", lambda: "s390x")
    write_archive(tmp_path / "web.tar", "web:1", [], {})
    load.load_images(tmp_path, [tmp_path / "web.tar"])
    assert capsys.readouterr().err.startswith("warning: docker.io/library/web:1 is for linux/s390x, but this machine")


def zstd(content: bytes) -> bytes:
    return subprocess.run(["zstd"], input=content, capture_output=True, check=True).stdout


@pytest.mark.parametrize("compress", [gzip.compress, bz2.compress, lzma.compress, zstd])
def test_compressed_archives_are_loaded_and_truncated_ones_rejected(tmp_path, monkeypatch, capsys, compress):
    with pipe(compress(b"web:1")) as source:
        monkeypatch.setattr("sys.stdin", source)
        load.load_images(tmp_path, [Path("-")])
    assert capsys.readouterr().err == "node-1: loaded web:1\nnode-2: loaded web:1\n"
    (tmp_path / "cut").write_bytes(compress(b"web:1")[:-6])
    with pytest.raises(CommandError, match="cut cannot be decompressed"):
        load.load_images(tmp_path, [tmp_path / "cut"])


def test_only_layers_that_the_node_lacks_are_sent(tmp_path):
    for name in "ab":
        (tmp_path / name).write_text(name * SKIPPED_BYTES_MIN)
    known, new = Layer.of(tmp_path / "a"), Layer.of(tmp_path / "b")
    write_archive(tmp_path / "web.tar", "web:1", [known, new], {})
    sent = io.BytesIO()
    assert write_missing(tmp_path / "web.tar", {f"sha256:{known.digest}"}, sent) == 1
    with tarfile.open(tmp_path / "web.tar") as whole, tarfile.open(fileobj=io.BytesIO(sent.getvalue())) as partial:
        assert set(whole.getnames()) - set(partial.getnames()) == {f"blobs/sha256/{known.digest}"}
        assert partial.extractfile(f"blobs/sha256/{new.digest}").read() == new.path.read_bytes()


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("-", "is a terminal"),
        ("absent.tar", "absent.tar"),
        ("a.zst", "a.zst is compressed with zstd, which is missing"),
    ],
)
def test_input_that_cannot_be_read_is_named(tmp_path, monkeypatch, name, reason):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("sys.stdin", Mock(buffer=Mock(isatty=lambda: True)))
    Path("a.zst").write_bytes(b"\x28\xb5\x2f\xfd")  # RFC 8878, 3.1.1
    with fake_programs(tmp_path, {}), ExitStack() as stack, pytest.raises(CommandError, match=reason):
        plain_tar(Path(name), tmp_path, stack)


def test_no_layer_is_left_out_of_an_archive_that_is_not_oci(tmp_path):
    output = io.BytesIO()
    assert (write_missing(tar_of(tmp_path, {"manifest.json": b"[]"}), {"sha256:1"}, output), output.getvalue()) == (
        0,
        b"",
    )


def tar_of(tmp_path, files):
    with tarfile.open(tmp_path / "made.tar", "w") as archive:
        for name, content in files.items():
            (tmp_path / name).write_bytes(content)
            archive.add(tmp_path / name, name)
    return tmp_path / "made.tar"


def test_a_docker_archive_for_another_platform_is_loaded_with_a_warning(tmp_path, capsys):
    """Unlike an index, containerd unpacks it, and an emulator can run it."""
    manifest = b'[{"RepoTags": ["web:1"], "Config": "c.json", "Layers": []}]'
    archive = tar_of(tmp_path, {"manifest.json": manifest, "c.json": b'{"os": "linux", "architecture": "mips"}'})
    load._check(archive, archive)
    assert "web:1 is for linux/mips" in capsys.readouterr().err
