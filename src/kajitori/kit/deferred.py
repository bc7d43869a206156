"""Submodules that are imported when one of their functions is first called.

The declaration of a kind names its validation and its warnings. Every component imports the declarations, but only the
API server calls these functions, and only those of the kinds in use.
"""

import importlib
from collections.abc import Callable
from types import ModuleType
from typing import Any


class _DeferredModule:
    """A name in lower case must be a function. Any other name imports the module at once."""

    def __init__(self, name: str) -> None:
        self.__name__ = name

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_") or not name.islower():
            return getattr(self._load(), name)
        function = None

        def call(*arguments: Any, **options: Any) -> Any:
            nonlocal function
            if function is None:
                function = getattr(self._load(), name)
            return function(*arguments, **options)

        setattr(self, name, call)
        return call

    def _load(self) -> ModuleType:
        return importlib.import_module(self.__name__)


def deferred_modules(package: str, *names: str) -> Callable[[str], Any]:
    """The `__getattr__` of a package, with which `from package import name` does not import these submodules yet."""
    modules = {name: _DeferredModule(f"{package}.{name}") for name in names}

    def find(name: str) -> Any:
        if name not in modules:
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        return modules[name]

    return find
