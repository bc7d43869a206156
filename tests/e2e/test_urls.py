"""`why URL` and the dashboard's links beside real requests, for each kind of exposure, address and cluster."""

import json
from functools import partial

import pytest

from tests.e2e.test_rootless import pod, pytestmark, user  # noqa: F401
from tests.support.cluster.own_namespace import obj
from tools.harness.cluster import ROOT, eventually
from tools.harness.ordinary_user import HOME

GATEWAYS = "gateway.networking.k8s.io/v1"


def exposed(name, number):
    """Every kind of exposure of one Service. Only `web` has a pod."""
    ports = [{"port": 81 + number, "targetPort": 8080, "nodePort": 30100 + number}]
    yield obj("Service", name, spec={"type": "LoadBalancer", "selector": {"app": name}, "ports": ports})
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": name, "port": {"number": 81 + number}}}}
    rules = [{"host": f"{name}.{domain}", "http": {"paths": [path]}} for domain in ("localhost", "example.test")]
    yield obj("Ingress", name, "networking.k8s.io/v1", spec={"rules": rules})
    listeners = [{"name": "own", "protocol": "HTTP", "port": 8090}]
    listeners += [{"name": "shared", "protocol": "HTTP", "port": 80, "hostname": f"{name}.gate.localhost"}]
    yield obj("Gateway", name, GATEWAYS, spec={"gatewayClassName": "kajitori", "listeners": listeners})
    backends = [{"backendRefs": [{"name": name, "port": 81 + number}]}]
    yield obj("HTTPRoute", name, GATEWAYS, spec={"parentRefs": [{"name": name}], "rules": backends})


@pytest.mark.parametrize("kind", ["default", "named", "rootless"])
def test_why_and_links_agree_with_real_requests(user, kind):  # noqa: F811
    run = user.run if kind == "rootless" else user.machine.run
    options = {"default": ["--nodes=2"], "named": ["--publish=8200:30100"], "rootless": ["--nodes=2"]}[kind]
    kajitori = partial(run, "env", *["KAJITORI_NAME=urls"] * (kind == "named"), "kajitori")
    kajitori("up", "--detach", "--wait", *options)
    kajitori("image", "load", f"{HOME}/busybox.tar")
    run("tee", f"{HOME}/config", stdin=kajitori("kubeconfig").stdout)
    kubectl = partial(run, "kubectl", f"--kubeconfig={HOME}/config")
    streams = obj("ConfigMap", "tcp-services", data={"9000": "default/web:81", "9001": "default/gone:82"})
    streams["metadata"]["namespace"] = "kube-system"
    web = pod(
        "web", spec={"nodeName": "node-1", "hostname": "server"}, ports=[{"containerPort": 8080, "hostPort": 8099}]
    )
    items = [web, streams, *exposed("web", 0), *exposed("gone", 1)]
    eventually(lambda: kubectl("get", "serviceaccount", "default", check=False).stdout, "the default account")
    kubectl("apply", "-f-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    kubectl("wait", "--for=condition=Ready", "pod/web", "--timeout=120s")
    kubectl("wait", "--for=condition=Programmed", "gateway", "--all", "--timeout=120s")

    run("python", str(ROOT / "tests/support/network/compare_urls.py"), f"{HOME}/config")
    ingress, gateway = (kubectl("get", each, "web", "--no-headers").stdout.split() for each in ("ingress", "gateway"))
    assert run("curl", "-s", "-H", "Host: web.localhost", f"{ingress[3]}:{ingress[4]}").stdout == "hello\n"
    address = gateway[2].partition(",")[0]
    assert run("curl", "-s", address if ":" in address else f"{address}:8090").stdout == "hello\n"
    # The comparison has also sent a pod to the Service without endpoints.
    assert "Unserved" in kubectl("get", "--raw", "/api/v1/namespaces/default/pods/web/log/network").stdout
