"""Whole clusters in virtual time."""

import pytest

from kajitori.api.kinds.batch import JOB
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import condition_is
from kajitori.testing.simulated import simulated_cluster

HOURLY = """
apiVersion: batch/v1
kind: CronJob
metadata: {name: hourly}
spec:
  schedule: "0 * * * *"
  successfulJobsHistoryLimit: 30
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: b}]}}}}
"""


@pytest.mark.unsampled
async def test_a_day_has_all_its_jobs_and_its_nodes_stay_ready():
    async with simulated_cluster(nodes=1, heartbeat_s=600) as cluster:
        await cluster.apply(HOURLY)
        await cluster.advance(hours=24)
        jobs = (await cluster.client.list(JOB)).items
        assert len(jobs) == 24
        assert all(condition_is(job, "Complete") for job in jobs)
        assert condition_is(await cluster.client.get(NODE, "simulated-1"), "Ready")
