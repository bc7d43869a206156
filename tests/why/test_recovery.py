"""Faults that have been corrected, that come and go, or that are in a Service."""

import pytest

from kajitori.api.kinds import apps, core
from kajitori.why.explanation import WhyError
from kajitori.why.facts.containers import RECENT_S
from kajitori.why.objects import explain
from kajitori.why.text import render
from tests.support.why import workload

pytestmark = pytest.mark.sweep


async def why(cluster, kind, name):
    return await explain(cluster.client, kind, name, "default", cluster.clock)


def reasons(found):
    return [cause.reason for cause in found.causes] + [each for child in found.children for each in reasons(child)]


def service(name, app="web", **spec):
    spec |= {"selector": {"app": app}, "ports": [{"port": 8080}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}


async def test_a_pod_with_the_old_template_of_a_statefulset_must_be_deleted(cluster):
    await cluster.apply(workload("StatefulSet", "db", nodeSelector={"disk": "fast"}))
    await cluster.advance(1)
    assert reasons(await why(cluster, "sts", "db")) == ["Unschedulable"]
    corrected = {"spec": {"template": {"spec": {"nodeSelector": None}}}}
    await cluster.client.patch(apps.STATEFUL_SET, "db", corrected, "default")
    await cluster.advance(1)
    assert (await why(cluster, "sts", "db")).summary == "has 0 of 1 pods ready, 0 up to date"
    for found in (await why(cluster, "sts", "db"), await why(cluster, "pod", "db-0")):
        assert reasons(found) == ["OutdatedRevision", "Unschedulable"]
        assert render(found).count("Fix:") == 1
        assert "Risk: the object has to be deleted" in render(found) and "Run:" not in render(found)
    partition = {"spec": {"updateStrategy": {"rollingUpdate": {"partition": 1}}}}
    await cluster.client.patch(apps.STATEFUL_SET, "db", partition, "default")
    await cluster.advance(1)
    assert reasons(await why(cluster, "sts", "db")) == ["UpdateHeld", "Unschedulable"], "deleting it would not help"


async def test_a_failed_creation_is_forgotten_once_the_pod_exists_in_the_same_second(cluster):
    spec = {"serviceAccountName": "late", "nodeSelector": {"disk": "fast"}}
    await cluster.apply(
        [workload("StatefulSet", "db", 3, **spec), workload("Job", "once", restartPolicy="Never", **spec)]
    )
    await cluster.advance(0.01)
    assert reasons(await why(cluster, "sts", "db")) == ["FailedCreate"]
    await cluster.apply({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "late"}})
    await cluster.advance(2)
    assert reasons(await why(cluster, "sts", "db")) == reasons(await why(cluster, "job", "once")) == ["Unschedulable"]


async def test_a_container_that_runs_again_is_reported_until_it_is_stable(cluster):
    await cluster.apply(workload("Deployment", "web"))
    await cluster.advance(5)
    assert (await why(cluster, "deployment", "web")).ok
    (pod,) = (await cluster.client.list(core.POD, "default")).items
    (status,) = pod["status"]["containerStatuses"]
    ended = {"exitCode": 137, "reason": "Error", "finishedAt": status["state"]["running"]["startedAt"]}
    status |= {"restartCount": 3, "lastState": {"terminated": ended}}
    await cluster.client.update(core.POD, pod, subresource="status")
    found = await why(cluster, "deployment", "web")
    assert (found.ok, found.summary) == (False, "has 1 of 1 pods ready, but containers have restarted recently")
    assert "(restarts: 3) exited with code 137" in render(found)
    assert "-c app --previous`" in render(found)
    await cluster.advance(RECENT_S)
    assert (await why(cluster, "deployment", "web")).ok


async def test_a_service_without_an_address_or_without_pods(cluster):
    await cluster.apply([workload("Deployment", "web"), service("earlier", type="LoadBalancer")])
    await cluster.advance(5)
    foreign = service("foreign", type="LoadBalancer", loadBalancerClass="example.com/lb")
    await cluster.apply([service("later", type="LoadBalancer"), service("empty", "none"), foreign])
    await cluster.advance(5)
    found = {name: await why(cluster, "svc", name) for name in ("earlier", "later", "empty", "foreign")}
    assert {name: (each.ok, reasons(each)) for name, each in found.items()} == {
        "earlier": (True, []),
        "later": (False, ["PortTaken"]),
        "empty": (False, ["NoPods"]),
        "foreign": (False, ["Pending"]),
    }
    assert "belongs to Service default/earlier" in found["later"].causes[0].message


async def test_a_missing_object_points_to_its_history(cluster):
    with pytest.raises(WhyError, match="`kajitori history pod/gone -n default`"):
        await why(cluster, "po", "gone")
