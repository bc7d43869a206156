"""NetworkPolicies between real pods: from a pod's first packet, through a Service, after changes of labels."""

from collections.abc import Iterator

import pytest

from tests.support.cluster.own_namespace import Space, container, http_server, namespace, obj, pod, state_of
from tools.harness.cluster import Cluster, eventually

pytestmark = pytest.mark.e2e


@pytest.fixture(scope="module")
def space(notes: Cluster) -> Iterator[Space]:
    """A server behind a Service, which lets only friends in, and a client."""
    with namespace(notes, "policies") as space:
        friends = [{"podSelector": {"matchLabels": {"role": "friend"}}}]
        allowed = [{"from": friends, "ports": [{"port": 8080}]}]
        policy = {"podSelector": {"matchLabels": {"app": "web"}}, "ingress": allowed}
        service = {"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8080}]}
        space.apply(
            obj("NetworkPolicy", "friends", "networking.k8s.io/v1", spec=policy),
            obj("Service", "web", spec=service),
            pod("web", container(http_server()), labels={"app": "web"}),
            pod("client"),
        )
        space.ready("web")
        space.ready("client")
        yield space


def knock(host: str, port: int, limit_s: int = 2) -> str:
    """A program that ends with 0 if it is let in, and with 7 if nobody responds."""
    return (
        f"const s = require('net').connect({port}, '{host}', () => process.exit(0)); "
        f"s.setTimeout({limit_s * 1000}, () => process.exit(7)); s.on('error', () => process.exit(7))"
    )


def is_let_in(space: Space, host: str, port: int) -> bool:
    command = ("exec", "client", "--", "node", "-e", knock(host, port))
    done = space.cluster.run("kajitori", "kubectl", "-n", space.name, *command, check=False)
    assert done.returncode in (0, 7), done.stderr
    return done.returncode == 0


def test_labels_decide_ingress_access_also_through_a_service(space: Space) -> None:
    ip = space.get("pod", "web")["status"]["podIP"]
    assert not is_let_in(space, ip, 8080)
    assert not is_let_in(space, "web", 80)
    space.kubectl("label", "pod", "client", "role=friend")
    eventually(lambda: is_let_in(space, ip, 8080) and is_let_in(space, "web", 80), "the friend let in", 20)
    space.kubectl("label", "pod", "client", "role-")
    eventually(lambda: not is_let_in(space, ip, 8080), "the stranger kept out", 20)


def test_a_new_pod_has_its_policies_from_its_first_packet(space: Space) -> None:
    space.apply(pod("open", container(http_server())))
    ip = space.ready("open")["status"]["podIP"]
    silent = {"podSelector": {"matchLabels": {"app": "silent"}}, "policyTypes": ["Egress"]}
    space.apply(
        obj("NetworkPolicy", "silent", "networking.k8s.io/v1", spec=silent),
        pod("silent", container(f'exec node -e "{knock(ip, 8080)}"'), labels={"app": "silent"}, restartPolicy="Never"),
        pod("free", container(f'exec node -e "{knock(ip, 8080, limit_s=60)}"'), restartPolicy="Never"),
    )
    space.ended("free")
    assert state_of(space.ended("silent", "Failed"))["state"]["terminated"]["exitCode"] == 7
