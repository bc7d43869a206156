"""An operator that reads Databases from a cache, as one built on controller-runtime does, and serves webhooks.

    python -S caching_operator.py setup|test|correct|BUG

It creates one pod per Database, and records that in the status.
"""

import json
import os
import queue
import ssl
import sys
import threading
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingTCPServer

from faulty_operators import CONFIG_MAPS, CRD, DATABASES, DB, POD, PODS, SECRETS, Api

RBAC = "/apis/rbac.authorization.k8s.io/v1/namespaces/default"
CLIENT = {"service": {"namespace": "default", "name": "webhooks", "path": "/review"}}


class Webhook(BaseHTTPRequestHandler):
    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request = review.pop("request")
        if review["kind"] == "ConversionReview":
            objects = [obj | {"apiVersion": request["desiredAPIVersion"], "converted": 1} for obj in request["objects"]]
            response = {"result": {"status": "Success"}, "convertedObjects": objects}
        else:
            response = {"allowed": request["name"] != "invalid"}
        body = json.dumps(review | {"response": {"uid": request["uid"], **response}}).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def serve_webhooks():
    folder = Path(os.environ["TMPDIR"], "k8s-webhook-server/serving-certs")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "tls.crt", folder / "tls.key")
    ThreadingTCPServer.allow_reuse_address = True
    server = ThreadingTCPServer(("127.0.0.1", int(os.environ["KAJITORI_WEBHOOK_PORT"])), Webhook)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()


def reconcile(api, db, bug):
    if "status" in db:
        for pod in api.get(PODS)["items"][1:] if bug == "deletes_surplus" else ():
            api.send("DELETE", f"{PODS}/{pod['metadata']['name']}")
        return
    if bug in ("trusts_cache", "deletes_surplus") or not api.get(PODS)["items"]:
        api.send("POST", PODS, {"metadata": {"generateName": "db-"}, "spec": POD})
    elif bug == "gives_up":
        return
    api.send("PUT", DB, db | {"status": {"ready": True}})


def run_operator(api, bug):
    serve_webhooks()
    with suppress(OSError):
        api.get(SECRETS)
    listed = api.get(f"{DATABASES}?resourceVersion=0")
    db = next(iter(listed["items"]), None)
    if db and bug == "exits":
        sys.exit(3)
    while db and bug == "loops":
        api.send("PATCH", DB, {"status": {"ready": True, "at": time.time()}})
        time.sleep(0.1)
    events = queue.Queue()
    watch = api.watch(DATABASES, listed["metadata"]["resourceVersion"])
    threading.Thread(target=lambda: list(map(events.put, watch)), daemon=True).start()
    Path(os.environ["KAJITORI_RUN_DIR"], "ready").touch()
    while True:
        try:
            if db:
                reconcile(api, db, bug)
        except OSError:
            time.sleep(20 if bug == "retries_late" else 0)
        with suppress(queue.Empty):
            event = events.get(timeout=0.5)
            if event["type"] == "ERROR":
                sys.exit(1)
            db = event["object"]


def set_up(api):
    versions = [*CRD["versions"], CRD["versions"][0] | {"name": "v2", "storage": False}]
    conversion = {"strategy": "Webhook", "webhook": {"clientConfig": CLIENT, "conversionReviewVersions": ["v1"]}}
    spec = CRD | {"versions": versions, "conversion": conversion}
    api.create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", "databases.example.com", spec=spec)
    rules = [
        {"apiGroups": ["example.com"], "resources": ["databases"], "verbs": ["*"]},
        {"apiGroups": [""], "resources": ["pods"], "verbs": ["list", "create", "delete"]},
    ]
    api.create(f"{RBAC}/roles", "manager", rules=rules)
    subjects = [{"kind": "ServiceAccount", "name": "default"}]
    api.create(f"{RBAC}/rolebindings", "manager", roleRef={"kind": "Role", "name": "manager"}, subjects=subjects)
    while not api.get(DATABASES):
        time.sleep(0.02)


def run_test(api):
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"], "operations": ["CREATE"]}
    webhook = {"name": "check.example.com", "clientConfig": CLIENT, "rules": [rule], "sideEffects": "None"}
    webhooks = [webhook | {"admissionReviewVersions": ["v1"]}]
    api.create("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations", "check", webhooks=webhooks)
    with suppress(OSError):
        api.create(CONFIG_MAPS, "invalid")
    assert not api.get(f"{CONFIG_MAPS}/invalid")
    api.create(CONFIG_MAPS, "valid")
    api.send("POST", DATABASES, {"apiVersion": "example.com/v1", "kind": "Database", "metadata": {"name": "db"}})
    assert api.get(DB.replace("v1", "v2"))["converted"]


if __name__ == "__main__":
    {"setup": set_up, "test": run_test}.get(sys.argv[1], lambda api: run_operator(api, sys.argv[1]))(Api())
