"""The example application keeps its data through plain backups, also while its database is under load.

KAJITORI_BACKUPS sets the number of backups under load, KAJITORI_PGBENCH_SCALE the size of the database in units of
15 MB, and KAJITORI_PROBE_TIMEOUT_S the timeout of the probes.
"""

import json
import os
import re
import shlex
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

from kajitori.api.times import parse_timestamp
from kajitori.kubelet.runtime.hold import HOLD_MAX_S
from tools.harness.cluster import NOTES, ROOT, TIMEOUT, eventually
from tools.harness.named_cluster import NamedCluster

pytestmark = pytest.mark.e2e

BACKUPS = int(os.environ.get("KAJITORI_BACKUPS", "2"))
SCALE = int(os.environ.get("KAJITORI_PGBENCH_SCALE", "5"))
CLIENT = "export PGPASSWORD=$POSTGRES_PASSWORD PGHOST=127.0.0.1 PGUSER=notes;"
SUMS = (
    "SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(bbalance) FROM pgbench_branches), "
    "(SELECT sum(tbalance) FROM pgbench_tellers), sum(delta), count(*) FROM pgbench_history"
)
"""Each transaction adds one amount to all four tables."""
TRANSACTIONS = "SELECT count(*) FROM pgbench_history"


def in_database(cluster: NamedCluster, script: str) -> str:
    cluster.kubectl("-n", "notes", "rollout", "status", "statefulset/database", TIMEOUT)
    return cluster.kubectl("-n", "notes", "exec", "database-0", "--", "sh", "-ec", f"{CLIENT} {script}")


def query(cluster: NamedCluster, sql: str) -> str:
    return in_database(cluster, f"psql -Atc {shlex.quote(sql)}").strip()


def follow_the_guide(cluster: NamedCluster, heading: str, block: int, archive: Path) -> None:
    section = (ROOT / "docs/guides/backup.md").read_text().partition(f"## {heading}")[2]
    commands = re.findall(r"```sh\n(.*?)```", section, re.DOTALL)[block]
    script = re.sub(r"\S+\.tar\.gz", str(archive), commands)
    cluster.run("env", f"KUBECONFIG={cluster.data_dir / 'kubeconfig'}", "sh", "-ec", script)


@contextmanager
def load_on(cluster: NamedCluster):
    words = ("-n", "notes", "exec", "database-0", "--", "sh", "-c", f"{CLIENT} exec pgbench -n -c 2 -T 3000")
    command = (sys.executable, "-m", "kajitori", "kubectl", *words)
    with subprocess.Popen(command, env=cluster.environment, stdout=subprocess.DEVNULL) as load:
        try:
            eventually(lambda: query(cluster, TRANSACTIONS) != "0", "the first transaction")
            yield
            assert load.poll() is None, "a client has noticed the hold"
        finally:
            load.kill()


def back_up_to(cluster: NamedCluster, archive: Path) -> Path:
    cluster.kajitori("backup", str(archive))
    return archive


def make_scheduled(cluster: NamedCluster) -> Path:
    cluster.kajitori("backups", "now")
    return Path(json.loads(cluster.kajitori("status", "-o", "json").stdout)["backup"]["file"])


@pytest.fixture
def demo(new_cluster: NamedCluster) -> NamedCluster:
    new_cluster.up("--backup-interval=0", "--backup-retention=100")
    new_cluster.run(str(NOTES / "demo.sh"))
    return new_cluster


def test_a_plain_backup_brings_a_deleted_namespace_back_with_its_note(demo: NamedCluster, tmp_path: Path) -> None:
    url = f"http://notes.localhost:{demo.http_port}/"
    curl = ("curl", "-sfL", "--noproxy", "*", "--resolve", f"notes.localhost:{demo.http_port}:127.0.0.1")
    demo.run(*curl, "--data", "text=kept by default", f"{url}notes")
    demo.kajitori("backup", str(archive := tmp_path / "backup.tar.gz"))
    demo.kubectl("delete", "namespace", "notes", TIMEOUT)
    follow_the_guide(demo, "Restore in place", 0, archive)
    eventually(lambda: "kept by default" in demo.run(*curl, url, check=False).stdout, "the note")


def test_postgresql_under_load_has_consistent_sums_and_no_probe_fails(demo, tmp_path, record_property) -> None:
    # One failure restarts the database. The timeout must allow for a busy machine; on an idle one, 1 s works too.
    probe = {
        "periodSeconds": 1,
        "timeoutSeconds": int(os.environ.get("KAJITORI_PROBE_TIMEOUT_S", "10")),
        "failureThreshold": 1,
    }
    containers = [{"name": "postgres", "livenessProbe": probe, "readinessProbe": probe}]
    patch = {"spec": {"template": {"spec": {"containers": containers}}}}
    demo.kubectl("-n", "notes", "patch", "statefulset/database", "-p", json.dumps(patch))
    in_database(demo, f"pgbench -i -q -s {SCALE}")

    archives, committed = [], []
    demo.kubectl("-n", "notes", "delete", "events", "--all")
    with load_on(demo):
        for number in range(BACKUPS):
            committed.append(int(query(demo, TRANSACTIONS)))
            archives.append(back_up_to(demo, tmp_path / f"{number}.tar.gz") if number % 2 else make_scheduled(demo))
    events = json.loads(demo.kubectl("-n", "notes", "get", "events", "-o", "json"))["items"]
    holds = [each for each in events if each["reason"] == "HeldForCopy"]
    record_property("holds", [each["message"] for each in holds])
    # The patch has restarted the database, so its clients may fail their probes until shortly before the first backup.
    held_s = min(parse_timestamp(each["firstTimestamp"]) for each in holds) - HOLD_MAX_S
    failures = [each for each in events if re.match("(Liveness|Readiness) probe", each["message"])]
    assert not [each["message"] for each in failures if each["involvedObject"]["name"] == "database-0"]
    assert not [each["message"] for each in failures if parse_timestamp(each["lastTimestamp"]) >= held_s]
    assert "HeldForCopy" in demo.kubectl("-n", "notes", "describe", "pod", "database-0")
    restarts = "jsonpath={.status.containerStatuses[0].restartCount}"
    assert demo.kubectl("-n", "notes", "get", "pod", "database-0", "-o", restarts) == "0"

    for archive, before in zip(archives, committed, strict=True):
        follow_the_guide(demo, "Restore one claim", 0, archive)
        *sums, transactions = query(demo, SUMS).split("|")
        assert len(set(sums)) == 1 and int(transactions) >= before, (sums, transactions, before)
