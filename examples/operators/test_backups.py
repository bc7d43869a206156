"""Tests of the operator in `backups.py`: each has a cluster of its own, and the operator runs as its users run it."""

from pathlib import Path

import pytest
from kopf.testing import KopfRunner

pytest_plugins = ["kajitori.testing.fixtures"]
START_S = 180  # on a busy machine, the operator takes long to import the kubernetes package
HERE = Path(__file__).parent
BACKUP = """
apiVersion: example.com/v1
kind: Backup
metadata: {name: shop}
spec: {database: shop, schedule: "0 3 * * *"}
"""


@pytest.fixture
def operator(cluster):
    cluster.apply(HERE / "definition.yaml")
    with KopfRunner(["run", "--all-namespaces", str(HERE / "backups.py")]) as runner:
        yield runner
    assert runner.exit_code == 0, runner.output


def test_a_backup_has_a_cron_job_that_follows_it(cluster, operator):
    cluster.apply(BACKUP)
    cluster.until("cronjob", "shop", lambda found: found["spec"]["schedule"] == "0 3 * * *", within_s=START_S)
    cluster.apply(BACKUP.replace("0 3", "0 4"))
    cluster.until("cronjob", "shop", lambda found: found["spec"]["schedule"] == "0 4 * * *")


def test_backup_status_reports_success(cluster, operator):
    cluster.apply(BACKUP)
    cluster.until("cronjob", "shop", lambda found: found["metadata"]["uid"], within_s=START_S)
    cluster.kubectl("create", "job", "shop-1", "--from=cronjob/shop")
    cluster.until("backup", "shop", lambda found: "lastSuccess" in found.get("status", {}))


def test_every_backup_is_reconciled_under_injected_faults(cluster, operator, chaos):
    for number in range(5):
        cluster.apply(BACKUP.replace("name: shop", f"name: shop-{number}"))
    for number in range(5):
        cluster.until("cronjob", f"shop-{number}", lambda found: found["metadata"]["uid"], within_s=START_S)
