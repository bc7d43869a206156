"""The type check for macOS and Windows."""

import pytest

from tools.lint.platforms import LINUX_ONLY, PACKAGE, checked_files, errors


@pytest.mark.slow
def test_a_call_of_linux_is_found_outside_the_listed_modules(tmp_path):
    (tmp_path / "kubelet").mkdir()
    for name in ("cores.py", "kubelet/machine.py"):
        (tmp_path / name).write_text("import os\n\ndef cores() -> int:\n    return len(os.sched_getaffinity(0))\n")
    (line,) = errors("darwin", checked_files(tmp_path), tmp_path / "cache").splitlines()
    assert "cores.py:4" in line and "sched_getaffinity" in line


def test_the_listed_modules_exist():
    assert [name for name in LINUX_ONLY if not (PACKAGE / name).exists()] == []
