"""Where the paths of a node in a sandbox lead."""

from collections.abc import Callable
from pathlib import Path

import pytest

from kajitori.kubelet import node_files
from kajitori.kubelet.config import NodeFilesConfig
from kajitori.kubelet.node_files import NodeFiles
from kajitori.kubelet.runtime.interface import Mount
from tests.support.doubles import write_files

Files = Callable[..., NodeFiles]


@pytest.fixture
def private(tmp_path: Path) -> Path:
    """It stands for /etc or /var/lib."""
    (found := tmp_path / "private").mkdir()
    (found / "group").write_text("root")
    (found / "dangling").symlink_to("nowhere")
    return found


@pytest.fixture
def files(tmp_path: Path, private: Path) -> Files:
    def of(node: str = "a", **settings: object) -> NodeFiles:
        directories = {"directory": tmp_path / f"volumes/node-files-{node}", "run_dir": tmp_path / f"run-{node}"}
        return NodeFiles(
            node, NodeFilesConfig(**directories, private=(str(private), "/run"), **settings), lambda _: None
        )

    return of


@pytest.mark.parametrize("path", ["/kajitori-test/pg", "/var/kajitori-test", "/var/run/kajitori-test"])
def test_a_new_path_belongs_to_one_node(files: Files, tmp_path: Path, path: str) -> None:
    first, second = files("a").prepare(path, creates=True), files("b").prepare(path, creates=True)
    assert first != second
    assert first.is_relative_to(tmp_path) and second.is_relative_to(tmp_path)


def test_paths_of_the_host_keep_their_meaning(files: Files, tmp_path: Path, private: Path) -> None:
    for path in (Path("/usr"), Path("/dev/null"), private / "group", tmp_path / "new/output"):
        assert files().prepare(path, creates=True) == path


def test_data_stays_when_the_host_gets_the_same_path(files: Files, tmp_path: Path, private: Path) -> None:
    (own := files().prepare(private / "agent", creates=True)).mkdir(parents=True)
    (private / "agent").mkdir()
    assert files().locate(private / "agent/state") == own / "state"
    assert files("b").locate(private / "agent") == private / "agent"


def test_a_disk_that_was_absent_once_is_not_hidden(files: Files, private: Path, monkeypatch) -> None:
    path = private / "disk/db"
    (own := files().prepare(path, creates=True)).mkdir(parents=True)
    path.mkdir(parents=True)
    monkeypatch.setattr(node_files.os.path, "ismount", lambda each: each == path.parent)
    assert files().prepare(path, creates=True) == path
    (own / "rows").touch()
    with pytest.raises(OSError, match=f"has its own files for this path, in {own}"):
        files().prepare(path / "below", creates=True)
    assert files(shows_host=False).prepare(path, creates=True) == own
    own.rename(own.with_name("aside"))
    assert files().prepare(path, creates=True) == path


def test_a_required_path_that_only_the_host_has_names_the_mount(files: Files, private: Path) -> None:
    path = private / "group"
    with pytest.raises(OSError, match=f"--mount {path}:{path}"):
        files(shows_host=False).prepare(path, creates=False)
    assert files(shows_host=False, mounts={path: path}).prepare(path, creates=False) == path


def test_what_a_node_borrows_from_the_host_is_read_only(files: Files, tmp_path: Path, monkeypatch) -> None:
    (modules := tmp_path / "modules").mkdir()
    monkeypatch.setattr(node_files, "_LENT", frozenset({modules, absent := tmp_path / "absent"}))
    assert files(shows_host=False).locate(modules / "6.1") == modules / "6.1"
    assert files(shows_host=False).is_read_only(modules)
    assert not files().is_read_only(modules)
    assert files(shows_host=False).prepare(absent, creates=True).is_relative_to(tmp_path / "volumes")


def test_a_private_directory_has_the_hosts_entries_without_links(files: Files, private: Path) -> None:
    base, *entries = files().expand(private, Mount("/host", "", read_only=True))
    assert entries == [Mount("/host/group", str(private / "group"), read_only=True)]
    assert Path(base.host_path, "group").is_file()
    assert files().descend(private, "group") == (private / "group", "")
    assert files().descend(private, "own/file") == (private, "own/file")


def test_a_bidirectional_mount_gets_no_mounts_below_it(files: Files, private: Path) -> None:
    assert len(list(files().expand(private, Mount("/host", "", propagation="Bidirectional")))) == 1


@pytest.mark.parametrize("path", ["/usr", "/tmp", "/etc/passwd", "/dev/../home", "//root"])
def test_without_host_files_only_the_kernels_are_shown(files: Files, tmp_path: Path, path: str) -> None:
    assert files(shows_host=False).locate(path).is_relative_to(tmp_path / "volumes")
    assert files(shows_host=False).locate("/dev/null") == Path("/dev/null")


def test_a_read_only_mount_stays_so_below_a_writable_volume(files: Files, private: Path) -> None:
    target = Path("/kajitori-test/source")
    node = files(mounts={target: private}, read_only=frozenset({target}))
    base, inner = node.expand(target.parent, Mount("/v", ""))
    assert not base.read_only
    assert inner == Mount("/v/source", str(private), read_only=True)
    assert next(node.expand(target / "group", Mount("/v", ""))).read_only


@pytest.mark.parametrize("path", ["/src/new", "/src/new/deeper", "/src/dangling", "/out/link/new"])
def test_nothing_is_created_below_a_read_only_mount(files: Files, tmp_path: Path, private: Path, path: str) -> None:
    (out := tmp_path / "out").mkdir()
    (out / "link").symlink_to(private)
    node = files(mounts={Path("/src"): private, Path("/out"): out, Path("/src/in"): out}, read_only={Path("/src")})
    with pytest.raises(OSError, match="cannot be created in a read-only mount"):
        node.prepare(path, creates=True)
    for shown in (path, "/src"):
        with pytest.raises(OSError, match="in a read-only mount"):
            list(node.expand(Path(shown), Mount("/v", "")))
    assert sorted(each.name for each in private.iterdir()) == ["dangling", "group"]
    assert [node.prepare(each, creates=True) for each in ("/src/group", "/src/in/a")] == [private / "group", out / "a"]


def test_a_disk_below_a_read_only_mount_is_read_only(files: Files, private: Path, monkeypatch) -> None:
    monkeypatch.setattr(node_files, "current_mounts_under", lambda _: [str(private), str(private / "group")])
    _, *below = files(mounts={Path("/src"): private}, read_only={Path("/src")}).expand(Path("/src"), Mount("/v", ""))
    assert below == [Mount("/v/group", str(private / "group"), read_only=True)]


def test_a_node_without_host_files_has_a_copy_of_the_cas(files: Files, private: Path, monkeypatch) -> None:
    monkeypatch.setattr(node_files, "_find_ca_bundle", lambda: private / "group")
    bundle = files(shows_host=False).prepare("/etc/ssl/certs", creates=False) / "ca-certificates.crt"
    assert bundle.read_text() == "root"
    assert not bundle.samefile(private / "group")


def test_only_what_the_user_has_mounted_is_listed_as_mounted(files: Files, tmp_path: Path, private: Path) -> None:
    source = write_files(tmp_path / "source", {"a": "", "b": ""})
    node = files(mounts={private / "extra": source})
    assert node.entries(private / "extra") == {"a": source / "a", "b": source / "b"}
    assert node.mounted_entries(private) == [source]
    assert node.mounted_entries(private / "extra") == [source / "a", source / "b"]
    assert node.mounted_entries(source) == []
    assert [node.mounted(private / name) for name in ("extra/a", "group")] == [source / "a", None]
    assert [node.has_mounts(private / name) for name in ("", "extra/a", "group")] == [True, True, False]


def test_a_node_without_the_hosts_files_has_the_usual_ones_and_keeps_its_identity(files: Files) -> None:
    etc = files(shows_host=False).prepare("/etc", creates=False)
    identity = (etc / "machine-id").read_text()
    assert ((etc / "hostname").read_text(), len(identity)) == ("a\n", 33)
    assert {(etc / name).stat().st_mode & 0o777 for name in ("group", "hosts", "os-release", "passwd")} == {0o644}
    assert (etc.parent / "tmp").stat().st_mode & 0o7777 == 0o1777
    assert files(shows_host=False).prepare("/etc/machine-id", creates=False).read_text() == identity


def test_a_damaged_list_of_paths_does_not_hide_the_nodes_data(files: Files, tmp_path: Path) -> None:
    write_files(tmp_path, {"volumes/node-files-a/paths.json": "["})
    with pytest.raises(OSError, match="is damaged"):
        files().locate("/data")


def test_a_directory_with_too_many_entries_is_not_mounted_in_part(files: Files, private: Path, monkeypatch) -> None:
    monkeypatch.setattr(node_files, "ENTRIES_MAX", 1)
    assert len(list(files().expand(private, Mount("/m", str(private))))) == 2
    (private / "passwd").touch()
    with pytest.raises(OSError, match="more than 1 entries"):
        list(files().expand(private, Mount("/m", str(private))))


@pytest.mark.parametrize(("source", "is_directory"), [(".", True), ("absent", True), ("group", False)])
def test_a_mount_point_has_the_type_of_its_source(private: Path, source: str, is_directory: bool) -> None:
    """The runtime creates a missing source as a directory."""
    node_files._make_mount_point(private / "point", private / source)
    assert ((private / "point").is_dir(), (private / "point").is_file()) == (is_directory, not is_directory)
