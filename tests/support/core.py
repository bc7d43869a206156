"""Divides the browser and end-to-end tests into the core, which `./run gate` always runs, and the others."""

from collections.abc import Iterable

import pytest

from tools.suite.commands import BROWSER_TESTS


def mark_browser_and_core(items: Iterable[pytest.Item]) -> None:
    """Marks the tests that use the browser, and as `core` the end-to-end tests that use the shared cluster."""
    for item in items:
        fixtures = getattr(item, "fixturenames", ())
        if "browser" in fixtures and item.nodeid.startswith(BROWSER_TESTS):
            item.add_marker("browser")
        has_own_fixture = hasattr(getattr(item, "module", None), "cluster")
        if "cluster" in fixtures and item.get_closest_marker("e2e") and not has_own_fixture:
            item.add_marker("core")


def deselect_left_out(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Deselects the modules and tests that `--leave-out` names, except for the tests of the core."""
    names = set(config.getoption("--leave-out"))

    def is_kept(item: pytest.Item) -> bool:
        return names.isdisjoint((item.nodeid, item.nodeid.partition("::")[0])) or bool(item.get_closest_marker("core"))

    config.hook.pytest_deselected(items=[item for item in items if not is_kept(item)])
    items[:] = filter(is_kept, items)
