"""A few short simulated days with faults; `./run chaos` runs longer ones."""

import os
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from kajitori.api.kinds.batch import JOB
from kajitori.testing.cluster import ControlPlane
from kajitori.testing.faults import Asked
from tools.chaos.invariants import REQUESTS_PER_MINUTE_MAX, Invariants
from tools.chaos.users import PLAY

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]


@pytest.mark.parametrize(("part", "seed"), [*(("loops", seed) for seed in range(8)), *(("node", s) for s in range(4))])
def test_chaos_run_violates_no_invariant(part: str, seed: int) -> None:
    """This runs in its own process, where the order of sets belongs to the seed."""
    command = [sys.executable, "-m", "tools.chaos", "--part", part, "--seed", str(seed), "--deeds", "10"]
    done = subprocess.run(command, cwd=ROOT, env={**os.environ, "PYTHONHASHSEED": "0"}, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


@asynccontextmanager
async def judged() -> AsyncIterator[tuple[ControlPlane, Invariants]]:
    async with ControlPlane() as plane:
        await plane.add({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": PLAY}})
        invariants = Invariants(plane)
        yield plane, invariants


def owned(kind: str, name: str, owner: dict[str, Any], **fields: Any) -> dict[str, Any]:
    reference = {k: owner[k] for k in ("apiVersion", "kind")} | {
        "name": owner["metadata"]["name"],
        "uid": owner["metadata"]["uid"],
        "controller": True,
    }
    meta = {"name": name, "namespace": PLAY, "labels": {"app": "web"}, "ownerReferences": [reference]}
    return {"apiVersion": "v1", "kind": kind, "metadata": meta, **fields}


TEMPLATE = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}}


async def test_excess_pod_is_reported() -> None:
    async with judged() as (plane, invariants):
        spec = {"replicas": 1, "selector": {"matchLabels": {"app": "web"}}, "template": TEMPLATE}
        meta = {"name": "web", "namespace": PLAY}
        owner = await plane.add({"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": meta, "spec": spec})
        await plane.add(owned("Pod", "a", owner, spec=TEMPLATE["spec"]))
        await plane.virtual.advance(1000)
        invariants.check()
        assert invariants.broken == []
        await plane.add(owned("Pod", "b", owner, spec=TEMPLATE["spec"]))
        await plane.settle()
        invariants.check()

    assert [invariant.partition(": ")[2] for invariant in invariants.broken] == [
        "replica set web has 2 pods, 1 are allowed"
    ]


async def test_excess_success_is_reported() -> None:
    async with judged() as (plane, invariants):
        template = {"spec": {"restartPolicy": "Never", "containers": TEMPLATE["spec"]["containers"]}}
        job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "work", "namespace": PLAY}}
        await plane.add({**job, "spec": {"completions": 3, "template": template}, "status": {"succeeded": 1}})
        await plane.settle()
        invariants.check()

    assert "job counts 1 successes, 0 pods have succeeded" in invariants.broken[0]


@pytest.mark.parametrize(("completions", "reported"), [(0, []), (3, ["job is complete with 0 of 3 successes"])])
async def test_complete_job_is_checked_against_its_size_at_completion(completions: int, reported: list[str]) -> None:
    async with judged() as (plane, invariants):
        template = {"spec": {"restartPolicy": "Never", "containers": TEMPLATE["spec"]["containers"]}}
        spec = {"completionMode": "Indexed", "completions": completions, "template": template}
        job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "work", "namespace": PLAY}, "spec": spec}
        await plane.add({**job, "status": {"conditions": [{"type": "Complete", "status": "True"}]}})
        await plane.client.patch(JOB, "work", {"spec": {"completions": 6, "parallelism": 6}}, PLAY)
        await plane.settle()
        invariants.check()

    assert [invariant.partition(": ")[2] for invariant in invariants.broken] == reported


async def test_hot_loop_is_reported() -> None:
    async with judged() as (plane, invariants):
        for _ in range(REQUESTS_PER_MINUTE_MAX):
            invariants.asked(Asked(plane.virtual.now(), "POST", "/api/v1/pods"))

    assert "1500 requests in a minute, 1500 of them POST /api/v1/pods" in invariants.broken[0]
