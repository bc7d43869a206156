"""The build backend: setuptools, after the API's schemas were copied into the source tree, where git ignores them."""

import runpy
from typing import Any

from setuptools import build_meta
from setuptools.build_meta import *  # noqa: F403 (the hooks that need no schemas)


def _write_schemas() -> None:
    runpy.run_path("src/kajitori/api/schema/schema_files.py")["write"]()


def build_wheel(*arguments: Any, **options: Any) -> str:
    _write_schemas()
    return build_meta.build_wheel(*arguments, **options)


def build_editable(*arguments: Any, **options: Any) -> str:
    _write_schemas()
    return build_meta.build_editable(*arguments, **options)
