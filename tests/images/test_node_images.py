"""Commands on a node's images, with a `ctr` that prints prepared tables."""

import asyncio
import errno
import hashlib
import os
import re
import shlex
import tarfile
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from kajitori.images import distribution, image_users, load, pruning, repair
from kajitori.images.distribution import take_over_images
from kajitori.images.image_users import listed
from kajitori.images.load import load_images
from kajitori.images.node_images import NodeImages, StoredImage
from kajitori.images.oci import Layer, write_archive
from kajitori.images.pruning import prune_images
from kajitori.images.repair import discard_damaged_layers
from kajitori.kit.errors import CommandError
from kajitori.kubelet.runtime.pause_image import PAUSE_ALIAS
from tests.support.doubles import SkippingClock, stub, write_files
from tests.support.programs import fake_programs

WEB = "docker.io/library/web:1"


class Ctr:
    """`on` sets the shell script for the calls that begin with two words."""

    def __init__(self, root, calls):
        self.root, self._calls = root, calls
        self.node = NodeImages("node-1", root / "socket", root)

    def on(self, words, script):
        (self.root / words).write_text(script)

    def table(self, words, *rows):
        self.on(words, "echo " + shlex.quote("\n".join(("A HEAD WITH MANY MORE WORDS", *rows))))

    def images(self, digests, words="images list"):
        self.table(words, *(f"{name} type sha256:{digest} 1.0 MiB linux" for name, digest in digests.items()))

    def calls(self, words):
        return [line.partition(f" {words} ")[2] for line in self._calls() if f" {words} " in line]


@pytest.fixture
def ctr(tmp_path, monkeypatch):
    monkeypatch.setattr("kajitori.kubelet.runtime.ctr.major_version", lambda *_: 1)
    monkeypatch.setattr(load, "syncing_file_system", lambda path: nullcontext(path.stat()))
    body = f'PATH=/bin; cd {tmp_path}; if [ -e "$5 $6" ]; then . "./$5 $6"; fi'
    with fake_programs(write_files(tmp_path, {"socket": ""}), {"ctr": body}) as calls:
        fake = Ctr(tmp_path, calls)
        for module in (load, pruning):
            monkeypatch.setattr(module, "local_nodes", lambda layout: layout.root and [fake.node])
        write_record(Layout(tmp_path), ClusterRecord())
        yield fake


@pytest.fixture
def api(monkeypatch):
    """The cluster's objects by plural."""
    objects = {}
    client = Mock(list=AsyncMock(side_effect=lambda kind: SimpleNamespace(items=objects.get(kind.plural, []))))
    for module in (image_users, pruning):
        monkeypatch.setattr(module, "ask", lambda layout, query: layout.root and asyncio.run(query(client)))
    return objects


def test_tables_are_read_without_their_heads(ctr):
    ctr.table("images list", "a type sha256:1 1.0 MiB", "", "b type sha256:2 - linux -")
    ctr.table("snapshots list", "low Committed", "", "high low Active")
    ctr.on("content list", '[ "$7" = --quiet ] && echo sha256:1')
    assert ctr.node.images() == [StoredImage("a", "sha256:1", "1.0 MiB"), StoredImage("b", "sha256:2", "-")]
    assert (ctr.node.snapshots(), ctr.node.blobs()) == ({"low": "", "high": "low"}, {"sha256:1"})


def test_an_export_goes_into_its_file_and_a_failure_has_ctrs_reason(ctr, tmp_path):
    ctr.on("images export", "echo $7 $8")
    with (tmp_path / "out").open("wb") as file:
        ctr.node.export(file, "a")
    assert (tmp_path / "out").read_text() == "- a\n"
    ctr.on("images tag", "echo ctr: no $7 $8 $9 >&2; exit 1")
    with pytest.raises(CommandError, match=r"cannot tag images on node-1 \(no --force a b\)"):
        ctr.node.tag("a", "b")


def test_prune_removes_only_what_was_shown_and_is_still_unused(ctr, api, tmp_path, monkeypatch):
    images = {
        "a.test/old:1": 1,
        "sha256:old": 1,
        "sha256:untagged": 2,
        WEB: 3,
        PAUSE_ALIAS: 4,
        "a.test/pulled:1": 5,
        "a.test/late:1": 6,
    }
    ctr.images(images)
    ctr.table("content list", "sha256:5\t1B\tnow\tcontainerd.io/distribution.source.a.test=pulled")
    api["cronjobs"] = [{"spec": {"containers": [{"image": "web:1"}]}}]
    assert prune_images(tmp_path, dry_run=True, yes=True) == ["a.test/late:1", "a.test/old:1", "sha256:untagged"]

    def confirm(warning, question, *, yes):
        assert "\n  a.test/late:1\n" in warning and question and yes is False
        api["pods"] = [{"image": "a.test/late:1"}]
        ctr.images(images | {"a.test/new:1": 7})

    monkeypatch.setattr(pruning, "confirm", confirm)
    assert prune_images(tmp_path, dry_run=False, yes=False) == ["a.test/old:1", "sha256:untagged"]
    assert ctr.calls("images remove") == ["--sync a.test/old:1 sha256:old sha256:untagged"]


def test_a_worker_does_not_prune(tmp_path):
    write_record(Layout(tmp_path), ClusterRecord(control_plane=False))
    with pytest.raises(CommandError, match="a worker"):
        prune_images(tmp_path, dry_run=False, yes=True)


@pytest.fixture
def unpacked(ctr, tmp_path):
    """web.tar has two layers, of which the node has unpacked the upper one into `files`. Returns its chain ID."""
    write_files(tmp_path, {"files/app": "intact", "low": "low"})
    with tarfile.open(tmp_path / "high", "w") as layer:
        layer.add(tmp_path / "files/app", "app")
    layers = [Layer.of(tmp_path / name) for name in ("low", "high")]
    write_archive(tmp_path / "web.tar", WEB, layers, {})
    chain = "sha256:" + hashlib.sha256(" ".join(f"sha256:{each.digest}" for each in layers).encode()).hexdigest()
    ctr.images({WEB: 1})
    ctr.on("images import", f"echo 'unpacking {WEB} (sha256:1)...done'")
    ctr.table("snapshots list", f"{chain} Committed", f"container {chain} Active", "other Committed")
    ctr.on("snapshots prepare", f"""echo '[{{"Options": ["ro", "lowerdir={tmp_path}/files:/a:/b"]}}]'""")
    ctr.on("snapshots rm", "exit 1")
    return chain


def test_an_intact_image_is_checked_and_imported_once(ctr, unpacked, tmp_path):
    load_images(tmp_path, [tmp_path / "web.tar"])
    assert ctr.calls("snapshots prepare") == [f"--mounts kajitori-check-{unpacked} {unpacked}"]
    assert ctr.calls("snapshots rm") == [f"kajitori-check-{unpacked}"] * 2
    assert len(ctr.calls("images import")) == 1


def test_a_damaged_layer_is_discarded_and_unpacked_again(ctr, unpacked, tmp_path, capsys):
    (tmp_path / "files/app").unlink()
    label = "containerd.io/gc.ref.snapshot.overlayfs"
    ctr.table("content list", f"own {label}={unpacked}", f"other {label}=sha256:0")
    ctr.on("leases create", '[ "$7" = --expires=1m ] && echo lease')
    ctr.on("leases delete", '[ "$7 $8" = "--sync lease" ] && rm "snapshots list"')
    load_images(tmp_path, [tmp_path / "web.tar"])
    assert (ctr.calls("snapshots rm")[2:], ctr.calls("content label")) == (["container", unpacked], [f"own {label}="])
    assert len(ctr.calls("images import")) == 2 and "'/app' is damaged" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("tasks", "reason"), [("container", "running containers use"), ("other", "still uses the snapshot container")]
)
def test_a_damaged_layer_in_use_is_an_error(ctr, unpacked, tmp_path, monkeypatch, tasks, reason):
    (tmp_path / "files/app").write_text("")
    monkeypatch.setattr(repair, "time", SimpleNamespace(sleep=float))
    ctr.on("tasks list", f'[ "$7" = --quiet ] && echo {tasks}')
    with pytest.raises(CommandError, match=reason):
        load_images(tmp_path, [tmp_path / "web.tar"])
    assert ("container" in ctr.calls("snapshots rm")) == (tasks == "other")


def test_an_unreadable_archive_discards_nothing(ctr, tmp_path, capsys):
    assert not discard_damaged_layers(ctr.node, tmp_path / "socket")
    assert "not checked" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("printed", "fix"), [("no space left on device", "free some space"), ("bad header", "is it an OCI")]
)
def test_a_failed_import_has_the_fitting_fix(ctr, unpacked, tmp_path, printed, fix):
    ctr.on("images import", f"printf 'a\\nb\\nctr: {printed}' >&2; exit 1")
    with pytest.raises(CommandError, match=f"web.tar could not be loaded into node-1: {printed}; {fix}"):
        load_images(tmp_path, [tmp_path / "web.tar"])


def test_a_load_needs_a_known_and_running_node(ctr, tmp_path, monkeypatch):
    with pytest.raises(CommandError, match='"x": choose from node-1'):
        load_images(tmp_path, [], ["x"])
    ctr.node.socket.unlink()
    with pytest.raises(CommandError, match="not running"):
        load_images(tmp_path, [])
    stub(monkeypatch, load, "local_nodes", [])
    with pytest.raises(CommandError, match="has no nodes"):
        load_images(tmp_path, [])


def test_a_replaced_tag_names_the_pods_and_machines_with_the_old_image(ctr, unpacked, api, tmp_path, capsys):
    def pod(name):
        status = {"containerStatuses": [{"name": "c", "state": {"running": {}}, "imageID": f"sha256:{name}"}]}
        return {
            "metadata": {"namespace": "a", "name": name},
            "spec": {"containers": [{"name": "c", "image": "web:1"}]},
            "status": status,
        }

    ctr.images({WEB: 2, "sha256:new": 2, "sha256:old": 1, "added:1": 3}, "after")
    ctr.on("images import", "mv after 'images list'")
    api["pods"] = [pod("old"), pod("new")]
    api["nodes"] = [
        {"metadata": {"name": f"node-{n}"}, "status": {"images": [{"names": [WEB] * (n < 3)}]}} for n in (1, 2, 3)
    ]
    load_images(tmp_path, [tmp_path / "web.tar"])
    assert re.findall(r"(?:replaced|old image:) ([^;\n]+)", capsys.readouterr().err) == [WEB, "a/old", "node-2"]


def test_at_most_ten_users_are_named():
    assert listed(list("abcdefghij")).endswith("i, j") and listed(list("kabcdefghij")).endswith("i, j and 1 more")


async def test_a_new_node_gets_all_missing_images_that_can_be_copied(ctr, tmp_path, monkeypatch, caplog):
    ctr.images({name: name for name in ("a", "broken", "c", "present", "d")}, "first")
    ctr.on("images ls", "case $2$7 in /new-q) echo present;; /first) [ -e up ] && . ./first || ! touch up;; esac")
    ctr.on("images export", 'shift 6; case $* in *broken*) echo no blob >&2; exit 1;; esac; echo "$*"')
    ctr.on("images import", "[ $2$8 = /new- ] && cat >> imported")
    flush = stub(monkeypatch, distribution, "sync_file_system", effect=os.fstat)
    await take_over_images(Path("/first"), Path("/new"), tmp_path, SkippingClock())
    assert (tmp_path / "imported").read_text() == "- a\n- c d\n" and flush.called
    assert "broken could not be copied from the first node: no blob;" in caplog.text


def test_an_image_of_a_local_engine_keeps_the_name_that_pods_use(ctr, tmp_path, monkeypatch):
    """Podman saves web:1 as localhost/web:1, but a pod's `web:1` means Docker Hub."""
    monkeypatch.setattr(load, "names_image", lambda archive: archive == Path("web:1"))
    stub(monkeypatch, load, "save_image", effect=lambda name, path: path.write_text(name))
    tag = stub(monkeypatch, NodeImages, "tag")
    ctr.on("images import", 'echo "unpacking localhost/$(cat) (sha256:1)...done"')
    load_images(tmp_path, [Path("web:1")])
    tag.assert_called_once_with(ctr.node, "localhost/web:1", WEB)


def test_the_whole_archive_is_imported_if_a_layer_that_was_left_out_has_gone(ctr, tmp_path, monkeypatch, capsys):
    stub(monkeypatch, load, "write_missing", 1)
    (tmp_path / "web.tar").write_text(WEB)
    ctr.on("images import", 'name=$(cat); [ -n "$name" ] && echo "unpacking $name (sha256:1)...done"')
    load_images(tmp_path, [tmp_path / "web.tar"])
    assert capsys.readouterr().err == f"node-1: loaded {WEB}\n"


def test_a_load_that_cannot_be_flushed_fails(ctr, unpacked, tmp_path, monkeypatch):
    stub(monkeypatch, load, "syncing_file_system", effect=OSError(errno.EIO, "Input/output error"))
    with pytest.raises(CommandError, match=f"{tmp_path}.*Input/output error"):
        load_images(tmp_path, [tmp_path / "web.tar"])


def test_a_replaced_tag_is_reported_also_without_the_api_server(ctr, tmp_path, monkeypatch, capsys):
    stub(monkeypatch, load, "pods_and_nodes", effect=CommandError("no response"))
    ctr.images({WEB: 1})
    ctr.images({WEB: 2}, "later")
    ctr.on("images import", "cp later 'images list'")
    (tmp_path / "web.tar").write_text(WEB)
    load_images(tmp_path, [tmp_path / "web.tar"])
    assert f"replaced {WEB}; running pods keep the old image" in capsys.readouterr().err
