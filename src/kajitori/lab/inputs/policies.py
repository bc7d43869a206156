"""Policies: scheduler profiles with a name, which may use the laboratory's plugins and the user's own."""

import importlib
import re
import sys
import sysconfig
import traceback
from collections.abc import Callable, Iterable
from pathlib import Path
from types import ModuleType
from typing import Any

from kajitori.configuration.feature_gates import GANG_SCHEDULING, GENERIC_WORKLOAD
from kajitori.configuration.section import BadConfiguration, Section
from kajitori.lab.plugins import BUILT_IN
from kajitori.scheduler.configuration.document import read_document
from kajitori.scheduler.decide import Profile
from kajitori.scheduler.framework import Plugin, Score
from kajitori.scheduler.plugins import PLUGINS

DEFAULT = "default"
_NAME = re.compile(r"[A-Za-z0-9][-\w.+ ]{0,62}", re.ASCII)
_UPSTREAM = {kind.name for kind in PLUGINS}
_FACTORIES = sys.modules.setdefault(f"{__name__}.factories", ModuleType("factories"))
"""The scheduler's configuration finds plugins as `MODULE:NAME`; this module holds those that have no such name."""


class Policy:
    """`score` replaces the default Score plugins; `use` adds plugins to the others; `args` are for a single one.
    `plugins` and `pluginConfig` are those of a KubeSchedulerConfiguration's profile. Raises BadConfiguration."""

    def __init__(self, entry: Section, directory: Path, files: dict[Path, ModuleType]) -> None:
        entry.only("name", "score", "use", "args", "plugins", "pluginConfig")
        self.name = entry.text("name", required=True)
        if not _NAME.fullmatch(self.name):
            raise entry.error("name", f"{self.name!r}: use at most 63 letters, digits, spaces and - _ . +")
        self._entry, self._directory, self._files = entry, directory, files
        self._aliases: dict[Any, str] = {}
        self._factories: dict[str, _Factory] = {}
        self._scoring, used = self._listed("score"), self._listed("use")
        self._document = self._profile_document([*self._scoring, *used])
        self.profile()

    def __setstate__(self, state: dict[str, Any]) -> None:
        """A copy in another interpreter must find its plugins by their aliases too."""
        vars(self).update(state)
        for attribute, factory in self._factories.items():
            factory.install(attribute)

    @property
    def modules(self) -> Iterable[ModuleType]:
        """The experiment's plugin files, which cannot be imported by name."""
        return self._files.values()

    def profile(self) -> Profile:
        """A new profile with new instances of its plugins."""
        entry = self._entry
        try:
            document = Section(entry.file, "", {"profiles": [self._document]})
            (profile,) = read_document(document, (GENERIC_WORKLOAD, GANG_SCHEDULING)).profiles.values()
        except BadConfiguration as error:
            message = str(error).replace("profiles[0]", entry.place, 1)
            for given, alias in self._aliases.items():
                message = message.replace(alias, str(given))
            raise BadConfiguration(message) from None
        if not entry.has("score"):
            return profile
        names = {self._plugin_name(alias): alias for alias in self._scoring}
        points = self._document["plugins"]
        enabled = [
            each["name"] for point in ("multiPoint", "score") for each in points.get(point, {}).get("enabled", ())
        ]
        named = set(map(self._plugin_name, enabled))
        scores = [plugin for plugin in profile.scores if plugin.name in named]
        for name in names.keys() - {plugin.name for plugin in scores}:
            raise entry.error("score", f"{name} is not a Score plugin: derive it from Score, or name it under `use`")
        return profile.only(profile.filters, scores)

    @staticmethod
    def _plugin_name(alias: str) -> str:
        return str(getattr(_FACTORIES, alias.partition(":")[2]).name) if ":" in alias else alias

    def _listed(self, field: str) -> list[str]:
        given = self._entry.fields.get(field)
        listed = given if isinstance(given, list | tuple) else [] if given is None else [given]
        return [self._alias(each, self._entry, field) for each in listed]

    def _profile_document(self, short: list[str]) -> dict[str, Any]:
        entry, points = self._entry, self._entry.section("plugins")
        plugins = {
            point: points.section(point).document()
            | {side: self._renamed(points.section(point), side) for side in ("enabled", "disabled")}
            for point in points.fields
        }
        everywhere = plugins.setdefault("multiPoint", {"enabled": []})["enabled"]
        everywhere += [{"name": name} for name in dict.fromkeys(short) if name not in [e["name"] for e in everywhere]]
        configured = self._renamed(entry, "pluginConfig")
        if entry.has("args"):
            if len(short) != 1:
                raise entry.error("args", "needs exactly one plugin under `score` or `use`: otherwise use pluginConfig")
            configured.append({"name": short[0], "args": entry.section("args").document()})
        if any(each["name"] == "TieBreak" for each in configured):
            raise entry.error("pluginConfig", "TieBreak is the same for all policies: set the experiment's `tieBreak`")
        return {"plugins": plugins, "pluginConfig": configured}

    def _renamed(self, section: Section, field: str) -> list[dict[str, Any]]:
        return [
            each.document() | {"name": self._alias(each.fields.get("name"), each, "name")}
            for each in section.sections(field)
        ]

    def _alias(self, given: Any, section: Section, field: str) -> str:
        """The name by which the scheduler's configuration finds a plugin."""
        if isinstance(given, str) and ":" not in given and given not in BUILT_IN:
            if field != "name" and given not in _UPSTREAM:
                known = ", ".join([*BUILT_IN, *sorted(_UPSTREAM)])
                raise section.error(field, f"no plugin is named {given}: write FILE.py:CLASS, or one of {known}")
            return given
        found = (BUILT_IN.get(given) or self._import(given, section, field)) if isinstance(given, str) else given
        kind = found if isinstance(found, type) else type(found)
        if not issubclass(kind, Plugin):
            raise section.error(field, f"{given!r} is not a plugin: name a class that derives from Score or Filter")
        if given not in self._aliases:
            attribute = f"plugin{len(vars(_FACTORIES))}_"
            self._factories[attribute] = _Factory(found, lambda why: section.error(field, why))
            self._factories[attribute].install(attribute)
            self._aliases[given] = f"{__name__}.factories:{attribute}"
        return self._aliases[given]

    def _import(self, given: str, section: Section, field: str) -> Any:
        """`FILE.py:CLASS` or `MODULE:CLASS`. Modules beside the experiment file can be imported."""
        where, _, name = given.rpartition(":")
        path = self._directory / where
        if where.endswith(".py") and not path.is_file():
            raise section.error(field, f"{path} does not exist: paths are relative to the experiment file")
        if (directory := str(self._directory.resolve())) not in sys.path:
            sys.path.append(directory)
        try:
            module = self._load(path) if where.endswith(".py") else importlib.import_module(where)
        except (Exception, SystemExit) as error:
            raise section.error(field, f"cannot import {where}: {described(error)}") from None
        if not hasattr(module, name):
            own = [k for k, each in vars(module).items() if getattr(each, "__module__", "") == module.__name__]
            raise section.error(field, f"{where} has no class {name}; it has: {', '.join(own) or 'none'}")
        return getattr(module, name)

    def _load(self, path: Path) -> ModuleType:
        if path not in self._files:
            module = sys.modules[f"kajitori_policy_{path.stem}"] = ModuleType(f"kajitori_policy_{path.stem}")
            module.__file__ = str(path)
            exec(compile(path.read_bytes(), path, "exec"), vars(module))  # noqa: S102 - the user's own plugin
            self._files[path] = module
        return self._files[path]


class _Factory:
    """Makes a plugin from its class; an instance stands for itself."""

    def __init__(self, plugin: Plugin | type[Plugin], error: Callable[[str], BadConfiguration]) -> None:
        self._plugin, self._error = plugin, error

    @property
    def name(self) -> str:
        return self._plugin.name

    def install(self, attribute: str) -> None:
        kind = self._plugin if isinstance(self._plugin, type) else type(self._plugin)
        kind.name = kind.name or kind.__name__
        setattr(_FACTORIES, attribute, self)

    def __call__(self, **arguments: Any) -> Plugin:
        if isinstance(self._plugin, Plugin):
            if arguments:
                raise self._error(f"{self.name} is an instance already: pass its class, or no arguments")
            return self._plugin
        try:
            return self._plugin(**arguments)
        except Exception as error:
            raise self._error(f"cannot create the plugin {self.name}: {described(error)}: check its `args`") from None


def described(error: BaseException) -> str:
    """The exception in one line, with the last place in its traceback that is the user's own code."""
    if isinstance(error, SyntaxError):
        return f"SyntaxError: {error.msg} ({error.filename}:{error.lineno})"
    libraries = (str(Path(__file__).parents[2]), sys.prefix, sysconfig.get_path("stdlib"), "<frozen")
    frames = [each for each in traceback.extract_tb(error.__traceback__) if not each.filename.startswith(libraries)]
    where = f" ({frames[-1].filename}:{frames[-1].lineno} in {frames[-1].name})" if frames else ""
    return f"{type(error).__name__}: {' '.join(str(error).split())[:500]}{where}"


def entry_of(document: Section, number: int, given: Any) -> Section:
    """The long form of a policy. The short forms are `default`, or a plugin, which then names the policy."""
    place = f"policies[{number}]"
    if isinstance(given, dict):
        return Section(document.file, place, given)
    if given == DEFAULT:
        return Section(document.file, place, {"name": DEFAULT})
    if isinstance(given, str) and given not in BUILT_IN:
        known = ", ".join([DEFAULT, *BUILT_IN])
        raise document.error(place, f"{given!r}: must be one of {known}, or {{name: mine, score: FILE.py:CLASS}}")
    plugin = BUILT_IN[given] if isinstance(given, str) else given
    kind = plugin if isinstance(plugin, type) else type(plugin)
    if not issubclass(kind, Plugin):
        raise document.error(place, f"{given!r}: must be a name, or a mapping such as {{name: mine, score: fgd}}")
    field = "score" if issubclass(kind, Score) else "use"
    return Section(document.file, place, {"name": kind.name or kind.__name__, field: plugin})
