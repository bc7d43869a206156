"""Skips a test whose program is missing, or fails it in CI."""

import os
import shutil

import pytest


def need_programs(*programs: str, path: str | None = None) -> None:
    """Skips the test unless all are installed. In CI it fails instead, because nobody would notice the skip."""
    if missing := [each for each in programs if not shutil.which(each, path=path)]:
        if os.environ.get("KAJITORI_REQUIRE_PROGRAMS"):
            pytest.fail(f"needs {', '.join(missing)}: mark the test `slow`, or declare the package in ./run")
        pytest.skip(f"needs {', '.join(missing)}")
