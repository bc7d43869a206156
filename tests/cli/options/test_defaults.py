"""The defaults that the help shows for upstream's flags are those that the components use."""

from collections.abc import Callable, Sequence
from dataclasses import replace

import pytest

from kajitori.app.flags.apiserver import APISERVER
from kajitori.app.flags.controllers import CONTROLLERS_OF_CLUSTER
from kajitori.app.flags.proxy import PROXY
from kajitori.app.flags.table import OptionTable
from kajitori.app.settings import apiserver, controllers
from kajitori.cluster.nodes import proxy_settings as proxy


def apiserver_settings(flags: Sequence[str]) -> object:
    """Without the flags themselves, and without the functions that reload files."""
    found = apiserver.read_settings(flags)
    return replace(found, server=replace(found.server, flags=()), read_authentication=None, read_authorization=None)


TABLES = [
    (APISERVER, apiserver_settings),
    (CONTROLLERS_OF_CLUSTER, lambda flags: controllers.read_settings(flags, ("10.244.0.0/16",))),
    (PROXY, proxy.read_settings),
]


@pytest.mark.parametrize(("table", "read"), TABLES, ids=[table.field for table, _ in TABLES])
def test_passing_a_default_changes_nothing(table: OptionTable, read: Callable[[Sequence[str]], object]) -> None:
    scalars = [
        each
        for each in table.options
        if each.kind in ("flag", "number", "integer", "share") or each.metavar == "DURATION"
    ]
    flags = [f"--{each.name}={each.default}" for each in scalars if each.default and " " not in each.default]
    flags = [flag for flag in flags if "automatic-reload" not in flag]  # it needs another flag
    assert len(flags) >= 5
    assert [flag for flag in flags if read([flag]) != read([])] == []
