"""Pods whose volumes are found or created once they have a node."""

from kajitori.api.kinds import core, storage
from kajitori.api.meta import condition_of
from kajitori.scheduler.decide import Profile
from kajitori.scheduler.plugins.volumes import VolumeBinding
from tests.support.scheduler.live import BINDING, STORAGE_CLASS, claim, node, pod, running, volume, with_claim

STATIC = {**STORAGE_CLASS, "provisioner": "kubernetes.io/no-provisioner"}


async def test_wait_for_first_consumer_claim_gets_the_node_and_the_pod_waits():
    async with running(node("a"), STORAGE_CLASS, claim(), with_claim("p")) as cluster:
        client = cluster.plane.client
        waiting = await client.get(core.PERSISTENT_VOLUME_CLAIM, "data", "default")
        assert waiting["metadata"]["annotations"]["volume.kubernetes.io/selected-node"] == "a"
        assert await cluster.node_of("p") == ""
        await cluster.add(pod("other"))
        assert await cluster.node_of("other") == "a"
        await cluster.add(volume("pv", "a"))
        await client.patch(core.PERSISTENT_VOLUME_CLAIM, "data", BINDING, "default")
        await cluster.clock.advance(0.1)
        assert await cluster.node_of("p") == "a"


async def test_volume_provisioned_outside_the_nodes_topology_is_rejected():
    async with running(node("a"), STORAGE_CLASS, claim(), with_claim("p")) as cluster:
        await cluster.add(node("b"), volume("pv", "b"))
        patch = BINDING
        await cluster.plane.client.patch(core.PERSISTENT_VOLUME_CLAIM, "data", patch, "default")
        await cluster.clock.advance(0.1)
        message = condition_of(await cluster.get("p"), "PodScheduled")["message"]
        assert 'pv "pv" node affinity doesn\'t match node "a"' in message
        await cluster.clock.advance(2)
        assert await cluster.node_of("p") == "b"


async def test_claim_gets_another_selected_node_if_its_node_is_deleted():
    async with running(node("a"), STORAGE_CLASS, claim(), with_claim("p")) as cluster:
        client = cluster.plane.client
        await client.delete(core.POD, "p", "default", grace_period_s=0)
        await client.delete(core.NODE, "a")
        await cluster.add(node("b"), with_claim("q"))
        waiting = await client.get(core.PERSISTENT_VOLUME_CLAIM, "data", "default")
        assert waiting["metadata"]["annotations"]["volume.kubernetes.io/selected-node"] == "b"


async def test_a_provisioner_that_gives_up_lets_another_node_be_chosen():
    async with running(node("a"), STORAGE_CLASS, claim(), with_claim("p")) as cluster:
        patch = {"metadata": {"annotations": {"volume.kubernetes.io/selected-node": None}}}
        await cluster.plane.client.patch(core.PERSISTENT_VOLUME_CLAIM, "data", patch, "default")
        await cluster.clock.advance(0.1)
        message = condition_of(await cluster.get("p"), "PodScheduled")["message"]
        assert 'provisioning failed for PVC "data"' in message


async def test_a_volume_that_exists_is_reserved_and_decides_about_the_node():
    existing = volume("pv", "b")
    async with running(node("a"), node("b"), STATIC, existing, claim(), with_claim("p")) as cluster:
        client = cluster.plane.client
        reserved = await client.get(core.PERSISTENT_VOLUME, "pv")
        assert reserved["spec"]["claimRef"]["name"] == "data"
        assert reserved["spec"]["claimRef"]["resourceVersion"]
        await client.patch(core.PERSISTENT_VOLUME_CLAIM, "data", BINDING, "default")
        await cluster.clock.advance(0.1)
        assert await cluster.node_of("p") == "b"


async def test_provisioning_timeout_releases_the_reservation():
    async with running(node("a", cpu="1"), STORAGE_CLASS, claim(), with_claim("p")) as cluster:
        await cluster.clock.advance(601)
        (event,) = await cluster.events("FailedScheduling")
        assert "context deadline exceeded" in event["message"]
        condition = condition_of(await cluster.get("p"), "PodScheduled")
        assert condition["reason"] == "SchedulerError"


async def test_created_claim_requeues_its_pod():
    async with running(node("a"), STORAGE_CLASS, with_claim("p")) as cluster:
        message = condition_of(await cluster.get("p"), "PodScheduled")["message"]
        assert message == '0/1 nodes are available: persistentvolumeclaim "data" not found. not found'
        await cluster.add(volume("pv", "a"), claim(volumeName="pv"))
        await cluster.clock.advance(2)
        assert await cluster.node_of("p") == ""
        await cluster.plane.client.patch(core.PERSISTENT_VOLUME_CLAIM, "data", BINDING, "default")
        await cluster.clock.advance(2)
        assert await cluster.node_of("p") == "a"


async def test_one_volume_is_not_given_to_two_pods_requeued_together():
    pods = [with_claim(f"ssd-{n}", f"data-{n}") for n in (1, 2)]
    for each in pods:
        each["spec"]["nodeSelector"] = {"disk": "ssd"}
    volumes, claims = (volume("pv-a", "a"), volume("pv-b", "b")), (claim("data-1"), claim("data-2"))
    async with running(node("a"), node("b"), STATIC, *volumes, *claims, *pods) as cluster:
        client = cluster.plane.client
        for name in "ab":
            await client.patch(core.NODE, name, {"metadata": {"labels": {"disk": "ssd"}}})
            await cluster.clock.advance(0.01)
        await cluster.clock.advance(12)
        found = (await client.list(core.PERSISTENT_VOLUME)).items
        reserved = {each["metadata"]["name"]: each["spec"]["claimRef"]["name"] for each in found}
        assert sorted(reserved.values()) == ["data-1", "data-2"]
        for name, taken in reserved.items():
            patch = {**BINDING, "spec": {"volumeName": name}}
            await client.patch(core.PERSISTENT_VOLUME_CLAIM, taken, patch, "default")
        await cluster.clock.advance(1)
        assert sorted((await cluster.placed()).values()) == ["a", "b"]


async def test_pod_is_nominated_while_its_volume_is_provisioned():
    async with running(node("a"), STORAGE_CLASS, claim(), with_claim("p")) as cluster:
        assert (await cluster.get("p"))["status"]["nominatedNodeName"] == "a"
        await cluster.add(volume("pv", "a"))
        await cluster.plane.client.patch(core.PERSISTENT_VOLUME_CLAIM, "data", BINDING, "default")
        await cluster.clock.advance(0.1)
        assert "nominatedNodeName" not in (await cluster.get("p"))["status"]


async def test_a_volume_is_free_again_when_its_pod_is_gone():
    async with running(node("a"), STATIC, volume("pv", "a"), claim(), with_claim("p")) as cluster:
        await cluster.plane.client.delete(core.POD, "p", "default", grace_period_s=0)
        await cluster.clock.advance(1)
        assert cluster.scheduler._cluster.reserved_volumes == {}


async def test_bind_timeout_is_configurable():
    profile = Profile().without("VolumeBinding").with_plugins(VolumeBinding(bind_timeout_s=5))
    async with running(node("a"), STORAGE_CLASS, claim(), with_claim("p"), profile=profile) as cluster:
        await cluster.clock.advance(6)
        (event,) = await cluster.events("FailedScheduling")
        assert event["message"] == 'running PreBind plugin "VolumeBinding": binding volumes: context deadline exceeded'


async def test_pod_is_scheduled_as_soon_as_storage_capacity_appears():
    driver = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "CSIDriver",
        "metadata": {"name": "disk.example.com"},
        "spec": {"storageCapacity": True},
    }
    capacity = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "CSIStorageCapacity",
        "metadata": {"name": "on-b", "namespace": "default"},
        "storageClassName": "late",
        "nodeTopology": {"matchLabels": {"kubernetes.io/hostname": "b"}},
        "capacity": "1Mi",
    }
    made_by_driver = {**STORAGE_CLASS, "provisioner": "disk.example.com"}
    async with running(node("a"), node("b"), made_by_driver, driver, capacity, claim(), with_claim("p")) as cluster:
        client = cluster.plane.client
        message = condition_of(await cluster.get("p"), "PodScheduled")["message"]
        assert message.startswith("0/2 nodes are available: 2 node(s) did not have enough free storage. ")
        await client.patch(storage.CSI_STORAGE_CAPACITY, "on-b", {"capacity": "10Gi"}, "default")
        await cluster.clock.advance(2)
        waiting = await client.get(core.PERSISTENT_VOLUME_CLAIM, "data", "default")
        assert waiting["metadata"]["annotations"]["volume.kubernetes.io/selected-node"] == "b"


async def test_a_pod_whose_claim_was_deleted_keeps_the_better_reason():
    held = claim(storageClassName="")
    held["metadata"]["finalizers"] = ["example.com/wait"]
    async with running(node("a"), held, with_claim("p")) as cluster:
        client = cluster.plane.client
        for step in (
            client.delete(core.PERSISTENT_VOLUME_CLAIM, "data", "default"),
            client.patch(core.PERSISTENT_VOLUME_CLAIM, "data", {"metadata": {"finalizers": None}}, "default"),
        ):
            await step
            await cluster.clock.advance(12)
            message = condition_of(await cluster.get("p"), "PodScheduled")["message"]
            assert message == '0/1 nodes are available: persistentvolumeclaim "data" is being deleted. not found'


async def test_volume_that_another_claim_got_meanwhile_is_left_to_it():
    async with running(node("a"), STATIC, volume("pv", "a"), claim()) as cluster:
        client = cluster.plane.client
        send = client.patch
        rival = {"namespace": "default", "name": "rival", "uid": "rival"}

        async def send_too_late(resource, name, *arguments, **options):
            if resource is core.PERSISTENT_VOLUME:
                await send(resource, name, {"spec": {"claimRef": rival}})
            return await send(resource, name, *arguments, **options)

        client.patch = send_too_late
        await cluster.add(with_claim("p"))
        assert (await client.get(core.PERSISTENT_VOLUME, "pv"))["spec"]["claimRef"] == rival


async def test_a_pod_is_not_bound_if_its_claim_is_deleted_during_the_binding():
    async with running(node("a"), STATIC, volume("pv", "a"), claim(), with_claim("p")) as cluster:
        client = cluster.plane.client
        await client.patch(core.PERSISTENT_VOLUME_CLAIM, "data", {"metadata": {"finalizers": None}}, "default")
        await client.delete(core.PERSISTENT_VOLUME_CLAIM, "data", "default")
        await cluster.clock.advance(0.1)
        assert await cluster.node_of("p") == ""
        assert (
            'persistentvolumeclaim "data" not found' in condition_of(await cluster.get("p"), "PodScheduled")["message"]
        )
