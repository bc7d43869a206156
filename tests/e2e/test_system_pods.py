"""The mirror pods of a real node, and `kajitori component`."""

import json
from pathlib import Path

import pytest

from tests.support.cluster.one_node import IMAGE, busybox_archive
from tools.harness.cluster import eventually

pytestmark = pytest.mark.e2e
OF_SERVER = ("kube-apiserver", "kube-controller-manager", "kube-scheduler")
OF_NODE = ("kajitori-ingress", "kajitori-network", "kube-dns", "kube-proxy")
DNS_PODS = {"namespaceSelector": {}, "podSelector": {"matchLabels": {"k8s-app": "kube-dns"}}}
ONLY_DNS = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "NetworkPolicy",
    "metadata": {"name": "only-dns"},
    "spec": {"podSelector": {}, "policyTypes": ["Egress"], "egress": [{"to": [DNS_PODS]}]},
}


def restarts(cluster):
    """Those of the ready components."""
    pods = cluster.ready_pods("!disguised", "kube-system").values()
    return {each["name"]: each["restartCount"] for pod in pods for each in pod["status"]["containerStatuses"]}


def run_pod(cluster, name, *options):
    cluster.kubectl("run", name, f"--image={IMAGE}", *options, "--command", "--", "sh", "-c", "echo own; sleep 999")


def test_components_are_listed_stopped_and_started_around_running_containers(new_cluster):
    cluster = new_cluster
    cluster.up()
    cluster.kubectl("wait", "--for=condition=Ready", "pods", "--all", "-A")
    assert restarts(cluster) == dict.fromkeys((*OF_SERVER, *OF_NODE), 0)
    log = cluster.kubectl("logs", "-n=kube-system", "kube-dns-node-1")
    assert "DNS is listening" in log and "Ingress" not in log
    entered = cluster.run(
        *cluster.kubectl_command, "exec", "-n=kube-system", "kube-dns-node-1", "--", "sh", check=False
    )
    assert "has no container" in entered.stderr

    cluster.kajitori("image", "load", str(busybox_archive()))
    cluster.kubectl("create", "-f-", stdin=json.dumps(ONLY_DNS))
    cluster.kajitori("component", "stop", "scheduler")
    disguise = ("--labels=k8s-app=kube-dns,disguised=yes", "--annotations=kajitori.io/process=node-1")
    run_pod(cluster, "kube-dns-node-1", *disguise)
    run_pod(cluster, "kube-dns-other", "-n=kube-system", *disguise)
    eventually(lambda: "scheduler is stopped" in cluster.kajitori("why", "pod/kube-dns-node-1").stdout, "the cause")
    cluster.kajitori("component", "start", "scheduler")
    cluster.kubectl("wait", "--for=condition=Ready", "pods", "--all", "-A", "--timeout=2m")
    assert cluster.kubectl("logs", "kube-dns-node-1") == "own\n"
    assert cluster.kubectl("logs", "-n=kube-system", "kube-dns-other") == "own\n"
    assert "kube-dns-other" not in json.dumps(cluster.get("endpointslices", "-A"))
    cluster.kubectl(
        "exec", "kube-dns-node-1", "--", "sh", "-c", "touch /kept; nslookup kubernetes.default.svc.cluster.local"
    )

    cluster.kajitori("component", "stop", "controller-manager")
    cluster.kajitori("component", "stop", "kubelet", "node-1")
    status = cluster.status()
    assert status["stopped"] == ["controller-manager", "kubelet node-1"] and not status["healthy"]
    cluster.kubectl("delete", "-n=kube-system", "pod/kube-proxy-node-1")
    cluster.kajitori("component", "start", "kubelet", "node-1")
    counts = {"kube-apiserver": 0, "kube-scheduler": 1} | dict.fromkeys(OF_NODE, 2)
    eventually(lambda: restarts(cluster) == counts, "the restart counts")

    cluster.kajitori("restart", "--mirror-pods=false")
    assert cluster.status()["stopped"] == []
    eventually(lambda: not cluster.pods("!disguised", "kube-system"), "the removal of the mirror pods")
    cluster.kubectl("exec", "kube-dns-node-1", "--", "ls", "/kept")


SERVER = "echo own >/index.html; exec httpd -f -h /"
CLIENT = "while sleep 0.2; do nslookup -type=a {name} >/dev/null && wget -qO- {address} || echo failed; done"
STATIC_POD = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "static"},
    "spec": {"containers": [{"name": "main", "image": IMAGE, "command": ["sleep", "999"]}]},
}


def test_the_application_outlives_the_api_server_and_static_pods_outlive_their_node(new_cluster, tmp_path):
    cluster = new_cluster
    cluster.up("--nodes=2")
    cluster.kajitori("image", "load", str(busybox_archive()))
    on_second = '--overrides={"spec": {"nodeName": "node-2"}}'
    cluster.kubectl(
        "run", "web", f"--image={IMAGE}", "--port=80", "--expose", on_second, "--command", "--", "sh", "-c", SERVER
    )
    shell = ("kajitori", "node", "exec", "node-2", "--", "sh", "-c")
    cluster.run(*shell, "mkdir /etc/own && cat >/etc/kubernetes/manifests/static.json", stdin=json.dumps(STATIC_POD))
    assert not Path("/etc/kubernetes/manifests/static.json").exists() and not Path("/etc/own").exists()
    assert "static.json" in cluster.kajitori("backup", str(tmp_path / "backup")).stderr
    refused = cluster.run(*shell, "systemctl stop kubelet", check=False)
    assert refused.returncode and "kajitori component stop kubelet node-2" in refused.stderr
    eventually(lambda: {"web", "static-node-2"} <= set(cluster.ready_pods("!none", "default")), "the ready pods")

    address = cluster.get("service", "web")["spec"]["clusterIP"]
    script = CLIENT.format(name="web.default.svc.cluster.local", address=address)
    on_first = on_second.replace("node-2", "node-1")
    cluster.kubectl("run", "client", f"--image={IMAGE}", on_first, "--command", "--", "sh", "-c", script)
    eventually(lambda: cluster.kubectl("logs", "client", check=False).endswith("own\n"), "the first response")

    def responses():
        """Read them on the node, which needs no API server."""
        read = cluster.kajitori(
            "node", "exec", "node-1", "--", "sh", "-c", "cat /var/log/pods/default_client_*/*/0.log"
        )
        return [line.split()[-1] for line in read.stdout.splitlines()]

    cluster.kajitori("component", "stop", "apiserver")
    before = len(responses())
    assert cluster.run(*cluster.kubectl_command, "get", "pods", check=False).returncode
    assert "component start apiserver" in cluster.kajitori("why", check=False).stderr
    assert "APIサーバーが停止" in cluster.kajitori("why", "--lang=ja", check=False).stderr
    assert "component start apiserver" in cluster.kajitori("node", "remove", "node-2", check=False).stderr
    later = eventually(lambda: len(lines := responses()[before:]) >= 20 and lines, "more requests")
    assert set(later) == {"own"}

    cluster.kajitori("component", "stop", "node", "node-2")
    assert cluster.status()["stopped"] == ["apiserver", "node node-2"]
    eventually(lambda: responses()[-1] == "failed", "the end of the server")
    cluster.kajitori("component", "start", "apiserver")
    for question in ((), ("pod/web",), ("pod/static-node-2",)):
        advice = f"`kajitori component start node node-2 --name {cluster.data_dir.name}`"
        assert advice in cluster.kajitori("why", *question, check=False).stdout, question
    cluster.kajitori("component", "start", "node", "node-2")

    def restart_counts():
        pods = cluster.ready_pods("!none", "default")
        return {name: pod["status"]["containerStatuses"][0]["restartCount"] for name, pod in pods.items()}

    expected = {"client": 0, "web": 1, "static-node-2": 1}
    try:
        eventually(lambda: restart_counts() == expected, "the restarted containers")
    except AssertionError as error:
        error.add_note(cluster.kubectl("get", "pods,nodes,events", "--output=wide"))
        raise
    eventually(lambda: responses()[-1] == "own", "the server's return")
    eventually(lambda: "kube-apiserver" in cluster.kubectl("top", "pods", "-n=kube-system"), "the components' usage")
