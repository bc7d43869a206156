"""The clusters of the end-to-end tests: named ones, and three isolated machines. None touches the host's network."""

import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.support.cluster.three_machines import Web, three_machines
from tools.harness.cluster import NOTES
from tools.harness.named_cluster import NamedCluster, named_cluster


@contextmanager
def _new_cluster(factory: pytest.TempPathFactory, name: str) -> Iterator[NamedCluster]:
    """KAJITORI_KEEP_LOGS names a directory for the logs."""
    with named_cluster(factory.mktemp("clusters") / name) as cluster:
        yield cluster
        if (keep := os.environ.get("KAJITORI_KEEP_LOGS")) and (logs := cluster.data_dir / "logs").exists():
            shutil.copytree(logs, Path(keep, f"{os.getpid()}-{cluster.data_dir.parent.name}"))


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NamedCluster]:
    """A cluster with one node, which the tests of one process share."""
    with _new_cluster(tmp_path_factory, "shared") as found:
        found.up()
        yield found


@pytest.fixture
def new_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NamedCluster]:
    """A cluster that the test starts itself."""
    with _new_cluster(tmp_path_factory, "own") as found:
        yield found


def pytest_runtest_setup(item: pytest.Item) -> None:
    if os.geteuid() != 0 and item.get_closest_marker("e2e") and not item.get_closest_marker("rootless"):
        pytest.skip("needs root")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Tests that upgrade the shared machines run after those that use them."""
    items.sort(key=lambda item: "web_to_upgrade" in getattr(item, "fixturenames", ()))


@pytest.fixture(scope="session")
def notes(cluster: NamedCluster) -> NamedCluster:
    """The example application, installed by its own demo script."""
    demo = cluster.run(str(NOTES / "demo.sh"))
    assert demo.stdout.splitlines()[-1] == f"http://notes.localhost:{cluster.http_port}/"
    return cluster


@pytest.fixture(scope="session")
def web(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Web]:
    """Three machines."""
    with three_machines(tmp_path_factory.mktemp("machines") / f"links-{os.getpid()}") as web:
        yield web


@pytest.fixture(scope="session")
def web_to_upgrade(web: Web) -> Web:
    """The same machines. Tests that need this come after the others, because they leave another version there."""
    return web
