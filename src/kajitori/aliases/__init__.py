"""The import paths of earlier releases. Apart from the file `app/supervisor/program.py`, only this package names them.

`modules` is the table of old and current paths. `install` lets `import` and `python -m` find the old ones; an old path
is the same module object as the current one. The other modules here provide old names whose form has changed.
"""

import sys
from collections.abc import Sequence
from importlib import import_module
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import CodeType, ModuleType

from kajitori.aliases.modules import current_path


class _Alias:
    """The loader of one old path."""

    def __init__(self, current: ModuleSpec) -> None:
        self._current = current

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(self._current.name)

    def get_code(self, name: str) -> CodeType:
        """For `python -m`."""
        code: CodeType = self._current.loader.get_code(self._current.name)  # type: ignore[union-attr]
        return code


class _Finder:
    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        if not name.startswith("kajitori.") or (moved_to := current_path(name)) == name:
            return None
        if (current := find_spec(moved_to)) is None:
            return None
        is_package = current.submodule_search_locations is not None
        return ModuleSpec(name, _Alias(current), origin=current.origin, is_package=is_package)  # type: ignore[arg-type]


def install() -> None:
    # First in the list: the standard finder would load a moved package's modules a second time, under their old names.
    sys.meta_path.insert(0, _Finder())
