"""The stable Python API keeps its released members and parameters, and documents each of them."""

import ast
import inspect
import json
import subprocess
import sys
from importlib import import_module

import pytest
from sphinx.pycode import ModuleAnalyzer

from tools.generate.stable_api import PACKAGES, SNAPSHOT, accepts_calls, exported, find_breaks, own_classes

RELEASED = json.loads(SNAPSHOT.read_bytes())


def test_no_released_member_or_parameter_is_lost():
    assert list(find_breaks(RELEASED)) == []
    assert exported().keys() - RELEASED.keys() == set(), "run `./run reference`"


def test_a_lost_name_member_or_parameter_is_reported():
    snapshot = {"kajitori.api:Gone": {}, "kajitori.api:Resource": {"gone": "", "path": "gone=", "kind": ""}}
    assert len(list(find_breaks(snapshot))) == 3


@pytest.mark.parametrize(
    ("function", "is_compatible"),
    [
        (lambda a, b=0, c=0, d=0: None, True),
        (lambda x, b=0, *, c: None, False),
        (lambda a, b, *, c: None, False),
        (lambda a, d=0, b=0, *, c: None, False),
        (lambda a, b=0: None, False),
        (lambda a, b=0, *, c, d: None, False),
    ],
)
def test_only_optional_parameters_may_be_added(function, is_compatible):
    assert accepts_calls("a b= :c", function) == is_compatible


@pytest.mark.parametrize("package", PACKAGES)
def test_type_checkers_see_the_exported_names(package):
    module = import_module(package)
    imports = (node for node in ast.walk(ast.parse(inspect.getsource(module))) if isinstance(node, ast.ImportFrom))
    seen = {each.name: getattr(import_module(node.module), each.name) for node in imports for each in node.names}
    assert seen.keys() - {"TYPE_CHECKING", "export_lazily"} == set(module.__all__)
    assert all(getattr(module, name) is seen[name] for name in module.__all__)


def test_importing_a_package_imports_none_of_its_modules():
    lazy = [package for package in PACKAGES if package != "kajitori.lab"]
    loaded = subprocess.check_output(
        [sys.executable, "-c", f"import sys, {', '.join(lazy)}; print(*sys.modules)"], text=True
    )
    assert [name for name in loaded.split() if name.rpartition(".")[0] in lazy] == []


def find_undocumented(value):
    """A field may be described in the docstring of its class."""
    if (inspect.isfunction(value) or own_classes(value)) and (value.__doc__ or "(").removeprefix(value.__name__)[
        0
    ] in "(`":
        yield value.__name__
    for cls in own_classes(value):
        described = ModuleAnalyzer.for_module(cls.__module__).find_attr_docs()
        fields = inspect.get_annotations(cls)
        for name in {*fields, *vars(cls)}:
            member = getattr(value, name, None)
            if name in fields:
                has_text = (cls.__name__, name) in described or f"`{name}" in cls.__doc__
            else:
                has_text = not (inspect.isroutine(member) or isinstance(member, property)) or inspect.getdoc(member)
            if not has_text and name[0] != "_":
                yield f"{cls.__name__}.{name}"


def test_every_stable_member_has_a_docstring():
    assert sorted({name for value in exported().values() for name in find_undocumented(value)}) == []
