"""Another cluster domain and another CNI plugin, on isolated machines."""

import base64
import json
import os
import shlex
from collections.abc import Iterator

import pytest

from tests.support.cluster.one_node import IMAGE, busybox_archive
from tests.support.cluster.own_namespace import obj
from tools.harness.cluster import TIMEOUT, eventually
from tools.harness.machines import OWN_CNI_DIRECTORIES, Laboratory, Machine, laboratory

pytestmark = [pytest.mark.e2e, pytest.mark.machines, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]

SERVE = "mkdir /www; echo served > /www/index.html; exec httpd -f -p 8080 -h /www"
IPAM = {"type": "host-local", "subnet": "10.244.0.0/24", "routes": [{"dst": "0.0.0.0/0"}]}
PLUGINS = {"ptp": {}, "bridge": {"bridge": "cni0", "isGateway": True, "hairpinMode": True}}


@pytest.fixture
def machines(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Laboratory]:
    with laboratory(tmp_path_factory.mktemp("machines") / f"options-{os.getpid()}", a=2) as found:
        yield found


def deploy(server: Machine, node: str, domain: str) -> None:
    """A pod behind a Service, and an Ingress that reaches it by the Service's full name."""
    ports = [{"containerPort": 8080, "hostPort": 8099}]
    container = {"name": "main", "image": IMAGE, "command": ["sh", "-c", SERVE], "ports": ports}
    spec = {"nodeName": node, "containers": [container], "terminationGracePeriodSeconds": 0}
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": "alias", "port": {"number": 80}}}}
    items = [
        obj("Pod", "web", labels={"app": "web"}, spec=spec),
        obj("Service", "web", spec={"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8080}]}),
        obj(
            "Service",
            "alias",
            spec={"type": "ExternalName", "externalName": f"web.default.svc.{domain}", "ports": [{"port": 80}]},
        ),
        obj("Ingress", "web", "networking.k8s.io/v1", spec={"rules": [{"http": {"paths": [path]}}]}),
    ]
    eventually(lambda: server.kubectl("get", "serviceaccount", "default", check=False), "the service account")
    server.kubectl("apply", "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    server.kubectl("wait", "--for=condition=Ready", "pod/web", TIMEOUT)


def in_pod(server: Machine, *command: str) -> str:
    return eventually(lambda: server.kubectl("exec", "web", "--", *command, check=False), shlex.join(command))


def wait_for_page(machine: Machine, port: int) -> None:
    command = ("curl", "-sm5", "--noproxy", "*", f"{machine.address}:{port}")
    eventually(lambda: machine.run(*command, check=False).stdout == "served\n", f"the page at port {port}")


def test_the_domain_reaches_a_joined_machine_and_is_remembered(machines: Laboratory) -> None:
    server, worker = machines["a1"], machines["a2"]
    server.kajitori("up", "--detach", "--wait", "--cluster-domain", "Corp.Test.")
    command = json.loads(server.kajitori("token", "create", "-o", "json"))["command"]
    worker.run(*shlex.split(command), "--detach", "--wait")
    worker.kajitori("image", "load", str(busybox_archive()))
    deploy(server, "a2", "corp.test")

    assert "search default.svc.corp.test svc.corp.test corp.test" in in_pod(server, "cat", "/etc/resolv.conf")
    assert in_pod(server, "timeout", "10", "wget", "-qO-", "web.default.svc.corp.test") == "served\n"
    for machine in (server, worker):
        wait_for_page(machine, 80)
    payload = in_pod(server, "cat", "/var/run/secrets/kubernetes.io/serviceaccount/token").split(".")[1]
    assert json.loads(base64.urlsafe_b64decode(payload + "=="))["iss"] == "https://kubernetes.default.svc.corp.test"
    assert server.kubectl("get", "--raw=/livez", "--tls-server-name=kubernetes.default.svc.corp.test") == "ok"

    server.kajitori("down", "--grace-period=0")
    assert "was created with corp.test" in server.kajitori("up", "--cluster-domain", "cluster.local", check=False)


@pytest.mark.parametrize("plugin", PLUGINS)
def test_a_plugin_in_the_standard_directories_connects_pods(machines: Laboratory, plugin: str) -> None:
    machine = machines["a1"]
    machine.run("sh", "-ec", OWN_CNI_DIRECTORIES)
    assert "stays NotReady" in machine.run("kajitori", "up", "--detach", "--wait", "--disable", "cni").stderr
    assert "NotReady" in machine.kubectl("get", "nodes")
    for command in (("node", "add"), ("token", "create")):
        assert "only one real node" in machine.kajitori(*command, check=False)

    first = {"type": plugin, "ipMasq": True, "ipam": IPAM} | PLUGINS[plugin]
    chain = [first, {"type": "portmap", "capabilities": {"portMappings": True}}]
    conflist = json.dumps({"cniVersion": "0.4.0", "name": "pods", "plugins": chain})
    machine.run("sh", "-ec", "cat > $0", "/etc/cni/net.d/10-pods.conflist", stdin=conflist)
    machine.kubectl("wait", "--for=condition=Ready", "node/node-1", TIMEOUT)
    machine.kajitori("image", "load", str(busybox_archive()))
    deploy(machine, "node-1", "cluster.local")

    assert in_pod(machine, "timeout", "10", "wget", "-qO-", "web.default.svc.cluster.local") == "served\n"
    for port in (80, 8099):
        wait_for_page(machine, port)
    assert "cni-kajitori" not in machine.run("ip", "link").stdout
    assert "kajitori-masquerade" not in machine.run("nft", "list", "tables").stdout

    machine.kajitori("down", "--purge", "--yes")
    assert "veth" not in machine.run("ip", "link").stdout
    assert machine.run("cat", "/etc/cni/net.d/10-pods.conflist").stdout == conflist
