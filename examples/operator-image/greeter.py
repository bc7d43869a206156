"""An operator that keeps a ConfigMap for each Greeting. It runs in a pod, with that pod's ServiceAccount."""

import json
import ssl
import urllib.request
from pathlib import Path

ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
TLS = ssl.create_default_context(cafile=ACCOUNT / "ca.crt")


def send(method, path, body=None):
    headers = {
        "Authorization": f"Bearer {(ACCOUNT / 'token').read_text()}",
        "Content-Type": "application/apply-patch+yaml",
    }
    data = body and json.dumps(body).encode()
    request = urllib.request.Request(f"https://kubernetes.default.svc{path}", data, headers, method=method)
    return urllib.request.urlopen(request, context=TLS)


def reconcile(greeting):
    name, namespace, uid = (greeting["metadata"][field] for field in ("name", "namespace", "uid"))
    owner = {"apiVersion": greeting["apiVersion"], "kind": greeting["kind"], "name": name, "uid": uid}
    config_map = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": name, "ownerReferences": [owner]},
        "data": {"text": f"Hello, {greeting['spec']['to']}!"},
    }
    send(
        "PATCH", f"/api/v1/namespaces/{namespace}/configmaps/{name}?fieldManager=greeter&force=true", config_map
    ).close()


while True:  # a new watch begins with all existing objects
    for event in map(json.loads, send("GET", "/apis/example.com/v1/greetings?watch=true")):
        if event["type"] in ("ADDED", "MODIFIED"):
            reconcile(event["object"])
