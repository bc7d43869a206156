"""Modules that are imported on first use, also after their files were replaced."""

import importlib
import shutil
import sys

import pytest

from kajitori.api import validation, warnings
from kajitori.kit.held_modules import hold_modules


@pytest.fixture
def package(tmp_path, monkeypatch):
    folder = tmp_path / "shop"
    (folder / "back").mkdir(parents=True)
    lazy = "from kajitori.kit.deferred import deferred_modules\n__getattr__ = deferred_modules(__name__, 'prices')"
    (folder / "__init__.py").write_text(lazy)
    (folder / "prices.py").write_text("TAX = 2\ndef total(net, *, tip=0): return net + TAX + tip")
    (folder / "back/__init__.py").write_text("from shop.back.stock import VERSION")
    (folder / "back/stock.py").write_text("VERSION = 1")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "meta_path", list(sys.meta_path))
    yield importlib.import_module("shop"), folder
    for name in [name for name in sys.modules if name.partition(".")[0] == "shop"]:
        del sys.modules[name]


def test_a_module_is_imported_by_its_first_call(package):
    from shop import prices

    total = prices.total
    assert "shop.prices" not in sys.modules
    assert (total(1, tip=4), prices.TAX) == (7, 2)


@pytest.mark.parametrize("is_upgraded", [True, False], ids=["upgraded", "removed"])
def test_a_running_process_keeps_its_version(package, is_upgraded):
    _, folder = package
    hold_modules(["shop"])
    shutil.rmtree(folder)
    if is_upgraded:
        (folder / "back").mkdir(parents=True)
        (folder / "back/__init__.py").write_text("VERSION = 2")
    assert importlib.import_module("shop.back").VERSION == 1


@pytest.mark.parametrize("parent", [validation, warnings])
def test_deferred_modules_have_only_functions_in_lower_case(parent):
    for name in parent.DEFERRED:
        found = vars(importlib.import_module(f"{parent.__name__}.{name}"))
        public = {key: value for key, value in found.items() if key.islower() and not key.startswith("_")}
        assert [key for key, value in public.items() if not hasattr(value, "__name__") and not callable(value)] == []
