"""Commands on a node's images, with a `ctr` that prints prepared tables."""

import asyncio
import os
import shlex
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from kajitori.images import distribution, image_users, load, pruning
from kajitori.images.distribution import take_over_images
from kajitori.images.image_users import listed
from kajitori.images.load import load_images
from kajitori.images.node_images import NodeImages, StoredImage
from kajitori.images.pruning import prune_images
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
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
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
    assert prune_images(tmp_path, dry_run=True, yes=True).names == ["a.test/late:1", "a.test/old:1", "sha256:untagged"]

    def confirm(warning, question, *, yes):
        assert "\n  a.test/late:1\n" in warning and question and yes is False
        api["pods"] = [{"image": "a.test/late:1"}]
        ctr.images(images | {"a.test/new:1": 7})

    monkeypatch.setattr(pruning, "confirm", confirm)
    assert prune_images(tmp_path, dry_run=False, yes=False).names == ["a.test/old:1", "sha256:untagged"]
    assert ctr.calls("images remove") == ["--sync a.test/old:1 sha256:old sha256:untagged"]


def test_a_worker_does_not_prune(tmp_path):
    write_record(Layout(tmp_path), ClusterRecord(control_plane=False))
    with pytest.raises(CommandError, match="a worker"):
        prune_images(tmp_path, dry_run=False, yes=True)


def test_a_load_needs_a_known_and_running_node(ctr, tmp_path, monkeypatch):
    with pytest.raises(CommandError, match='"x": choose from node-1'):
        load_images(tmp_path, [], ["x"])
    ctr.node.socket.unlink()
    with pytest.raises(CommandError, match="not running"):
        load_images(tmp_path, [])
    stub(monkeypatch, load, "local_nodes", [])
    with pytest.raises(CommandError, match="has no nodes"):
        load_images(tmp_path, [])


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


def test_the_directories_of_layers_come_from_a_snapshot_that_is_removed_again(ctr):
    ctr.on("snapshots prepare", """echo '[{"Options": ["ro", "lowerdir=/top:/low"]}]'""")
    ctr.on("snapshots rm", "exit 1")
    with ctr.node.layer_directories("chain") as directories:
        assert directories == [Path("/top"), Path("/low")]
    assert ctr.calls("snapshots rm") == ["kajitori-check-chain"] * 2


def test_a_snapshot_loses_its_references_and_must_be_gone_afterwards(ctr):
    label = "containerd.io/gc.ref.snapshot.overlayfs"
    ctr.table("snapshots list", "sha256:1 Committed")
    ctr.table("content list", f"own {label}=sha256:1", f"other {label}=sha256:0")
    with pytest.raises(CommandError, match="still uses the snapshot sha256:1"):
        ctr.node.remove_snapshots("sha256:1")
    ctr.on("leases create", '[ "$7" = --expires=1m ] && echo lease')
    ctr.on("leases delete", '[ "$7 $8" = "--sync lease" ] && rm "snapshots list"')
    ctr.node.remove_snapshots("sha256:1")
    assert set(ctr.calls("content label")) == {f"own {label}="}
