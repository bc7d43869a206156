"""The wheel has every file of the package. An editable installation would not show a missing one."""

import subprocess
import tomllib

import pytest

from tools.harness.cluster import ROOT

PACKAGE = ROOT / "src" / "kajitori"


def test_every_file_is_a_module_or_package_data() -> None:
    if not (ROOT / ".git").exists():
        pytest.skip("needs a git checkout")
    listed = subprocess.check_output(("git", "-c", f"safe.directory={ROOT}", "ls-files"), cwd=PACKAGE, text=True)
    patterns = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["setuptools"]["package-data"]["kajitori"]
    packaged = {path for pattern in ("**/*.py", "**/*.pyi", *patterns) for path in PACKAGE.glob(pattern)}
    assert {PACKAGE / name for name in listed.splitlines()} - packaged == set()
