"""Journeys of writes through a simulated cluster."""

import pytest

from kajitori.api.kinds import apps, core
from kajitori.api.meta import name_of
from kajitori.history.journey import journey
from kajitori.history.reading import changes
from kajitori.testing.simulated import simulated_cluster
from tests.support.apiserver.journal import revision_of
from tests.support.why import workload

SERVICE = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}}
SERVICE["spec"] = {"selector": {"app": "web"}, "ports": [{"port": 80}]}
POLICY = """
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: team}
spec:
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE], resources: [deployments]}]
  mutations:
  - patchType: ApplyConfiguration
    applyConfiguration: {expression: 'Object{metadata: Object.metadata{labels: {"team": "a"}}}'}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: team}
spec: {policyName: team}
"""


def outline(found):
    return [
        (each["stage"], each["change"]["actor"]["name"], each["summary"].split(" web")[0]) for each in found["steps"]
    ]


def is_in_order(wanted, found):
    rest = iter(found)
    return all(each in rest for each in wanted)


async def test_a_deployment_leads_through_controllers_scheduler_and_kubelet_to_the_endpoints():
    async with simulated_cluster(1, journal=True) as cluster:
        client = cluster.client
        await cluster.apply(POLICY)
        await cluster.apply([SERVICE])
        await cluster.advance(1)
        web, _ = await cluster.apply([workload("Deployment", "web", 1), workload("Deployment", "other", 1)])
        await cluster.advance(5)
        assert (await journey(client, "default", revision_of(web)))["end"] == "running"
        await cluster.advance(60)
        found = await journey(client, "default", revision_of(web))
        expected = [
            ("request", "kubernetes-admin", "patch Deployment"),
            ("admission", "kubernetes-admin", "authorized, admitted and validated, changed by policy team"),
            ("store", "kubernetes-admin", f"stored as revision {revision_of(web)}"),
            ("controller", "deployment-controller", "created ReplicaSet"),
            ("controller", "replicaset-controller", "created Pod"),
            ("scheduler", "kube-scheduler", "bound Pod"),
            ("kubelet", "a simulated node", "reported Pod"),
            ("endpoints", "endpointslice-controller", "updated EndpointSlice"),
        ]
        assert is_in_order(expected, outline(found)), outline(found)
        assert (found["end"], found["gaps"]) == ("settled", [])
        assert all(step["change"]["name"].startswith("web") for step in found["steps"])
        assert found["totalMs"] == pytest.approx(sum(step["durationMs"] for step in found["steps"]), abs=0.1)

        (victim,) = (await client.list(core.POD, "default", label_selector="app=web")).items
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name_of(victim)}}
        await client.create(core.POD, eviction, "default", name=name_of(victim), subresource="eviction")
        await cluster.advance(5)
        await client.patch(apps.DEPLOYMENT, "web", {"spec": {"replicas": 2}}, "default")
        _, _, evicted = (await changes(client, "default", actor="user", limit=3))["items"]
        found = await journey(client, "default", evicted["revision"])
        assert (evicted["subresource"], found["end"]) == ("eviction", "superseded")
        assert outline(found).count(("controller", "replicaset-controller", "created Pod")) == 1

        with pytest.raises(LookupError):
            await journey(cluster.client_of("stranger"), "default", revision_of(web))


async def test_a_pod_that_an_earlier_write_has_left_pending_is_no_part_of_a_later_journey():
    async with simulated_cluster(1, journal=True) as cluster:
        client = cluster.client
        await client.patch(core.NODE, "simulated-1", {"spec": {"unschedulable": True}})
        await cluster.apply([workload("Deployment", "web", 1)])
        await cluster.advance(5)
        [earlier] = (await client.list(core.POD, "default")).items
        scaled = await client.patch(apps.DEPLOYMENT, "web", {"spec": {"replicas": 2}}, "default")
        await cluster.advance(1)
        await client.patch(core.NODE, "simulated-1", {"spec": {"unschedulable": False}})
        await cluster.advance(60)
        steps = (await journey(client, "default", revision_of(scaled)))["steps"]
        pods = {step["change"]["name"] for step in steps if step["stage"] in ("scheduler", "kubelet")}
        assert len(pods) == 1 and name_of(earlier) not in pods
