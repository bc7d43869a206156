"""The benchmarks and checks use internal modules, whose names may change."""

from importlib import import_module
from pathlib import Path

import pytest

from tools.benchmarks.catalog import BENCHMARKS

ROOT = Path(__file__).parents[2]
FILES = list((ROOT / "tools").rglob("*.py"))


@pytest.mark.parametrize("name", sorted(".".join(path.relative_to(ROOT).with_suffix("").parts) for path in FILES))
def test_a_module_finds_what_it_imports(name):
    assert import_module(name)


@pytest.mark.parametrize("name", BENCHMARKS)
def test_every_listed_benchmark_can_be_started(name):
    assert callable(BENCHMARKS[name].load())
