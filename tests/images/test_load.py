"""`image load`: what is sent to each node, when an image gets its names, and what is repaired."""

import bz2
import errno
import gzip
import io
import json
import lzma
import os
import re
import tarfile
import time
from compression import zstd
from contextlib import ExitStack, nullcontext
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from kajitori.images import load, repair, transfer
from kajitori.images.archive_input import plain_tar
from kajitori.images.oci import Layer, describe_image, write_archive
from kajitori.images.platforms import Platform
from kajitori.kit.disk_space import MIB, SpaceLimit
from kajitori.kit.errors import CommandError
from kajitori.kubelet.runtime.ctr import ctr_command
from tests.support.doubles import stub
from tests.support.fake_node_images import FakeNodeImages
from tests.support.multi_platform import multi_platform_archive
from tests.support.programs import fake_programs

WEB = "docker.io/library/web:1"


@pytest.fixture
def nodes(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_record(Layout(tmp_path), ClusterRecord(nodes=2))
    found = {name: FakeNodeImages(name, tmp_path / name) for name in ("node-1", "node-2")}
    stub(monkeypatch, load, "local_nodes", list(found.values()))
    stub(monkeypatch, load, "syncing_file_system", nullcontext())
    stub(monkeypatch, load, "sync_file_system")
    stub(monkeypatch, load, "pods_and_nodes", ([], []))
    monkeypatch.setattr(transfer, "ctr_command", lambda socket, words: [socket.parent.name, *words])
    importing = SimpleNamespace(run=lambda command, stdin, **_: found[command[0]].run_import(command, stdin))
    monkeypatch.setattr(transfer, "subprocess", importing)
    return list(found.values())


@pytest.fixture
def node(nodes):
    del load.local_nodes.return_value[1:]
    return nodes[0]


def tar_of(files):
    output = io.BytesIO()
    with tarfile.open(fileobj=output, mode="w") as archive:
        for name, content in files.items():
            (member := tarfile.TarInfo(name)).size = len(content)
            archive.addfile(member, io.BytesIO(content))
    return output.getvalue()


def layer(name):
    Path(name).write_bytes(tar_of({name: b"intact"}))
    return Layer.of(Path(name))


def oci_archive(*layers):
    write_archive(Path("web.tar"), "web:1", list(map(layer, layers or ["app"])), {})
    return Path("web.tar")


def docker_archive(*layers, compress=bytes, tags=("web:1",), path="{}/layer.tar"):
    _, config = describe_image(list(map(layer, layers or ["app"])), {})
    files = {path.format(name): compress(Path(name).read_bytes()) for name in layers or ["app"]}
    manifest = [{"RepoTags": tags, "Config": "c.json", "Layers": list(files)}]
    Path("web.tar").write_bytes(tar_of(files | {"c.json": config, "manifest.json": json.dumps(manifest).encode()}))
    return Path("web.tar")


def compressed_docker_archive(*layers):
    return docker_archive(*layers, compress=lambda content: gzip.compress(content, mtime=0))


def bazel_archive(*layers):
    """Its paths resemble those of an OCI layout."""
    return docker_archive(*layers, compress=lambda each: gzip.compress(each, mtime=0), path="blobs/sha256/{}.tar.gz")


def oci_directory(*layers):
    with tarfile.open(oci_archive(*layers)) as archive:
        for member in archive:
            (path := Path("web", member.name)).parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(archive.extractfile(member).read())
    return Path("web")


def load_it(archive):
    load.load_images(Path.cwd(), [archive])


def tags(node):
    return [name for name in node.names if not name.startswith("sha256:")]


@pytest.mark.parametrize(
    "write", [oci_archive, oci_directory, docker_archive, compressed_docker_archive, bazel_archive]
)
def test_a_node_gets_only_the_layers_that_it_lacks_and_an_unchanged_image_not_at_all(node, write):
    load_it(write("low", "high"))
    load_it(write("low", "high"))
    load_it(write("low", "edited"))
    assert [len(each) for each in node.received] == [4, 3]
    assert (tags(node), len(node.unpacked)) == ([WEB], 3)


def pipe(content):
    reader, writer = os.pipe()
    os.write(writer, content)
    os.close(writer)
    return os.fdopen(reader)


@pytest.mark.parametrize("compress", [bytes, gzip.compress, bz2.compress, lzma.compress, zstd.compress])
@pytest.mark.parametrize("name", ["-", "/dev/fd/{}"])
def test_a_pipe_reaches_every_node(nodes, monkeypatch, capsys, name, compress):
    with pipe(compress(oci_archive().read_bytes())) as source:
        monkeypatch.setattr("sys.stdin", source)
        load_it(Path(name.format(source.fileno())))
    assert capsys.readouterr().err == f"node-1: loaded {WEB}\nnode-2: loaded {WEB}\n"


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"", "is empty"),
        (b"text", "is it an OCI or Docker archive"),
        (tar_of({"file": b""}), "neither index.json nor manifest.json"),
        *((each(b"text")[:-6], "cannot be decompressed") for each in (gzip.compress, bz2.compress, lzma.compress)),
    ],
    ids=range(6),
)
def test_a_file_that_is_no_archive_is_named(node, content, message):
    Path("web.tar").write_bytes(content)
    with pytest.raises(CommandError, match=f"web.tar .*{message}"):
        load_it(Path("web.tar"))


def test_an_image_whose_unpacked_layers_have_no_room_is_rejected_before_the_import(node, monkeypatch):
    Path("layer").write_bytes(gzip.compress(bytes(5 * MIB)))
    write_archive(Path("web.tar"), "web:1", [Layer.of(Path("layer"))], {})
    monkeypatch.setattr(SpaceLimit, "room_bytes", lambda *_: 4 * MIB)
    with pytest.raises(CommandError, match=r"web\.tar needs 6 MiB .* only 4 MiB are free above the eviction threshold"):
        load_it(Path("web.tar"))
    assert not node.received


def test_an_index_may_list_platforms_that_the_archive_lacks(node):
    own = Platform.of_host().architecture
    digest = multi_platform_archive(Path("web.tar"), WEB, tar_of({}), ["s390x", own], [own])
    load_it(Path("web.tar"))
    assert node.names[WEB] == digest


@pytest.mark.parametrize(
    ("name", "message"),
    [("", "names no image"), ("1.0", "is no NAME:TAG"), ("web:1", "web:1 is for linux/s390x, but this")],
)
def test_an_archive_without_a_usable_image_is_rejected(node, name, message):
    multi_platform_archive(Path("web.tar"), name, b"", ["amd64", "s390x"], ["s390x"])
    with pytest.raises(CommandError, match=message):
        load_it(Path("web.tar"))


@pytest.mark.parametrize("write", [oci_archive, docker_archive])
def test_an_image_for_another_platform_is_loaded_with_a_warning(node, monkeypatch, capsys, write):
    """Unlike an index, containerd unpacks it, and an emulator can run it."""
    monkeypatch.setattr("kajitori.images.oci.architecture", lambda: "s390x")
    load_it(write())
    assert capsys.readouterr().err.startswith(f"warning: {WEB} is for linux/s390x, but this machine")
    assert tags(node) == [WEB]


def test_every_name_is_completed_also_for_an_image_that_the_node_has(node):
    load_it(docker_archive())
    load_it(docker_archive(tags=["a.test/web:2", "team/web"]))
    assert (tags(node), len(node.received)) == ([WEB, "a.test/web:2", "docker.io/team/web:latest"], 1)


def test_an_image_of_a_local_engine_keeps_the_name_that_pods_use(node, monkeypatch):
    """Podman saves web:1 as localhost/web:1, but a pod's `web:1` means Docker Hub."""
    saved = docker_archive(tags=["localhost/web:1"]).read_bytes()
    stub(monkeypatch, load, "save_image", effect=lambda _, path: path.write_bytes(saved))
    load_it(Path("web:1"))
    assert tags(node) == ["localhost/web:1", WEB]


@pytest.mark.parametrize(
    ("complaint", "fix"), [("no space left on device", "free some space"), ("no match for platform", "save the image")]
)
def test_a_failed_import_replaces_no_tag_and_has_the_fitting_fix(node, complaint, fix):
    load_it(oci_archive("old"))
    before, node.complaint = dict(node.names), complaint
    with pytest.raises(CommandError, match=f"web.tar could not be loaded into node-1: {complaint}; {fix}"):
        load_it(oci_archive("new"))
    assert node.names == before


def test_an_image_that_the_cri_does_not_accept_gets_no_name(node, monkeypatch):
    monkeypatch.setattr(transfer, "ACCEPTANCE_LIMIT_S", 0)
    monkeypatch.setattr(node, "_unpack", lambda *_: "")
    with pytest.raises(CommandError, match="node-1 to accept the image"):
        load_it(oci_archive())
    assert node.names == {}


def test_all_layers_are_sent_if_one_that_was_left_out_has_gone(node, monkeypatch):
    monkeypatch.setattr(node, "blobs", lambda: {f"sha256:{layer('app').digest}"})
    load_it(oci_archive())
    assert (tags(node), len(node.received[-1])) == ([WEB], 3)


def test_a_load_that_cannot_be_flushed_fails(node):
    load.syncing_file_system.side_effect = OSError(errno.EIO, "Input/output error")
    with pytest.raises(CommandError, match=r"node-1.*Input/output error"):
        load_it(oci_archive())


@pytest.fixture
def compared(monkeypatch):
    return stub(monkeypatch, repair, "find_damaged_file", effect=repair.find_damaged_file)


def load_before_any_change(archive, monkeypatch):
    """A file's times are coarse, so a change right after the load could have an earlier time."""
    with monkeypatch.context() as patch:
        patch.setattr(repair, "time", SimpleNamespace(time=lambda: time.time() - 1))
        load_it(archive)


def test_a_layer_is_compared_only_if_it_is_not_known_to_be_intact(node, compared, monkeypatch):
    monkeypatch.setattr(repair, "time", SimpleNamespace(time=lambda: time.time() + 1))
    archive = oci_archive("low", "high")
    for _ in range(2):
        load_it(archive)
    assert compared.call_count == 0
    (node.directory / "intact-layers.json").unlink()
    for _ in range(2):
        load_it(archive)
    assert compared.call_count == 2


def test_a_damaged_layer_is_unpacked_again_with_those_above_it(node, monkeypatch, capsys):
    load_before_any_change(archive := oci_archive("low", "high"), monkeypatch)
    (file,) = node.directory.glob("sha256:*/low")
    file.write_text("broken")
    load_it(archive)
    assert (file.read_text(), len(node.unpacked)) == ("intact", 2)
    assert "'/low' is damaged" in capsys.readouterr().err


def test_a_damaged_layer_in_use_is_an_error(node, monkeypatch):
    load_before_any_change(archive := oci_archive(), monkeypatch)
    monkeypatch.setattr(repair, "time", SimpleNamespace(sleep=float))
    (chain_id,) = node.unpacked
    (node.directory / chain_id / "app").unlink()
    node.unpacked["container"], node.running = chain_id, {"container"}
    with pytest.raises(CommandError, match="running containers use"):
        load_it(archive)
    assert len(node.unpacked) == 2


def test_a_layer_that_cannot_be_read_is_reported_and_kept(node, compared, monkeypatch, capsys):
    load_before_any_change(archive := oci_archive(), monkeypatch)
    compared.side_effect = tarfile.ReadError("unknown compression")
    load_it(archive)
    assert "not checked" in capsys.readouterr().err and len(node.received) == 1


def test_a_replaced_tag_names_the_pods_and_machines_with_the_old_image(node, monkeypatch, capsys):
    def pod(name, image_id):
        status = {"containerStatuses": [{"name": "c", "state": {"running": {}}, "imageID": image_id}]}
        spec = {"containers": [{"name": "c", "image": "web:1"}]}
        return {"metadata": {"namespace": "a", "name": name}, "spec": spec, "status": status}

    def pods_and_nodes(_):
        old_id, new_id = (name for name in node.names if name.startswith("sha256:"))
        nodes = [
            {"metadata": {"name": f"node-{n}"}, "status": {"images": [{"names": [WEB] * (n < 3)}]}} for n in (1, 2, 3)
        ]
        return [pod("old", old_id), pod("new", new_id)], nodes

    monkeypatch.setattr(load, "pods_and_nodes", pods_and_nodes)
    load_it(oci_archive("old"))
    load_it(oci_archive("new"))
    assert re.findall(r"(?:replaced|old image:) ([^;\n]+)", capsys.readouterr().err) == [WEB, "a/old", "node-2"]


def test_a_replaced_tag_is_reported_also_without_the_api_server(node, capsys):
    load.pods_and_nodes.side_effect = CommandError("no response")
    load_it(oci_archive("old"))
    load_it(oci_archive("new"))
    assert f"replaced {WEB}; running pods keep the old image" in capsys.readouterr().err


@pytest.mark.parametrize(("version", "options"), [("1.6.20~ds1", []), ("v2.1.9", ["--local"])])
def test_exports_of_containerd_2_avoid_the_transfer_service(tmp_path, version, options):
    with fake_programs(tmp_path, {"ctr": f"echo ctr github.com/containerd/containerd/v2 {version}"}):
        command = ctr_command(tmp_path / "containerd.sock", ("images", "export", "-", "web:1"))
    assert command[5:] == ["images", "export", *options, "-", "web:1"]


def test_imports_unpack_for_the_snapshotter_of_the_node(tmp_path):
    (tmp_path / "snapshotter").write_text("native")
    assert ctr_command(tmp_path / "containerd.sock", ("images", "import", "-"))[-3:] == ["--snapshotter", "native", "-"]


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("-", "is a terminal"),
        ("absent.tar", "absent.tar"),
        ("a.zst", "a.zst cannot be decompressed"),
    ],
)
def test_input_that_cannot_be_read_is_named(tmp_path, monkeypatch, name, reason):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("sys.stdin", Mock(buffer=Mock(isatty=lambda: True)))
    Path("a.zst").write_bytes(b"\x28\xb5\x2f\xfd")  # RFC 8878, 3.1.1
    with fake_programs(tmp_path, {}), ExitStack() as stack, pytest.raises(CommandError, match=reason):
        plain_tar(Path(name), tmp_path, stack)


def test_a_single_word_is_a_name_in_a_docker_archive(node):
    load_it(docker_archive(tags=["web"]))
    assert tags(node) == ["docker.io/library/web:latest"]
