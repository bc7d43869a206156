"""The build backend: setuptools, after the API's schemas were copied into the source tree, where git ignores them."""

import shutil
from typing import Any

from setuptools import build_meta
from setuptools.build_meta import *  # noqa: F403 (the hooks that need no schemas)

from kajitori.upstream import schema_files


def build_wheel(*arguments: Any, **options: Any) -> str:
    # setuptools would also pack the files of an earlier build that have since been deleted or renamed.
    shutil.rmtree("build/lib", ignore_errors=True)
    schema_files.write()
    return build_meta.build_wheel(*arguments, **options)


def build_editable(*arguments: Any, **options: Any) -> str:
    schema_files.write()
    return build_meta.build_editable(*arguments, **options)
