"""A drain fails no Job unannounced, and does not give up on a healthy one. The Job controller is the judge."""

import pytest

from kajitori.api.kinds.batch import JOB
from kajitori.api.kinds.core import POD
from kajitori.api.meta import condition_is, name_of, uid_of
from kajitori.app.commands.node_drain import plan_removal
from kajitori.kit.errors import CommandError
from kajitori.sim.behaviour import KEY, NAME, NAMESPACE
from tests.support.rolling import TWO, Command, cordoned, deploy, new_run, pods
from tests.why.catalogue.manifests import app, doc

pytestmark = pytest.mark.sweep

INDEXED = "completionMode: Indexed, completions: 2, parallelism: 2"
DISRUPTION = "onPodConditions: [{type: DisruptionTarget}]"


def behaviour(*rules):
    return doc("ConfigMap", f"{NAMESPACE}/{NAME}") | {"data": {KEY: f"pods: [{', '.join(rules)}]"}}


def policy(*rules):
    return f"podFailurePolicy: {{rules: [{', '.join(f'{{action: {each}}}' for each in rules)}]}}"


def codes(operator, value):
    return f"onExitCodes: {{operator: {operator}, values: [{value}]}}"


async def start_job(machines, spec, runs_for="1h"):
    """Its containers ignore SIGTERM."""
    await machines.cluster.apply([behaviour(f"{{runsFor: {runs_for}, stopsAfter: 1h}}")])
    await deploy(machines, app(kind="Job", spec=spec))


async def read_job(machines):
    return await machines.get(JOB, "web", "default")


FATAL = {
    "backoffLimit: 0": "by its backoffLimit of 0",
    "backoffLimit: 1, parallelism: 2": "by its backoffLimit of 1",
    "backoffLimit: 0, podReplacementPolicy: Failed": "by its backoffLimit of 0",
    f"{INDEXED}, backoffLimitPerIndex: 0": "its index",
    f"{INDEXED}, backoffLimitPerIndex: 5, backoffLimit: 1": "by its backoffLimit of 1",
    f"{INDEXED}, backoffLimitPerIndex: 5, {policy(f'FailIndex, {DISRUPTION}')}": "its index",
    policy(f"FailJob, {DISRUPTION}"): "by its podFailurePolicy",
    policy(f"FailJob, {codes('NotIn', 143)}", f"Ignore, {DISRUPTION}"): "by its podFailurePolicy",
    "backoffLimit: 0, " + policy(f"Ignore, {codes('In', 143)}"): "by its backoffLimit of 0",
}
SURVIVING = [
    "backoffLimit: 1",
    "backoffLimit: 2, parallelism: 2",
    f"{INDEXED}, backoffLimitPerIndex: 1",
    f"{INDEXED}, backoffLimitPerIndex: 0, {policy(f'Ignore, {DISRUPTION}')}",
    "backoffLimit: 0, " + policy(f"Ignore, {DISRUPTION}", f"FailJob, {codes('NotIn', 143)}"),
    policy(f"FailJob, {codes('In', 42)}"),
]


@pytest.mark.parametrize("spec", [*FATAL, *SURVIVING])
async def test_the_plan_names_exactly_the_jobs_that_a_forced_drain_fails(machines, capsys, spec):
    await start_job(machines, spec)
    await machines.finish(new_run(machines, drain=True).preview())
    remarks = [each for each in capsys.readouterr().err.splitlines() if each.startswith(f"{TWO}: ")]
    assert bool(remarks) == (spec in FATAL) and all(FATAL[spec] in each for each in remarks)
    await Command(machines).roll(drain=True, force=True, only=[TWO], settle_s=0)
    assert condition_is(await read_job(machines), "Failed") == (spec in FATAL)
    assert ("warning: Job default/web has failed" in capsys.readouterr().err) == (spec in FATAL)


async def test_no_pod_is_evicted_before_such_a_job_has_finished(machines, capsys):
    await start_job(machines, "backoffLimit: 0", "200s")
    await deploy(machines, app(name="bystander"))
    before, command = list(map(uid_of, await pods(machines))), Command(machines)
    with pytest.raises(CommandError, match=r"not removed: pod default/web-\w+ must finish first"):
        await machines.finish(plan_removal(machines, machines.clock, TWO))
    with pytest.raises(CommandError, match=r"gave up .* pod default/web-\w+ must finish first"):
        await command.roll(drain=True, only=[TWO], timeout_s=20)
    assert "raise --timeout" in capsys.readouterr().err
    assert list(map(uid_of, await pods(machines))) == before and not command.calls and not await cordoned(machines)
    await command.roll(drain=True, only=[TWO], settle_s=0)
    assert condition_is(await read_job(machines), "Complete") and command.calls == [TWO]


@pytest.mark.parametrize("spec", ["backoffLimit: 1", "completionMode: Indexed, backoffLimitPerIndex: 1"])
async def test_earlier_failures_count(machines, capsys, spec):
    await start_job(machines, spec)
    await machines.delete(POD, name_of((await pods(machines))[0]), "default")
    await machines.cluster.advance(30)
    await machines.finish(new_run(machines, drain=True).preview())
    assert "must finish first" in capsys.readouterr().err


async def test_a_job_of_short_tasks_is_healthy(machines):
    await start_job(machines, "completions: 500, parallelism: 3")

    async def shorten(_):
        await machines.cluster.apply([behaviour("{startsAfter: 3s, runsFor: 6s}")])
        await machines.cluster.advance(60)

    await Command(machines, shorten).roll(drain=True, only=[TWO], timeout_s=60, settle_s=15)
    assert 0 < (await read_job(machines))["status"]["succeeded"] < 500


async def test_a_pod_that_never_starts_is_missed_although_its_job_completes_other_tasks(machines):
    await start_job(machines, "completionMode: Indexed, completions: 500, parallelism: 2")
    stuck = "{labels: {batch.kubernetes.io/job-completion-index: '0'}, waiting: ImagePullBackOff}"

    async def spoil(_):
        await machines.cluster.apply([behaviour(stuck, "{runsFor: 6s}")])
        await machines.cluster.advance(60)

    with pytest.raises(CommandError, match=r"Job default/web has \d of \d"):
        await Command(machines, spoil).roll(drain=True, only=[TWO], timeout_s=30, settle_s=15)
    assert (await read_job(machines))["status"]["succeeded"]
