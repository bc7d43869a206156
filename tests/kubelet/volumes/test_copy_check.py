"""A copy is compared with those files of its source that have not changed since."""

import math
import os
import shutil

import pytest

from kajitori.kubelet.volumes.copy_check import verify_copy

DAMAGES = {
    "a missing file": lambda path: path.unlink(),
    "a missing directory": lambda path: shutil.rmtree(path.parent),
    "a short file": lambda path: os.truncate(path, 10),
    "a lost write": lambda path: (os.truncate(path, 3 << 20), os.truncate(path, (3 << 20) + 4)),
}


@pytest.mark.parametrize("damage", DAMAGES)
def test_copy_mismatch_is_an_error_unless_the_source_changed(tmp_path, damage):
    source, copy = tmp_path / "source", tmp_path / "copy"
    (source / "tables").mkdir(parents=True)
    (source / "link").symlink_to("/absent")
    with (source / "tables/sparse").open("wb") as file:
        file.seek(3 << 20)
        file.write(b"data")
    shutil.copytree(source, copy, symlinks=True)
    verify_copy(source, copy, since_s=math.inf)
    DAMAGES[damage](copy / "tables/sparse")
    verify_copy(source, copy, since_s=0)
    with pytest.raises(OSError, match="the copy differs from its source"):
        verify_copy(source, copy, since_s=math.inf)
