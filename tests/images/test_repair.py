"""Unpacked layers are compared with their archive."""

import gzip
import io
import subprocess
from compression import zstd

import pytest

from kajitori.images.repair import find_damaged_file, with_descendants

LAYER = "mkdir usr; echo text > usr/a; ln -s usr bin; touch .wh.gone; tar -czf ../layer . bin/a; rm .wh.gone"


@pytest.mark.parametrize(
    ("damage", "expected"),
    [(":", ""), (": > usr/a", "/usr/a"), ("echo test > usr/a", "/usr/a"), ("rm -r usr", "/usr"), ("rm bin", "/bin")],
)
def test_a_damaged_file_is_found(tmp_path, damage, expected):
    (root := tmp_path / "root").mkdir()
    subprocess.run(["sh", "-ec", f"{LAYER}; {damage}"], cwd=root, check=True)
    with (tmp_path / "layer").open("rb") as layer:
        assert find_damaged_file(layer, root) == expected
    with_zstd = zstd.compress(gzip.decompress((tmp_path / "layer").read_bytes()))
    assert find_damaged_file(io.BytesIO(with_zstd), root) == expected


def test_only_snapshots_above_a_damaged_one_are_removed_and_children_first():
    parents = {"base": "", "b": "base", "a": "b", "container": "a", "other": "base"}
    assert with_descendants({"a", "b"}, parents) == ["container", "a", "b"]
