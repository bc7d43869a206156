"""Builds the wheel beside running tests."""

import shutil
import subprocess
import sys
from pathlib import Path

from tools.harness.cluster import ROOT


def build_wheel(directory: Path) -> Path:
    """From a copy, because the build writes into its source tree."""
    directory.mkdir()
    for name in ("src", "build_backend"):
        shutil.copytree(ROOT / name, directory / name, ignore=shutil.ignore_patterns("__pycache__", "*.egg-info"))
    for name in ("pyproject.toml", "MANIFEST.in", "README.md"):
        shutil.copy(ROOT / name, directory)
    build = ("uv", "build", "-q", "--wheel", "--no-build-isolation", f"--python={sys.executable}")
    subprocess.run((sys.executable, "-m", *build), cwd=directory, check=True)
    return next(directory.glob("dist/*.whl"))
