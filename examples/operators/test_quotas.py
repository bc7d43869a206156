"""Tests of the operator in `quotas.py`, which runs as a program of its own."""

import subprocess
import sys
from pathlib import Path

import pytest
from kubernetes import client

pytest_plugins = ["kajitori.testing.fixtures"]
START_S = 180  # on a busy machine, the operator takes long to import the kubernetes package


@pytest.fixture
def operator(cluster):
    with subprocess.Popen([sys.executable, Path(__file__).with_name("quotas.py")], env=cluster.environment) as process:
        yield
        assert process.poll() is None
        process.terminate()


def namespace(name, **labels):
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}}


def test_only_teams_have_a_quota(cluster, operator, kubernetes_client):
    cluster.apply(namespace("other"))
    cluster.apply(namespace("blue", team="blue"))
    cluster.until("resourcequota", "team", lambda found: found["spec"]["hard"] == {"pods": "10"}, "blue", START_S)
    quotas = client.CoreV1Api(kubernetes_client).list_resource_quota_for_all_namespaces()
    assert [quota.metadata.namespace for quota in quotas.items] == ["blue"]


def test_other_clients_find_the_cluster(lightkube_client, kr8s_client):
    from lightkube.resources.core_v1 import Node

    assert [node.metadata.name for node in lightkube_client.list(Node)] == ["simulated-1"]
    assert [node.name for node in kr8s_client.get("nodes")] == ["simulated-1"]
