"""Lazy exports of a package (PEP 562), so that importing one of its modules does not import all others."""

import sys
from importlib import import_module


def export_lazily(package: str, names_by_module: dict[str, str]) -> None:
    """Give the package `__all__`, and import each name at its first use. Names are separated by spaces.

    Type checkers do not run this, so the package repeats the imports under `TYPE_CHECKING`.
    """
    modules = {name: module for module, names in names_by_module.items() for name in names.split()}
    namespace = vars(sys.modules[package])

    def load(name: str) -> object:
        if name not in modules:
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        return namespace.setdefault(name, getattr(import_module(modules[name], package), name))

    namespace.update(__all__=list(modules), __getattr__=load, __dir__=lambda: sorted({*namespace, *modules}))
