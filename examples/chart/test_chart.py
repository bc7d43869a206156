"""Tests of a chart: Helm installs and changes it in a cluster that each test has for itself."""

import shutil
from pathlib import Path

import pytest

pytest_plugins = ["kajitori.testing.fixtures"]
pytestmark = pytest.mark.skipif(shutil.which("helm") is None, reason="helm is not on PATH")
CHART = Path(__file__).parent


def test_changing_the_currency_restarts_the_pods(cluster):
    cluster.install_chart(CHART, "shop")
    before = {pod["metadata"]["name"] for pod in cluster.all("pods", "default")}
    cluster.install_chart(CHART, "shop", "--set", "currency=EUR")
    assert cluster.get("configmap", "shop")["data"] == {"currency": "EUR"}
    after = {pod["metadata"]["name"] for pod in cluster.all("pods", "default", labelSelector="app=shop")}
    assert len(before) == 2
    assert before.isdisjoint(after)


def test_a_release_whose_image_is_missing_fails(cluster):
    rules = "pods: [{labels: {app: shop}, waiting: ImagePullBackOff}]"
    metadata = {"name": "simulated-pods", "namespace": "kube-system"}
    cluster.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"rules.yaml": rules}})
    with pytest.raises(AssertionError, match=r"helm upgrade --install .* exited with code 1"):
        cluster.install_chart(CHART, "shop", "--timeout", "3s")
