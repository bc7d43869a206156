"""One cluster, one dashboard and one browser for all tests. Tests that change objects use a namespace of their own."""

import re
import shutil
from functools import partial

import pytest
from playwright.sync_api import expect

from kajitori.app.playground.export import export
from kajitori.testing.pool import ClusterPool
from tests.support.dashboard import MARKUP_RULE, Api, watched
from tests.support.needed_programs import need_programs
from tools.harness.dashboard import SHOP, WAIT_MS, chromium, dashboard, signed_in


@pytest.fixture(scope="package")
def cluster():
    with ClusterPool() as pool, pool.cluster(nodes=3) as cluster:
        cluster.apply(SHOP.read_text().replace("    pods:\n", f"    pods:\n    - {MARKUP_RULE}\n", 1))
        cluster.until("deployment", "web", "Available", "shop", within_s=WAIT_MS / 1000)
        yield cluster


@pytest.fixture(scope="package")
def served(cluster):
    with dashboard(cluster.kubeconfig) as served:
        yield served


@pytest.fixture(scope="package")
def api(served):
    return Api(served)


@pytest.fixture(scope="package")
def viewer(cluster):
    """A second dashboard, with `--read-only`, for a user who may do everything in the namespace `shop` only."""
    cluster.kubectl("-n", "shop", "create", "rolebinding", "ada", "--clusterrole=admin", "--user=ada")
    with dashboard(cluster.kubeconfig, "--read-only", "--as=ada") as served:
        yield served


@pytest.fixture(scope="session")
def copy_playground(tmp_path_factory):
    """Exports the playground once. Each module copies it into a directory, because some add a teacher's files."""
    need_programs("npm")
    export(exported := tmp_path_factory.mktemp("playground"))
    return partial(shutil.copytree, exported)


@pytest.fixture(scope="module")
def browser():
    """Playwright keeps an event loop running in this thread, which would make `asyncio.run` fail in other modules."""
    need_programs("chromium", "npm")
    expect.set_options(timeout=WAIT_MS)
    with chromium() as browser:
        yield browser


@pytest.fixture(scope="module")
def shared_page(browser, served):
    with signed_in(browser, served) as page:
        yield page


@pytest.fixture
def page(shared_page):
    with watched(shared_page):
        yield shared_page


@pytest.fixture
def space(cluster, request):
    name = re.sub(r"[^a-z0-9]+", "-", request.node.name.removeprefix("test_").lower())[:50].strip("-")
    cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
    cluster.until("serviceaccount", "default", bool, name)
    return name
