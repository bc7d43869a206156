"""Finding mounts, and deleting directories without reaching through one."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from kajitori.kit.mounts import current_mounts_under, is_mount, mount_points, mounts_under, remove_tree

PRIVATE = ("unshare", "--mount", "--propagation", "private")


def can_mount():
    return bool(shutil.which("unshare")) and not subprocess.run([*PRIVATE, "true"], capture_output=True).returncode


def lines(*points):
    return b"".join(b"1 0 0:1 / %s rw - tmpfs tmpfs rw\n" % point for point in points)


def test_mount_points_below_a_directory_come_deepest_first():
    assert mounts_under(Path("/a"), lines(b"/a", b"/a/b", b"/ab", b"/a/b/c\\040d")) == ["/a/b/c d", "/a/b", "/a"]


def test_names_of_mount_points_are_read_as_the_kernel_writes_them():
    written = lines(b"/a/back\\134slash", b"/a/tab\\011", b"/a/line\\012\r", b"/a/caf\xe9")
    names = ["/a/back\\slash", "/a/tab\t", "/a/line\n\r", "/a/caf\udce9"]
    assert [point for point, _ in mount_points(written)] == names
    assert mounts_under(Path("/a/tab\t"), written) == ["/a/tab\t"]


def test_a_tree_is_removed_however_deep(tmp_path):
    top = tmp_path / "top"
    top.mkdir()
    (top / "link").symlink_to("/")
    script = "import os\nfor _ in range(3000):\n os.mkdir('deeper')\n os.chdir('deeper')\nopen('file', 'w')"
    subprocess.run([sys.executable, "-c", script], cwd=top, check=True)
    remove_tree(top)
    assert list(tmp_path.iterdir()) == []
    remove_tree(top)


IN_PRIVATE = """
import sys
from pathlib import Path
from kajitori.kit.mounts import *
top, precious = Path(sys.argv[1]), Path(sys.argv[2])
inside = top / "back\\\\slash"
inside.mkdir(parents=True)
mount(str(precious), inside, flags=MS_BIND)
assert is_mount(inside) and not is_mount(top)
try:
    remove_tree(top)
except OSError as error:
    print(error.strerror)
unmount_under(top)
remove_tree(top)
assert not top.exists()
"""


@pytest.mark.skipif(not can_mount(), reason="needs a mount namespace of its own")
def test_nothing_is_deleted_above_a_remaining_mount(tmp_path):
    precious = tmp_path / "precious"
    precious.mkdir()
    (precious / "data").touch()
    command = [*PRIVATE, sys.executable, "-c", IN_PRIVATE, str(tmp_path / "volumes"), str(precious)]
    done = subprocess.run(command, check=True, capture_output=True, text=True)
    assert "still mounted" in done.stdout
    assert (precious / "data").exists()


def test_plain_path_is_not_a_mount_point():
    assert is_mount(Path("/proc"))
    assert not is_mount(Path("/proc/self"))
    assert not is_mount(Path("/none"))
    assert "/proc" in current_mounts_under(Path("/proc"))
