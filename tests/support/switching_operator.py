"""An operator that deletes a Secret when its cached Database says so, after it has updated a cached ConfigMap.

    python -S switching_operator.py setup|test|operator

If the ConfigMap is outdated too, its update conflicts, and the Secret survives.
"""

import sys
import time
from contextlib import suppress

from faulty_operators import CONFIG_MAPS, CRD, DATABASES, DB, SECRETS, Api

SECRET = f"{SECRETS}/tls"


def reconcile(api, db):
    cached = {each["metadata"]["name"]: each for each in api.get(f"{CONFIG_MAPS}?resourceVersion=0")["items"]}
    settings = cached.get("settings") or api.create(CONFIG_MAPS, "settings")
    api.send("PUT", f"{CONFIG_MAPS}/settings", settings | {"data": {"tls": str(db["tls"])}})
    if db["tls"]:
        api.ensure(SECRETS, "tls")
    else:
        api.send("DELETE", SECRET)


def run_operator(api):
    while True:
        for db in api.get(f"{DATABASES}?resourceVersion=0")["items"]:
            with suppress(OSError):
                reconcile(api, db)
        time.sleep(0.6)


def set_up(api):
    api.create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", "databases.example.com", spec=CRD)
    while not api.get(DATABASES):
        time.sleep(0.02)


def run_test(api):
    db = {"apiVersion": "example.com/v1", "kind": "Database", "metadata": {"name": "db"}, "tls": True}
    api.send("POST", DATABASES, db)
    wait_for_secret(api, exists=True)
    for tls in (False, True):
        api.send("PATCH", DB, {"tls": tls})
        wait_for_secret(api, exists=tls)


def wait_for_secret(api, exists):
    while bool(api.get(SECRET)) != exists:
        time.sleep(0.05)


if __name__ == "__main__":
    {"setup": set_up, "test": run_test, "operator": run_operator}[sys.argv[1]](Api())
