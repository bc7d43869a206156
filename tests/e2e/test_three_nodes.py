"""An application on three nodes, two of which fall silent. The shared cluster is stopped for it."""

import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from tests.support.cluster.leftovers import NOTHING, traces
from tests.support.cluster.own_namespace import Space, condition, container, http_server, namespace, obj, template
from tools.harness.cluster import NOTES, TIMEOUT, Cluster, eventually

pytestmark = pytest.mark.e2e

NODES = {"node-1", "node-2", "node-3"}


@pytest.fixture(scope="module")
def three(cluster: Cluster, free_host: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """A cluster with the example application."""
    three = Cluster(tmp_path_factory.mktemp("three") / "data", cluster.port, cluster.http_port, cluster.https_port)
    three.up("--nodes", "3")
    try:
        three.run(str(NOTES / "demo.sh"))
        yield three
    finally:
        three.down("--purge")
    assert traces(three.data_dir) == NOTHING


def whoami(host: str, port: int = 8080) -> str:
    """A program for node that prints who responds."""
    return f"fetch('http://{host}:{port}/whoami').then(r => r.text()).then(console.log)"


def test_pods_on_three_nodes_reach_each_other(three: Cluster) -> None:
    pods = three.ready_pods("app=web")
    assert {pod["spec"]["nodeName"] for pod in pods.values()} == NODES
    eventually(lambda: set(three.responding()) == set(pods), "answers from every node", 20)
    for name in pods:
        for other in pods.values():
            assert three.kubectl("exec", "-n", "notes", name, "--", "node", "-e", whoami(other["status"]["podIP"]))
        response = three.kubectl("exec", "-n", "notes", name, "--", "node", "-e", whoami("web", 80))
        assert response.strip() in pods


def backends(space: Space) -> list[bool]:
    slices = space.all("endpointslices", "kubernetes.io/service-name=web")
    return [e["conditions"]["ready"] for s in slices for e in s.get("endpoints") or ()]


@contextmanager
def agent_stopped(cluster: Cluster, node: str) -> Iterator[None]:
    agent = cluster.component_pid(node)
    os.kill(agent, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(agent, signal.SIGCONT)


@contextmanager
def network_lost(device: str) -> Iterator[None]:
    """Drop everything that the node sends: its containers continue, but it cannot report. The cluster would restore a
    link that is down."""
    chain = f"{{ type filter hook ingress device {device} priority 0; policy drop; }}"
    subprocess.run(("nft", f"add table netdev silence; add chain netdev silence incoming {chain}"), check=True)
    try:
        yield
    finally:
        subprocess.run(("nft", "delete", "table", "netdev", "silence"), check=True)


def test_unresponsive_nodes_become_not_ready_and_recover(three: Cluster) -> None:
    def nodes_ready() -> list[str]:
        return [condition(node, "Ready")["status"] for node in three.get("nodes")["items"]]

    def taints(node: str) -> set[str]:
        return {taint["key"] for taint in space.get("node", node)["spec"].get("taints", ())}

    with namespace(three, "away") as space:
        labels = {"app": "web"}
        timeout = {"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 3}
        tolerations = [{"key": f"node.kubernetes.io/{key}", **timeout} for key in ("unreachable", "not-ready")]
        spec = {
            "replicas": 6, "selector": {"matchLabels": labels},
            "template": template(labels, container(http_server()), tolerations=tolerations),
        }  # fmt: skip
        web = {"selector": labels, "ports": [{"port": 80, "targetPort": 8080}]}
        space.apply(obj("Deployment", "web", "apps/v1", spec=spec), obj("Service", "web", spec=web))
        space.kubectl("rollout", "status", "deployment/web", TIMEOUT)
        assert {p["spec"]["nodeName"] for p in space.all("pods")} == NODES

        agents = [three.component_pid(node) for node in ("node-2", "node-3")]
        with agent_stopped(three, "node-2"), network_lost("kajitori-n3"):
            eventually(lambda: nodes_ready() == ["True", "Unknown", "Unknown"], "two nodes given up", 60)
            for node in ("node-2", "node-3"):
                eventually(lambda node=node: taints(node) == {"node.kubernetes.io/unreachable"}, f"{node} tainted", 10)
            eventually(lambda: backends(space).count(True) == 6, "six backends on the node that is left", 30)
        eventually(lambda: nodes_ready() == ["True"] * 3, "both taken back", 60)
        eventually(lambda: not taints("node-2") | taints("node-3"), "their taints gone", 10)
        assert [three.component_pid(node) for node in ("node-2", "node-3")] == agents
        space.kubectl("scale", "deployment/web", "--replicas=12")
        space.kubectl("rollout", "status", "deployment/web", TIMEOUT)
        assert {p["spec"]["nodeName"] for p in space.all("pods")} == NODES
