"""`rolling` and `node remove` name the pods that cannot return, and succeed only if the applications run."""

import json

import pytest

from kajitori.api.kinds.apps import DEPLOYMENT
from kajitori.api.kinds.core import CONFIG_MAP, NAMESPACE, NODE, PERSISTENT_VOLUME_CLAIM, POD
from kajitori.api.meta import name_of, uid_of
from kajitori.api.objects.pods import is_ready
from kajitori.app.commands.node_drain import plan_removal, verify_drain
from kajitori.client.discovery import discover_group
from kajitori.kit.errors import CommandError
from kajitori.machines.rolling.progress import read_lease
from kajitori.machines.rolling.replicas import find_shortfalls, read_baseline, read_census
from tests.support.rolling import THREE, TWO, WORKER, Command, budget, cordoned, deploy, new_run, pods, set_cordon
from tests.why.catalogue.manifests import DATA, DATABASES, app, claim, doc, flow, volume

pytestmark = pytest.mark.sweep

PINNED = f"nodeSelector: {{kubernetes.io/hostname: {TWO}}}"
SETTINGS = "envFrom: [{configMapRef: {name: settings}}]"
DISK = [volume("accessModes: [ReadWriteOncePod]"), claim("accessModes: [ReadWriteOncePod]")]


async def restrict(machines, level="restricted"):
    await machines.patch(NAMESPACE, "default", {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": level}}})


def quota(count):
    return doc("ResourceQuota", "few", f"spec: {{hard: {{pods: '{count}'}}}}")


def near(name, kind="podAffinity", key="kubernetes.io/os"):
    term = f"{{topologyKey: {key}, labelSelector: {{matchLabels: {{app: {name}}}}}}}"
    return f"affinity: {{{kind}: {{requiredDuringSchedulingIgnoredDuringExecution: [{term}]}}}}"


def host_path(path):
    return f"volumes: [{{name: data, hostPath: {{path: {path}}}}}]"


def applying(*objects):
    return lambda machines: machines.cluster.apply(objects)


HARMS = {
    "admission rejects it: violates PodSecurity": ([app()], restrict),
    "ResourceQuota few admits 0": ([app(spec="replicas: 2")], applying(quota(1))),
    "PodDisruptionBudget web needs 1 of its 1 pods": ([app()], applying(budget(1))),
    "needs 1 of its 2 pods, and 2 cannot move": ([app(pod=PINNED, spec="replicas: 2")], applying(budget(1))),
    "several PodDisruptionBudgets": ([app(), budget(0)], applying(budget(0) | {"metadata": {"name": "second"}})),
    "untolerated taint": (
        [app(pod=PINNED)],
        lambda machines: machines.patch(NODE, TWO, flow("spec: {taints: [{key: a, effect: NoSchedule}]}")),
    ),
    "were unschedulable": ([app(pod=PINNED)], lambda machines: set_cordon(machines, TWO, True)),
    "is being deleted": (
        [*DISK, app(pod=DATA)],
        lambda machines: machines.delete(PERSISTENT_VOLUME_CLAIM, "data", "default"),
    ),
    "ConfigMap settings does not exist": (
        [doc("ConfigMap", "settings"), app(SETTINGS)],
        lambda machines: machines.delete(CONFIG_MAP, "settings", "default"),
    ),
}


@pytest.mark.parametrize("reason", HARMS)
async def test_a_harm_is_named_before_any_eviction_and_is_real(machines, reason):
    objects, spoil = HARMS[reason]
    await deploy(machines, *objects)
    await spoil(machines)
    await machines.cluster.advance(5)
    before, command = await pods(machines), Command(machines)
    for start in (new_run(machines, drain=True).preview, lambda: command.start(drain=True)):
        with pytest.raises(CommandError, match=f"pod default/web-.*{reason}"):
            await machines.finish(start())
    assert await pods(machines) == before and not command.calls and await read_lease(machines) is None
    with pytest.raises(CommandError, match=r"waiting for the (workloads|pods to leave)"):
        await command.roll(drain=True, force=True, timeout_s=20)
    assert command.calls in ([], [TWO])


CLAIMS = f"volumeClaimTemplates: [{json.dumps(claim())}]"
SPREAD = """topologySpreadConstraints: [{maxSkew: 1, topologyKey: kubernetes.io/hostname,
    whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: web}}, matchLabelKeys: [pod-template-hash]}]"""
HARMLESS = {
    "spreading by revision": ([app(pod=SPREAD)], ""),
    "a full quota": ([quota(2), app(spec="replicas: 2")], ""),
    "a budget that allows one at a time": ([app(spec="replicas: 3"), budget(2)], ""),
    "an exclusive claim": ([*DISK, app(pod=DATA)], "leaves its data in hostPath /data behind"),
    "a claim from a template": ([volume(), app(kind="StatefulSet", spec=CLAIMS)], "leaves its data"),
    "a host path": ([app(pod=host_path("/devices"))], "leaves its data in hostPath /devices behind"),
    "a host path of the system": ([app(pod=host_path("/dev/fuse"))], ""),
    "a socket of the host": ([app(pod=host_path("/srv/socket, type: Socket"))], ""),
    "a host path and a selector": ([app(pod=f"{PINNED}, {host_path('/srv')}")], "fits on no other node"),
    "a host path and a node name": ([app(pod=f"nodeName: {TWO}, {host_path('/srv')}")], "is evicted once"),
    "anti-affinity to the old pod": ([app(pod=near("web", "podAntiAffinity"))], ""),
    "affinity to a later pod": ([app(pod=near("web"), name="a"), app()], ""),
    "its own host port": ([app("ports: [{containerPort: 80, hostPort: 80}]", PINNED)], "fits on no other node"),
    "all tolerations": ([app(pod=f"{PINNED}, tolerations: [{{operator: Exists}}]")], "is evicted once"),
    "a node name": ([app(pod=f"nodeName: {TWO}")], "is evicted once"),
}


@pytest.mark.parametrize("case", HARMLESS)
async def test_a_harmless_drain_replaces_each_pod(machines, capsys, case):
    objects, warning = HARMLESS[case]
    await deploy(machines, *objects)
    before = set(map(uid_of, await pods(machines)))
    await Command(machines).roll(drain=True, only=[TWO], timeout_s=60, settle_s=0)
    warnings = [each for each in capsys.readouterr().err.splitlines() if each.startswith(f"{TWO}: ")]
    assert [warning in each for each in warnings] == [True] * bool(warning), warnings
    assert [is_ready(each) and uid_of(each) not in before for each in await pods(machines)] == [True] * len(before)


async def test_no_pod_is_evicted_while_a_budget_waits_for_another(machines):
    await deploy(machines, app(pod=near("web", "podAntiAffinity")), app(pod=PINNED, name="bystander"), budget(1))
    await machines.patch(DEPLOYMENT, "web", {"spec": {"replicas": 2}}, "default")
    await machines.cluster.advance(5)
    before = list(map(uid_of, await pods(machines)))
    with pytest.raises(CommandError, match="only 1 of 2 healthy pods"):
        await Command(machines).roll(drain=True, timeout_s=20)
    assert list(map(uid_of, await pods(machines))) == before and not await cordoned(machines)


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet"])
async def test_absent_pods_stop_the_run_and_its_repetition_with_the_reason(machines, capsys, kind):
    await deploy(machines, app(pod=PINNED, kind=kind))

    async def lose_pod(_):
        await restrict(machines)
        await machines.delete(POD, name_of((await pods(machines))[0]), "default")

    command = Command(machines, **{THREE: lose_pod})
    for _ in range(2):
        with pytest.raises(CommandError, match=f"{kind} default/web has 0 of 1"):
            await command.roll(only=[THREE, WORKER], timeout_s=20, settle_s=3)
        assert "violates PodSecurity" in capsys.readouterr().err
    await restrict(machines, None)
    await command.roll(only=[THREE, WORKER], settle_s=0)
    assert command.calls == [THREE, WORKER]


async def test_owners_may_scale_roll_out_and_delete_during_a_run(machines):
    await deploy(machines, *(app(name=name, spec="replicas: 2") for name in ("fewer", "changed", "deleted")))

    async def change(_):
        await machines.patch(DEPLOYMENT, "fewer", {"spec": {"replicas": 1}}, "default")
        await machines.patch(DEPLOYMENT, "changed", flow("spec: {template: {metadata: {labels: {a: b}}}}"), "default")
        await machines.delete(DEPLOYMENT, "deleted", "default")

    await Command(machines, change).roll(only=[TWO], drain=True, timeout_s=30)
    assert sum(map(is_ready, await pods(machines))) == 3


async def test_an_operator_owes_its_pods_until_its_resource_changes(machines):
    await machines.cluster.apply([DATABASES])
    await machines.cluster.advance(2)
    (resource,) = (await discover_group(machines, "example.com")).preferred()
    owner, pod = await machines.create(resource, doc("Database", "db", "spec: {size: 1}"), "default"), app(kind="Pod")
    pod["metadata"]["ownerReferences"] = [
        flow(f"apiVersion: example.com/v1, kind: Database, name: db, controller: true, uid: '{uid_of(owner)}'")
    ]
    await deploy(machines, pod, budget(1))
    assert await machines.finish(new_run(machines, drain=True).preview())
    baseline, census = await read_baseline(machines, [TWO]), await read_census(machines)
    await machines.delete(POD, "web", "default")
    assert list((await find_shortfalls(machines, baseline, census)).values()) == [
        "Database default/db has 0 of 1 ready replicas"
    ]
    await machines.patch(resource, "db", {"spec": {"size": 0}}, "default")
    assert not await find_shortfalls(machines, baseline, census)


async def test_a_node_stays_if_an_application_would_end_with_it(machines):
    await deploy(machines, app(), app(pod=PINNED, name="db"))
    with pytest.raises(CommandError, match="not removed: Deployment default/db would have no ready replica; move"):
        await machines.finish(plan_removal(machines, machines.clock, TWO))
    await machines.delete(DEPLOYMENT, "db", "default")
    await machines.cluster.advance(5)
    expected = await machines.finish(plan_removal(machines, machines.clock, TWO))
    await set_cordon(machines, TWO, True)
    await restrict(machines)
    await machines.delete(POD, name_of((await pods(machines))[0]), "default")
    with pytest.raises(CommandError, match="web has 0 of 1"):
        await machines.finish(verify_drain(machines, machines.clock, TWO, expected, uncordon=True))
    assert not await cordoned(machines)
