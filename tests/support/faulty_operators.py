"""Eight operators of the kind Database, each with one bug that shows only after a fault, and their tests.

    python -S faulty_operators.py faulty|corrected|test NAME

The kinds of bug are those in Sieve's list (github.com/sieve-project/sieve, docs/bugs.md). This program imports little,
because an exploration starts it hundreds of times.
"""

import base64
import json
import os
import re
import ssl
import sys
import time
from contextlib import closing
from functools import partial
from http.client import HTTPSConnection
from pathlib import Path

DATABASES = "/apis/example.com/v1/namespaces/default/databases"
DB = f"{DATABASES}/db"
SECRETS, CONFIG_MAPS, CLAIMS, PODS = (
    f"/api/v1/namespaces/default/{plural}" for plural in ("secrets", "configmaps", "persistentvolumeclaims", "pods")
)
SCHEMA = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
CRD = {
    "group": "example.com",
    "scope": "Namespaced",
    "names": {"plural": "databases", "kind": "Database"},
    "versions": [{"name": "v1", "served": True, "storage": True, "schema": SCHEMA}],
}
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
POD = {"containers": [{"name": "db", "image": "db:1"}], "terminationGracePeriodSeconds": 0}
PASSWORD = "correct horse"


class Api:
    def __init__(self):
        kubeconfig = Path(os.environ["KUBECONFIG"])
        fields = dict(re.findall(r'([\w-]+)"?: "?([^\s"]+)', kubeconfig.read_text()))
        ca, *pair = (
            base64.b64decode(fields[f"{name}-data"])
            for name in ("certificate-authority", "client-certificate", "client-key")
        )
        pem = kubeconfig.with_suffix(".pem")
        pem.write_bytes(b"".join(pair))
        context = ssl.create_default_context(cadata=ca.decode())
        context.load_cert_chain(pem)
        self._connect = partial(HTTPSConnection, fields["server"].removeprefix("https://"), context=context)
        self._connection = self._connect()

    def watch(self, path, version):
        with closing(self._connect()) as connection:
            connection.request("GET", f"{path}?watch=true&resourceVersion={version}")
            yield from map(json.loads, connection.getresponse())

    def send(self, method, path, body=None):
        """None for 404. Raises OSError."""
        media = "application/merge-patch+json" if method == "PATCH" else "application/json"
        self._connection.request(method, path, body and json.dumps(body), {"Content-Type": media})
        response = self._connection.getresponse()
        text = response.read()
        if response.status >= 300 and response.status != 404:
            raise OSError(f"{method} {path}: {response.status}")
        return json.loads(text) if response.status < 300 else None

    def get(self, path):
        return self.send("GET", path)

    def create(self, kind, name, labels=None, **fields):
        return self.send("POST", kind, {"metadata": {"name": name, "labels": labels}, **fields})

    def ensure(self, kind, name, labels=None, **fields):
        return self.get(f"{kind}/{name}") or self.create(kind, name, labels, **fields)


# Intermediate states: the first of two writes makes the operator believe that both are done.


def missing_secret(api, db, corrected):
    if corrected or not api.get(f"{SECRETS}/tls"):
        api.ensure(SECRETS, "tls", stringData={"key": os.urandom(8).hex()})
        api.ensure(SECRETS, "internal-tls", stringData={"key": os.urandom(8).hex()})


def leaked_claim(api, db, corrected):
    if db["spec"]["size"] == 1:
        api.ensure(CLAIMS, "data", spec=CLAIM)
    elif corrected or "status" not in db:
        api.send("PATCH", DB, {"status": {"scaledDown": True}})
        api.send("DELETE", f"{CLAIMS}/data")


def unfinished_update(api, db, corrected):
    size = db["spec"]["size"]
    secret = {"stringData": {"password": f"{PASSWORD} {size}"}}
    api.ensure(SECRETS, "login", **secret)
    if size > 1 and (corrected or "status" not in db):
        api.send("PATCH", DB, {"status": {"size": size}})
        api.send("PATCH", f"{SECRETS}/login", secret)


def skipped_restart(api, db, corrected):
    config = {"size": str(db["spec"]["size"])}
    has_changed = api.ensure(CONFIG_MAPS, "db", data=config)["data"] != config
    api.send("PATCH", f"{CONFIG_MAPS}/db", {"data": config})
    is_outdated = api.ensure(PODS, "db", config, spec=POD)["metadata"]["labels"] != config
    if is_outdated if corrected else has_changed:
        api.send("DELETE", f"{PODS}/db")
        api.create(PODS, "db", config, spec=POD)


# Intermediate states: the operator cannot repeat its first write.


def duplicate(api, db, corrected):
    if "status" not in db:
        existing = api.get(PODS)["items"] if corrected else []
        pod = existing[0] if existing else api.send("POST", PODS, {"metadata": {"generateName": "db-"}, "spec": POD})
        api.send("PATCH", DB, {"status": {"pod": pod["metadata"]["name"]}})


def stuck(api, db, corrected):
    if "status" not in db:
        (api.ensure if corrected else api.create)(SECRETS, "ca")
        api.send("PATCH", DB, {"status": {"ready": True}})


# Unobserved states. These operators also run when there is no Database.


def missed_deletion(api, db, corrected, event):
    if db:
        api.ensure(CLAIMS, "data", spec=CLAIM)
    elif corrected or event == "DELETED":
        api.send("DELETE", f"{CLAIMS}/data")


def reused_name(api, db, corrected, event):
    """Identifies the Database by its name, as the operators with stale-state bugs do."""
    owner = db and {"owner": db["metadata"]["uid"]}
    if not db or (api.ensure(SECRETS, "login", owner)["metadata"]["labels"] != owner and corrected):
        api.send("DELETE", f"{SECRETS}/login")
    if db:
        api.ensure(SECRETS, "login", owner)


STEPS = {
    "missing_secret": "create",
    "leaked_claim": "create resize",
    "unfinished_update": "create resize",
    "skipped_restart": "create resize",
    "duplicate": "create",
    "stuck": "create",
    "missed_deletion": "create delete",
    "reused_name": "create delete create",
}


def run_operator(api, name, corrected):
    def reconcile(db, event):
        if "delete" in STEPS[name]:
            globals()[name](api, db, corrected, event)
        elif db:
            globals()[name](api, db, corrected)

    while True:
        try:
            if listed := api.get(DATABASES):
                reconcile(next(iter(listed["items"]), None), "")
                version = listed["metadata"]["resourceVersion"]
                for event in api.watch(DATABASES, version):
                    if event["type"] == "ERROR":
                        break
                    reconcile(api.get(DB), event["type"])
        except OSError as error:
            sys.stderr.write(f"{error}\n")
        time.sleep(0.1)


def run_test(api, name):
    api.create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", "databases.example.com", spec=CRD)
    while not api.get(DATABASES):
        time.sleep(0.02)
    new = {"apiVersion": "example.com/v1", "kind": "Database", "metadata": {"name": "db"}, "spec": {"size": 1}}
    requests = {
        "create": ("POST", DATABASES, new),
        "resize": ("PATCH", DB, {"spec": {"size": 2}}),
        "delete": ("DELETE", DB),
    }
    for step in STEPS[name].split():
        assert api.send(*requests[step])


if __name__ == "__main__":
    if sys.argv[1] == "test":
        run_test(Api(), sys.argv[2])
    else:
        run_operator(Api(), sys.argv[2], sys.argv[1] == "corrected")
