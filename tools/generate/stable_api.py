"""Records the members and parameters of the stable Python API, and of the values that it passes or returns.

A test compares the code with the snapshot, to detect a break by accident. `./run reference` overwrites the snapshot,
and prints each break, which then needs an upgrade step in the changelog.
"""

import inspect
import json
import re
import sys
from collections.abc import Iterator
from importlib import import_module
from pkgutil import resolve_name
from typing import Any

from tools.harness.cluster import ROOT

SNAPSHOT = ROOT / "tests" / "stable_api.json"
PACKAGES = tuple(f"kajitori.{name}" for name in ("api", "client", "controllers", "lab", "scheduler", "testing"))
_ATTRIBUTE = re.compile(r"self\.([a-z]\w*)(?=((?::[^=\n]*|, self[^=\n]*)? = \w*))")

Snapshot = dict[str, dict[str, str]]
"""Maps `module:name` to its members, each with its parameters. The member "" is the name itself."""


def exported() -> dict[str, Any]:
    paths = (f"{package}:{name}" for package in PACKAGES for name in import_module(package).__all__)
    return {path: resolve_name(path) for path in paths}


def own_classes(value: object) -> list[type]:
    """A class and its bases, as far as they belong to Kajitori."""
    return [each for each in value.__mro__ if each.__module__.startswith("kajitori")] if isinstance(value, type) else []


def members_of(value: Any) -> dict[str, tuple[Any, str]]:
    """Each public member as a function or as the text of its type, with the module that defines it."""
    found: dict[str, tuple[Any, str]] = {"": (value, value.__module__) if inspect.isfunction(value) else ("", __name__)}
    for cls in reversed(own_classes(value)):
        members: dict[str, Any] = dict(reversed(_ATTRIBUTE.findall(inspect.getsource(cls))))
        members |= {name: getattr(each, "fget", getattr(each, "__func__", each)) for name, each in vars(cls).items()}
        members |= {name: str(annotation) for name, annotation in inspect.get_annotations(cls).items()}
        found |= {name: (each, cls.__module__) for name, each in members.items() if name[0] != "_"}
        if "__init__" in members and not getattr(cls, "_is_protocol", False):
            found[""] = members["__init__"], cls.__module__
    return found


def format_parameters(member: object) -> str:
    """Such as `name namespace= :force=`: optional ones end with `=`, and keyword-only ones begin with `:`."""
    if not inspect.isfunction(member):
        return ""
    prefixes = {"VAR_POSITIONAL": "*", "VAR_KEYWORD": "**", "KEYWORD_ONLY": ":"}
    words = [
        prefixes.get(each.kind.name, "") + each.name + ("" if each.default is each.empty else "=")
        for each in inspect.signature(member).parameters.values()
        if each.name not in ("self", "cls")
    ]
    return " ".join(words)


def accepts_calls(released: str, member: object) -> bool:
    """Whether every call that the released parameters allowed still works."""
    before = released.split()
    now = format_parameters(member).split()
    positions_before, positions = ([word.rstrip("=") for word in each if word[0] not in ":*"] for each in (before, now))
    required_before, required = (
        {word.lstrip(":") for word in each if word[0] != "*" and word[-1] != "="} for each in (before, now)
    )
    names_before, names = ({word.strip(":=") for word in each} for each in (before, now))
    return (
        positions[: len(positions_before)] == positions_before and required <= required_before and names_before <= names
    )


def find_breaks(snapshot: Snapshot) -> Iterator[str]:
    for path, released in snapshot.items():
        try:
            members = members_of(resolve_name(path))
        except ImportError, AttributeError:
            yield f"{path} is gone"
            continue
        for name, parameters in released.items():
            if name not in members:
                yield f"{path}.{name} is gone"
            elif not accepts_calls(parameters, members[name][0]):
                yield f"{path}.{name} no longer takes ({parameters})"


def _find_passed_classes(value: object) -> Iterator[type]:
    for member, module in members_of(value).values():
        types = member.__annotations__ if inspect.isfunction(member) else member if isinstance(member, str) else ""
        for word in re.findall(r"\b[A-Z]\w+", str(types)):
            yield from own_classes(getattr(sys.modules[module], word, None))[:1]


def take_snapshot() -> Snapshot:
    values = exported()
    passed = {cls for value in values.values() for cls in _find_passed_classes(value)}
    values |= {f"{cls.__module__}:{cls.__name__}": cls for cls in passed if cls not in values.values()}
    return {
        path: {name: format_parameters(member) for name, (member, _) in members_of(value).items()}
        for path, value in values.items()
    }


def main() -> None:
    released: Snapshot = json.loads(SNAPSHOT.read_bytes())
    for each in find_breaks(released):
        print(f"the changelog needs an upgrade step: {each}")
    SNAPSHOT.write_text(json.dumps(take_snapshot(), indent=1, sort_keys=True) + "\n")


if __name__ == "__main__":
    main()
