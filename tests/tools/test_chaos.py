"""Fixed seeds of `./run chaos`, the scenarios that it has found, and mistakes that its invariants must catch."""

import subprocess
import sys
from pathlib import Path
from pkgutil import resolve_name

import pytest

from kajitori.controllers.replicaset import Plan
from tools.chaos.controllers.fields import fields_set_by, unset_fields
from tools.chaos.controllers.planted_bugs import planted, read_bugs
from tools.chaos.controllers.reduction import reduce
from tools.chaos.controllers.scenario import Scenario, read_scenario
from tools.chaos.controllers.simulation import started_simulation

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]


def chaos(*arguments):
    """This runs in its own process, where the order of sets belongs to the seed."""
    command = [sys.executable, "-m", "tools.chaos", *map(str, arguments)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.splitlines()


@pytest.mark.parametrize("first", [0, 20])
def test_seeds_violate_no_invariant_and_repeat_exactly(first):
    results = chaos("--seed", first, "--seeds", 20)
    assert chaos("--seed", first + 18, "--seeds", 2)[:2] == results[18:20]


def test_found_faults_stay_fixed():
    files = sorted(ROOT.glob("tests/controllers/faults/found/*.yaml"))
    assert len(chaos("--replay", *files)) == len(files)


def test_node_violates_no_invariant():
    assert len(chaos("--part", "node", "--days", 4, "--deeds", 10)) == 4


def create(kind, **spec):
    return {"do": "create", "obj": {"kind": kind, "metadata": {"name": "a"}, "spec": spec}}


def template(image="app:1", **spec):
    return {"metadata": {"labels": {"app": "a"}}, "spec": {"containers": [{"name": "a", "image": image}], **spec}}


WAIT = {"do": "wait", "seconds": 10}
WORKLOAD = {"replicas": 2, "selector": {"matchLabels": {"app": "a"}}, "template": template()}
ROLLOUT = [
    create("Deployment", **WORKLOAD),
    WAIT,
    {"do": "patch", "kind": "Deployment", "target": "a", "patch": {"spec": {"template": template("app:2")}}},
]
RECREATE = [create("Deployment", **WORKLOAD, strategy={"type": "Recreate"}), *ROLLOUT[1:]]
JOB = [create("Job", completions=2, template=template(restartPolicy="Never"))]
STORAGE = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}


def mounted(**volume):
    container = {"name": "a", "image": "app:1", "volumeMounts": [{"name": "a", "mountPath": "/a"}]}
    return [
        create("PersistentVolume", capacity={"storage": "1Gi"}, **STORAGE, **volume),
        create("PersistentVolumeClaim", resources={"requests": {"storage": "1Gi"}}, **STORAGE),
        create("Pod", containers=[container], volumes=[{"name": "a", "persistentVolumeClaim": {"claimName": "a"}}]),
        WAIT,
    ]


DELETED_NODE = [
    *mounted(csi={"driver": "disks.example.com", "volumeHandle": "a"}),
    {"do": "lose_node", "name": 0},
    {"do": "delete_node", "name": 0},
    {"do": "wait", "seconds": 100},
]
CLAIM = {"kind": "PersistentVolumeClaim", "target": "a"}
DELETED_CLAIM = [*mounted(hostPath={"path": "/a"}, persistentVolumeReclaimPolicy="Recycle"), {"do": "delete", **CLAIM}]


async def nothing(*_):
    return None


def one_too_many(owner, pods, *_):
    return Plan(create=max(0, owner["spec"]["replicas"] + 1 - len(pods.active)), delete=[])


@pytest.mark.parametrize(
    ("target", "mistake", "steps", "invariant"),
    [
        ("replicaset.plan", one_too_many, ROLLOUT[:1], "no surplus pod"),
        ("replicaset.plan", lambda *_: Plan(0, []), [], "a bystander works"),
        ("deployment.scaling.max_surge", lambda _: 2, ROLLOUT, "rollout respects max surge"),
        ("deployment.scaling.max_unavailable", lambda _: 2, ROLLOUT, "rollout respects max unavailable"),
        (
            "deployment.controller.DeploymentController._old_pods_run",
            lambda *_: False,
            RECREATE,
            "recreate waits for old pods",
        ),
        ("job.plan._is_complete", lambda *_: True, JOB, "job counts each pod once"),
        ("job.plan._is_complete", lambda *_: False, JOB, "job ends"),
        ("job.plan._is_complete", None, JOB, "no internal error (TypeError in plan)"),
        ("statefulset.plan._missing", lambda _: (), [create("StatefulSet", **WORKLOAD)], "statefulset converges"),
        ("volumes.attach_plan.UNMOUNT_TIMEOUT_S", 1, DELETED_NODE, "no detach under a pod"),
        ("volumes.users.ClaimUsers.find", nothing, DELETED_CLAIM, "claim outlives its pods"),
        ("volumes.users.ClaimUsers.find", nothing, DELETED_CLAIM, "no wipe under a pod"),
    ],
)
async def test_planted_mistake_violates_its_invariant(monkeypatch, target, mistake, steps, invariant):
    violations = []
    async with started_simulation() as simulation:
        monkeypatch.setattr(f"kajitori.controllers.{target}", mistake)
        await simulation.run(Scenario(0, steps), violations.append)
    assert invariant in [each.invariant for each in violations]


def test_every_planted_bug_applies_and_is_repaired():
    bugs = read_bugs()

    def codes():
        return {resolve_name(f"kajitori.{bug.function}").__code__ for bug in bugs}

    sound = codes()
    with planted(bugs):
        assert codes().isdisjoint(sound)
    assert codes() == sound and len(bugs) == 40


def test_step_that_never_ends_is_reported_with_its_stack():
    program = """if True:
        from kajitori.controllers import replicaset
        from tools.chaos.controllers.isolation import Scenario, isolated_runs
        def count_for_ever(*_):
            sum(range(2**62))
        with isolated_runs() as run:
            replicaset.plan = count_for_ever
            print(*run(Scenario(0, [])))"""
    output = subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, text=True)
    assert output.startswith("bounded work") and "count_for_ever" in output


def test_reduction_keeps_only_the_steps_and_fields_that_matter(tmp_path):
    def still_fails(scenario):
        return "completions" in str(scenario.steps) and DELETED_CLAIM[-1] in scenario.steps

    file = tmp_path / "short.yaml"
    file.write_text(reduce(Scenario(7, [*ROLLOUT, *JOB, *DELETED_CLAIM, WAIT]), still_fails).to_yaml())
    assert read_scenario(file) == Scenario(7, [create("Job", completions=2, template=template()), DELETED_CLAIM[-1]])


def test_fields_that_no_scenario_sets_are_listed():
    asked = {"JobSpec.completions", "JobSpec.suspend", "PodSpec.affinity", "Affinity.podAffinity", "Job.status"}
    assert asked & set(unset_fields(fields_set_by(Scenario(0, JOB)))) == {"JobSpec.suspend", "PodSpec.affinity"}
