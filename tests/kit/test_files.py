"""Files that are replaced as a whole."""

import stat
from pathlib import Path

import pytest

from kajitori.kit.files import replace_file


def test_file_has_the_given_content_and_mode_and_no_temporary_file_remains(tmp_path: Path) -> None:
    path = tmp_path / "new" / "file"
    replace_file(path, b"old", 0o644)
    replace_file(path, b"secret", durable=True)
    assert path.read_bytes() == b"secret"
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert list(path.parent.iterdir()) == [path]


def test_failure_keeps_the_old_content_and_no_temporary_file(tmp_path: Path) -> None:
    path = tmp_path / "file"
    replace_file(path, b"old")
    with pytest.raises(TypeError):
        replace_file(path, "text")  # type: ignore[arg-type]
    assert path.read_bytes() == b"old"
    assert list(tmp_path.iterdir()) == [path]
