"""The clusters that the whole suite shares: one on this machine, and one of three machines."""

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from kajitori.datadir.locks import HOST_LOCK
from tests.support.cluster.three_machines import Web, three_machines
from tools.harness.cluster import NOTES, Cluster


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """A cluster with one node, removed afterwards; or the running one in the directory KAJITORI_RUNNING, kept."""
    if os.geteuid() != 0:
        pytest.skip("real containers need root")
    if running := os.environ.get("KAJITORI_RUNNING"):
        yield Cluster.at(Path(running))
        return
    end_abandoned()
    data_dir = tmp_path_factory.mktemp("cluster")
    cluster = Cluster(data_dir)
    cluster.up()
    yield cluster
    end(cluster)


def end_abandoned() -> None:
    """End the cluster of an earlier run of these tests that was killed. It would keep this machine for ever."""
    data_dir = Path(HOST_LOCK.read_text()) if HOST_LOCK.exists() else Path()
    runs = [folder / ".lock" for folder in data_dir.parents if (folder / ".lock").exists()]
    if runs and data_dir.exists() and not Path("/proc", runs[0].read_text()).exists():
        Cluster(data_dir).down("--purge")


def end(cluster: Cluster) -> None:
    """Remove the cluster if it is still there. KAJITORI_KEEP_LOGS names a folder for its logs."""
    if not cluster.data_dir.exists():
        return
    if keep := os.environ.get("KAJITORI_KEEP_LOGS"):
        shutil.copytree(cluster.data_dir / "logs", keep, dirs_exist_ok=True)
    cluster.down("--purge")


@pytest.fixture(scope="module")
def free_host(cluster: Cluster) -> None:
    """Make sure that no cluster runs. Tests that need this come last, because they end the shared cluster."""
    if os.environ.get("KAJITORI_RUNNING"):
        pytest.skip("this would remove the cluster in KAJITORI_RUNNING")
    end(cluster)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Tests that remove or upgrade a shared cluster run after those that use it."""
    items.sort(key=lambda item: [name in getattr(item, "fixturenames", ()) for name in ("web_to_upgrade", "free_host")])


@pytest.fixture(scope="session")
def notes(cluster: Cluster) -> Cluster:
    """The example application, installed by its own demo script."""
    demo = cluster.run(str(NOTES / "demo.sh"))
    assert demo.stdout.splitlines()[-1].startswith("http://notes.localhost")
    return cluster


@pytest.fixture(scope="session")
def web(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Web]:
    """Three machines."""
    if os.geteuid() != 0:
        pytest.skip("machines need root")
    with three_machines(tmp_path_factory.mktemp("machines") / f"links-{os.getpid()}") as web:
        yield web


@pytest.fixture(scope="session")
def web_to_upgrade(web: Web) -> Web:
    """The same machines. Tests that need this come after the others, because they leave another version there."""
    return web
