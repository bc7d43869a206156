"""Loads the user's own Python code, which an experiment names as `FILE.py:NAME` or `MODULE:NAME`."""

import importlib
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType
from typing import Any

from kajitori.configuration.section import Section
from kajitori.lab.errors import described


@dataclass(frozen=True, slots=True)
class Code:
    """`directory` is that of the experiment file. `files` has the files that are loaded already."""

    directory: Path
    files: dict[Path, ModuleType]

    def named(self, given: str, section: Section, field: str, what: str = "class") -> Any:
        """Modules beside the experiment file can be imported. Raises BadConfiguration."""
        where, _, name = given.rpartition(":")
        path = self.directory / where
        if where.endswith(".py") and not path.is_file():
            raise section.error(field, f"{path} does not exist: paths are relative to the experiment file")
        if (directory := str(self.directory.resolve())) not in sys.path:
            sys.path.append(directory)
        try:
            module = self._load(path) if where.endswith(".py") else importlib.import_module(where)
        except (Exception, SystemExit) as error:
            raise section.error(field, f"cannot import {where}: {described(error)}") from None
        if not hasattr(module, name):
            own = [k for k, each in vars(module).items() if getattr(each, "__module__", "") == module.__name__]
            raise section.error(field, f"{where} has no {what} {name}; it has: {', '.join(own) or 'none'}")
        return getattr(module, name)

    def function(self, given: Any, section: Section, field: str) -> Any:
        found = self.named(given, section, field, "function") if isinstance(given, str) and ":" in given else given
        if not callable(found):
            raise section.error(field, f"{given!r} is not a function: write FILE.py:FUNCTION")
        return found

    def _load(self, path: Path) -> ModuleType:
        if path not in self.files:
            module = sys.modules[f"kajitori_policy_{path.stem}"] = ModuleType(f"kajitori_policy_{path.stem}")
            module.__file__ = str(path)
            exec(compile(path.read_bytes(), path, "exec"), vars(module))  # noqa: S102 - the user's own plugin
            self.files[path] = module
        return self.files[path]


class Recipe[T]:
    """A subclass of `base` with its arguments; an instance stands for itself. Raises BadConfiguration."""

    def __init__(
        self, base: type[T], built_in: Mapping[str, type[T]], code: Code, section: Section, field: str, args: Section
    ) -> None:
        given = found = section.fields.get(field)
        if isinstance(given, str):
            found = code.named(given, section, field) if ":" in given else built_in.get(given)
        self.kind: type[T] = found if isinstance(found, type) else type(found)
        if not issubclass(self.kind, base):
            known = f", or one of {', '.join(built_in)}" if built_in else ""
            raise section.error(field, f"{given!r}: must be FILE.py:CLASS that derives from {base.__name__}{known}")
        self.name = given if isinstance(given, str) else self.kind.__name__
        self._instance, self._args = found if isinstance(found, base) else None, args.document()
        if self._instance and self._args:
            raise section.error(field, f"`args` needs a class, but {self.name} is an instance")
        try:
            self.make()
        except Exception as error:
            raise section.error(field, f"cannot create {self.name}: {described(error)}: check its `args`") from None

    @property
    def is_instance(self) -> bool:
        """Whether `make` always returns the same object."""
        return self._instance is not None

    def make(self) -> T:
        return self._instance or self.kind(**self._args)
