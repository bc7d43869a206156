import pytest

from kajitori.api.kinds import apps, core
from kajitori.why.explanation import WhyError
from kajitori.why.manifests import explain_manifests
from tests.support.why import pod, quota, workload


async def would(cluster, *objects):
    return await explain_manifests(cluster.client, objects, "default")


async def test_workloads_are_placed_one_after_the_other_and_leave_no_trace(cluster):
    objects = workload("DaemonSet", "agent", cpu="1"), workload("Deployment", "web", 5, cpu="1500m")
    for _ in range(2):
        agent, web = await would(cluster, *objects)
        assert (agent.ok, agent.summary) == (True, "would fit: 2 of 2 pods")
        assert (web.summary, web.fit["nodes"]) == (
            "would fit in part: 4 of 5 pods",
            {"simulated-1": 2, "simulated-2": 2},
        )
        assert web.decision["nearMisses"][0]["obstacles"][0]["problem"].startswith("lacks 1500m CPU")
    assert not (await cluster.client.list(apps.DEPLOYMENT)).items
    await cluster.apply(pod("large", cpu="4"))
    await cluster.advance(1)
    assert [each["spec"].get("nodeName", "")[:9] for each in (await cluster.client.list(core.POD)).items] == [
        "simulated"
    ]


async def test_quota_and_limit_ranges_apply(cluster):
    limits = {"limits": [{"type": "Container", "default": {"memory": "1Gi"}, "max": {"cpu": "2"}}]}
    limit_range = {"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "l"}, "spec": limits}
    await cluster.apply([quota(memory="3Gi"), limit_range])
    await cluster.advance(1)
    first, second, large = await would(
        cluster, workload("Deployment", "a", 2), workload("Deployment", "b", 2), pod("large", cpu="3")
    )
    assert (first.ok, second.fit["fitting"], second.causes[0].category) == (True, 1, "quota")
    assert (large.summary, large.causes[0].category) == ("would be rejected", "admission")
    _, agent = await would(cluster, workload("Deployment", "a", 2), workload("DaemonSet", "agent"))
    assert (agent.ok, agent.summary, agent.causes[0].category) == (False, "would fit in part: 1 of 2 pods", "quota")


async def test_objects_of_the_same_manifest_need_not_exist(cluster):
    def other(kind, name, **fields):
        return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **fields}

    database = workload("StatefulSet", "db", 2, serviceAccountName="db", serviceAccount="db", priorityClassName="high")
    database["metadata"]["namespace"] = "new"
    database["spec"]["template"]["spec"]["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    database["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": claim}]
    bundled = other("Namespace", "new"), other("ServiceAccount", "db"), other("PriorityClass", "high", value=5)
    (found,) = await would(cluster, *bundled, database)
    assert (found.ok, found.namespace, len(found.notes)) == (True, "new", 2)
    with pytest.raises(WhyError, match="the manifest has 0 workloads"):
        await would(cluster, *bundled)


async def test_invalid_manifests_are_rejected_with_the_field(cluster):
    misspelled, empty = pod("p", nodeSelectr={}), {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "empty"}}
    found = await would(cluster, misspelled, empty, workload("Deployment", "web", "many"), pod("odd", volumes=[3]))
    for each, field in zip(found, ("nodeSelectr", "containers", "replicas", "volumes"), strict=True):
        assert field in each.causes[0].message
