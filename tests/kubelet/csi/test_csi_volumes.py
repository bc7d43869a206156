"""CSI volumes from attachment to detachment, with a kubelet, the attach-detach controller and a mock driver."""

import asyncio
import contextlib
import json
import os

import pytest

from kajitori.api.kinds.core import EVENT, NODE, PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM, POD, SECRET
from kajitori.api.kinds.storage import CSI_DRIVER, CSI_NODE, VOLUME_ATTACHMENT
from kajitori.api.objects.csi import VolumeId, attached_names, names_in_use
from kajitori.controllers.run import ControllerManager
from kajitori.controllers.volumes.attach_detach import AttachDetachController
from kajitori.kubelet.csi.client import Capability
from kajitori.kubelet.csi.plugin import ATTACH_TIMEOUT_S
from kajitori.kubelet.node.volume_stats import VolumeStats
from kajitori.kubelet.object_source import Token
from kajitori.kubelet.plugins.interface import PluginRejected
from kajitori.kubelet.pods.objects import WatchedObjects
from kajitori.kubelet.volumes import problems
from tests.support.controllers.permissions import Judged
from tools.chaos.csi_run import run_csi
from tools.harness.fakes.csi import DATA, DRIVER, TIMEOUT, Fault, MockDriver, attach_all, bound_claim, using
from tools.harness.fakes.node import NODE_NAME, pod_object

VOLUME = VolumeId(DRIVER, "data")


class Setup:
    def __init__(self, node):
        self.node, self.client, self.driver = node, node.client, MockDriver(node)

    async def install(self, **spec):
        await self.client.create(CSI_DRIVER, {"metadata": {"name": DRIVER}, "spec": {"attachRequired": False, **spec}})
        await self.driver.register()

    async def run(self, name="web", **spec):
        await self.node.create(pod_object(name, terminationGracePeriodSeconds=1, **{**using("data"), **spec}))
        return await self.phase(name)

    async def phase(self, name="web"):
        return (await self.node.pod(name))["status"]["phase"]

    async def delete(self, name="web"):
        await self.client.delete(POD, name, "default")
        await self.node.advance(3)

    async def events(self, reason):
        await self.node.reasons()
        return [event["message"] for event in (await self.client.list(EVENT)).items if event["reason"] == reason]

    def fail(self, method, fault):
        self.driver.fault = lambda name, request: fault if name == method else None


@pytest.fixture
async def s(node):
    """A `Setup` whose driver must see no violation of the CSI specification."""
    manager = ControllerManager(Judged(node.client), node.clock, [AttachDetachController])
    task, setup = asyncio.create_task(manager.run()), Setup(node)
    yield setup
    task.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await task
    assert setup.driver.violations == []


async def test_a_driver_is_listed_while_it_is_registered(s):
    s.driver.info = {
        "node_id": "n1",
        "max_volumes_per_node": 3,
        "accessible_topology": {"segments": {"a.io/zone": "z"}},
    }
    await s.install()
    entry = {"name": DRIVER, "nodeID": "n1", "topologyKeys": ["a.io/zone"], "allocatable": {"count": 3}}
    assert (await s.client.get(CSI_NODE, NODE_NAME))["spec"]["drivers"] == [entry]
    metadata = (await s.client.get(NODE, NODE_NAME))["metadata"]
    assert metadata["labels"]["a.io/zone"] == "z"
    assert json.loads(metadata["annotations"]["csi.volume.kubernetes.io/nodeid"]) == {DRIVER: "n1"}
    await s.driver.deregister()
    await s.node.settle()
    assert not (await s.client.get(CSI_NODE, NODE_NAME))["spec"]["drivers"]
    s.driver.info["accessible_topology"] = {"segments": {"a.io/zone": "other"}}
    with pytest.raises(PluginRejected, match="topology value collision"):
        await s.driver.register()


async def test_a_driver_without_an_update_period_is_asked_for_its_limit_only_when_it_registers(s):
    s.driver.info["max_volumes_per_node"] = 3
    await s.install()
    s.driver.info["max_volumes_per_node"] = 1
    await s.node.settle()
    await s.client.delete(CSI_DRIVER, DRIVER)
    await s.node.advance(120)
    assert (await s.client.get(CSI_NODE, NODE_NAME))["spec"]["drivers"][0]["allocatable"] == {"count": 3}


async def test_a_volume_is_attached_staged_once_published_for_each_pod_and_released_in_reverse(s):
    await s.install(attachRequired=True)
    await bound_claim(s.client, "data", {"fsType": "ext4"}, mountOptions=["noatime"])
    assert await s.run() == "Pending"
    assert s.driver.calls == []
    await attach_all(s.client)
    await s.node.settle()
    assert (await s.phase(), await s.run("second")) == ("Running", "Running")
    node = await s.client.get(NODE, NODE_NAME)
    assert names_in_use(node) == attached_names(node) == [f"kubernetes.io/csi/{DRIVER}^data"]
    request, uid = s.driver.last("Publish"), (await s.node.pod("second"))["metadata"]["uid"]
    assert request.target_path == f"/var/lib/kubelet/pods/{uid}/volumes/kubernetes.io~csi/data/mount"
    assert request.staging_target_path.startswith(f"/var/lib/kubelet/plugins/kubernetes.io/csi/{DRIVER}/")
    assert request.publish_context == {"device": "/dev/mock"}
    assert list(request.volume_capability.mount.mount_flags) == ["noatime"]
    await s.delete()
    await s.delete("second")
    assert s.driver.methods() == ["Stage", "Publish", "Publish", "Unpublish", "Unpublish", "Unstage"]
    assert (await s.client.list(VOLUME_ATTACHMENT)).items == []
    assert await s.events("FailedMount") == []


@pytest.mark.parametrize(("code", "last"), [("InvalidArgument", "Stage"), ("Aborted", "Unstage")])
async def test_only_an_uncertain_stage_is_undone(s, code, last):
    await s.install()
    await bound_claim(s.client, "data")
    s.fail("Stage", Fault(code))
    assert await s.run() == "Pending"
    why = f"rpc error: code = {code} desc = injected fault"
    assert await s.events("FailedMount") == [f'MountVolume.MountDevice failed for volume "data" : {why}']
    await s.delete()
    assert s.driver.methods()[-1] == last


async def test_a_failed_unstage_does_not_hold_the_pod_and_the_next_pod_stages_again(s):
    await s.install()
    await bound_claim(s.client, "data")
    await s.run()
    s.fail("Unstage", Fault("Unavailable", takes_effect=True))
    await s.delete()
    assert not await s.node.exists()
    assert await s.run("second") == "Running"
    assert s.driver.methods()[-2:] == ["Stage", "Publish"]


async def test_a_pod_and_its_data_stay_until_the_driver_has_unpublished(s):
    await s.install()
    await bound_claim(s.client, "data")
    await s.run()
    (target,) = s.driver.published
    s.fail("Unpublish", Fault(TIMEOUT))
    await s.delete()
    await s.node.advance(130)
    assert await s.node.exists()
    assert (target / DATA).exists()
    assert await s.events("FailedUnMount")


async def test_the_next_kubelet_releases_the_volumes_of_a_pod_that_never_started(s):
    await s.install()
    await bound_claim(s.client, "data")
    s.fail("Publish", Fault("Unavailable", takes_effect=True))
    await s.run()
    await s.node.stop()
    await s.client.delete(POD, "web", "default", grace_period_s=0)
    await s.node.start()
    await s.driver.register()
    await s.node.settle()
    assert (s.driver.staged, s.driver.published) == ({}, {})


async def test_an_inline_volume_gets_pod_info_secrets_and_tokens_and_is_republished(s, monkeypatch):
    async def token(_self, _pod, audience, lifetime_s):
        return Token(f"for {audience}", s.node.clock.now() + lifetime_s, s.node.clock.now())

    monkeypatch.setattr(WatchedObjects, "token", token)
    features = {"podInfoOnMount": True, "requiresRepublish": True, "tokenRequests": [{"audience": "vault"}]}
    await s.install(volumeLifecycleModes=["Ephemeral"], **features)
    await s.client.create(SECRET, {"metadata": {"name": "login"}, "stringData": {"user": "me"}}, "default")
    source = {"driver": DRIVER, "volumeAttributes": {"a": "b"}, "nodePublishSecretRef": {"name": "login"}}
    assert await s.run(volumes=[{"name": "data", "csi": source}]) == "Running"
    await s.node.advance(62)
    assert s.driver.methods() == ["Publish"] * 3
    request = s.driver.last("Publish")
    context = {key.removeprefix("csi.storage.k8s.io/"): value for key, value in request.volume_context.items()}
    assert json.loads(context["serviceAccount.tokens"])["vault"]["token"] == "for vault"
    assert (context["a"], context["pod.name"], context["ephemeral"]) == ("b", "web", "true")
    assert request.secrets == {"user": "me"}


async def test_a_driver_must_declare_inline_volumes(s):
    await s.install()
    assert await s.run(volumes=[{"name": "data", "csi": {"driver": DRIVER}}]) == "Pending"
    assert 'volume mode "Ephemeral" not supported' in (await s.events("FailedMount"))[0]


@pytest.mark.parametrize(
    ("mode", "counts_writers", "number"),
    [("ReadWriteOncePod", True, 6), ("ReadWriteOnce", True, 7), ("ReadWriteOncePod", False, 1)],
)
async def test_staging_and_publishing_get_the_volumes_attributes_and_access_mode(s, mode, counts_writers, number):
    """In the CSI specification, 1 is SINGLE_NODE_WRITER, 6 SINGLE_NODE_SINGLE_WRITER and 7 SINGLE_NODE_MULTI_WRITER."""
    s.driver.capabilities |= {Capability.SINGLE_NODE_MULTI_WRITER} if counts_writers else set()
    await s.install()
    await bound_claim(s.client, "data", {"volumeAttributes": {"share": "/a"}}, accessModes=[mode])
    assert await s.run() == "Running"
    for request in map(s.driver.last, ("Stage", "Publish")):
        assert (request.volume_context["share"], request.volume_capability.access_mode.mode) == ("/a", number)


async def test_a_block_volume_has_upstreams_paths(s):
    await s.install()
    await bound_claim(s.client, "data", volumeMode="Block")
    assert await s.run(**using("data", use="volumeDevices")) == "Running"
    request = s.driver.last("Publish")
    assert request.volume_capability.WhichOneof("access_type") == "block"
    assert "/kubernetes.io/csi/volumeDevices/publish/data/" in request.target_path
    await s.delete()
    assert s.driver.methods() == ["Stage", "Publish", "Unpublish", "Unstage"]


@pytest.mark.skipif(os.geteuid() != 0, reason="changing owners needs root")
@pytest.mark.parametrize(
    ("policy", "fs_type", "delegates", "group"),
    [
        ("File", "", False, 4242),
        ("File", "", True, 0),
        ("None", "ext4", False, 0),
        ("ReadWriteOnceWithFSType", "ext4", False, 4242),
        ("ReadWriteOnceWithFSType", "", False, 0),
    ],
)
async def test_fs_group_follows_the_policy(s, policy, fs_type, delegates, group):
    s.driver.capabilities |= {Capability.MOUNT_GROUP} if delegates else set()
    await s.install(fsGroupPolicy=policy)
    await bound_claim(s.client, "data", {"fsType": fs_type})
    await s.run(securityContext={"fsGroup": 4242})
    assert [(path / DATA).stat().st_gid for path in s.driver.published] == [group]
    assert s.driver.last("Stage").volume_capability.mount.volume_mount_group == ("4242" if delegates else "")


async def test_read_write_once_pod_admits_one_pod(s):
    await s.install()
    await bound_claim(s.client, "data", accessModes=["ReadWriteOncePod"])
    assert (await s.run(), await s.run("second")) == ("Running", "Pending")
    assert "already in use by another pod" in (await s.events("FailedMount"))[0]
    await s.delete()
    await s.node.advance(10)
    assert await s.phase("second") == "Running"


@pytest.mark.parametrize(
    ("fault", "size", "stages"),
    [
        (None, "2Gi", None),
        (Fault("OutOfRange"), "1Gi", {"storage": "NodeResizeInfeasible"}),
        (Fault("Internal"), "1Gi", {"storage": "NodeResizeInProgress"}),
    ],
)
async def test_the_node_expands_a_volume_when_the_resizer_is_done(s, fault, size, stages):
    async def resizer(stage, wanted="2Gi"):
        spec = {"resources": {"requests": {"storage": wanted}}}
        await s.client.patch(PERSISTENT_VOLUME_CLAIM, "data", {"spec": spec}, "default")
        status = {"allocatedResources": {"storage": wanted}, "allocatedResourceStatuses": {"storage": stage}}
        await s.client.patch(PERSISTENT_VOLUME_CLAIM, "data", {"status": status}, "default", subresource="status")

    await s.install()
    await bound_claim(s.client, "data")
    await s.run()
    s.fail("Expand", fault)
    await resizer("ControllerResizeInProgress")
    await s.client.patch(PERSISTENT_VOLUME, "data", {"spec": {"capacity": {"storage": "2Gi"}}})
    await s.node.advance(1)
    assert "Expand" not in s.driver.methods()
    await resizer("NodeResizePending")
    await s.node.advance(3)
    assert s.driver.last("Expand").capacity_range.required_bytes == 2 * 2**30
    status = (await s.client.get(PERSISTENT_VOLUME_CLAIM, "data", "default"))["status"]
    assert (status["capacity"]["storage"], status.get("allocatedResourceStatuses")) == (size, stages)
    assert [each["type"] for each in status.get("conditions", ())] == (["NodeResizeError"] if fault else [])
    if fault:
        s.fail("Expand", None)
        await resizer("NodeResizePending", "1536Mi")
        await s.node.advance(11)
        status = (await s.client.get(PERSISTENT_VOLUME_CLAIM, "data", "default"))["status"]
        assert (status["capacity"]["storage"], status.get("conditions")) == ("1536Mi", None), "a smaller size recovers"


async def test_statistics_come_from_the_driver(s):
    await s.install()
    await bound_claim(s.client, "data")
    await s.run()
    pods = {uid: worker.volumes.values() for uid, worker in s.node.kubelet.workers.items()}
    ((found,),) = (await VolumeStats(s.node.clock, s.node.kubelet.sizes).of(pods)).values()
    assert (found["pvcRef"]["name"], found["usedBytes"], found["capacityBytes"]) == ("data", 30, 100)


async def test_a_pod_fails_when_the_node_has_reached_its_attachment_limit(s):
    await s.install(attachRequired=True, nodeAllocatableUpdatePeriodSeconds=10)
    await bound_claim(s.client, "data")
    await s.run()
    s.driver.info["max_volumes_per_node"] = 1
    patch = {"status": {"attachError": {"message": "full", "errorCode": 8}}}
    await s.client.patch(VOLUME_ATTACHMENT, VOLUME.attachment_name(NODE_NAME), patch, subresource="status")
    await s.node.advance(11)
    assert (await s.client.get(CSI_NODE, NODE_NAME))["spec"]["drivers"][0]["allocatable"] == {"count": 1}
    await s.node.advance(150)
    assert (await s.node.pod())["status"]["reason"] == "VolumeAttachmentLimitExceeded"
    assert await s.events("FailedAttachVolume") == ['AttachVolume.Attach failed for volume "data" : full']


@pytest.mark.sweep
@pytest.mark.parametrize("seed", range(2))
async def test_a_chaos_run_breaks_no_invariant(seed):
    assert (await run_csi(seed, 25)).broken == []


async def start_with_volume(s, **driver):
    await s.install(**driver)
    await bound_claim(s.client, "data")
    await s.run()


def mounted_volume(s):
    (worker,) = s.node.kubelet.workers.values()
    return worker.volumes["data"]


@pytest.mark.parametrize(
    ("period_s", "error", "reason"),
    [
        (None, None, "check that the driver's external-attacher is running"),
        (None, {"message": "full", "errorCode": 8}, "full"),
        (10, {"message": "broken", "errorCode": 13}, "broken"),
    ],
)
async def test_a_pod_keeps_waiting_unless_a_driver_with_a_changing_limit_is_exhausted(s, period_s, error, reason):
    """KEP-4876: only ResourceExhausted, gRPC's code 8, from a driver with an update period fails the pod."""
    await start_with_volume(s, attachRequired=True, nodeAllocatableUpdatePeriodSeconds=period_s)
    name = VOLUME.attachment_name(NODE_NAME)
    await s.client.patch(VOLUME_ATTACHMENT, name, {"status": {"attachError": error}}, subresource="status")
    await s.node.advance(ATTACH_TIMEOUT_S + 40)
    assert await s.phase() == "Pending"
    assert (await s.events("FailedMount"))[-1].endswith(f"is not attached for volume attachment {name}: {reason}")


async def test_a_republished_volume_keeps_its_publish_context(s):
    await start_with_volume(s, attachRequired=True, requiresRepublish=True)
    await attach_all(s.client)
    await s.node.advance(62)
    assert [dict(request.publish_context) for name, request in s.driver.calls if name == "Publish"] == [
        {"device": "/dev/mock"}
    ] * 3
    await s.delete()
    await s.node.advance(70)
    assert s.driver.methods()[4:] == ["Unpublish", "Unstage"]


@pytest.mark.parametrize(
    ("code", "expected"),
    [
        ("Unavailable", problems.ExpansionFailed),
        ("Internal", problems.ExpansionRejected),
        ("OutOfRange", problems.ExpansionInfeasible),
        ("FailedPrecondition", problems.ExpansionWhileInUse),
    ],
)
async def test_only_a_final_error_rejects_an_expansion(s, code, expected):
    """The CSI specification's table of NodeExpandVolume errors; after Unavailable, the call may still be running."""
    await start_with_volume(s)
    s.fail("Expand", Fault(code))
    volume = mounted_volume(s)
    with pytest.raises(problems.ExpansionFailed, match="injected fault") as raised:
        await volume.plugin.expand(volume.use, volume.path, 1)
    assert raised.type is expected


async def test_a_volume_without_a_driver_or_a_mount_is_neither_measured_nor_expanded(s):
    await start_with_volume(s)
    volume = mounted_volume(s)
    await s.driver.deregister()
    assert await volume.plugin.stats(volume.use, volume.path) is None
    await s.driver.register()
    await s.run("other")
    for name in ("web", "other"):
        await s.delete(name)
        with pytest.raises(problems.ExpansionFailed, match="no longer mounted"):
            await volume.plugin.expand(volume.use, volume.path, 1)
    assert "Expand" not in s.driver.methods()


async def test_a_mount_without_a_checkpoint_keeps_its_pod_and_its_data(s):
    await start_with_volume(s)
    unknown = mounted_volume(s).path.parents[1] / "unknown/mount"
    unknown.mkdir(parents=True)
    (unknown / DATA).write_text("kept")
    await s.delete()
    assert await s.node.exists() and (unknown / DATA).read_text() == "kept"
    with pytest.raises(problems.VolumeProblem, match=f"unmount and remove {unknown}"):
        await s.node.kubelet._csi.tear_down((await s.node.pod())["metadata"]["uid"])


@pytest.mark.parametrize("method", ["Stage", "Publish"])
async def test_a_volume_is_still_released_after_a_final_error_in_its_second_set_up(s, method):
    await s.install()
    await bound_claim(s.client, "data")
    assert await s.run() == "Running"
    s.fail(method, Fault("InvalidArgument"))
    await s.node.stop()
    await s.node.start()
    await s.driver.register()
    await s.node.advance(3)
    assert s.driver.methods()[-1] == method
    await s.delete()
    assert (s.driver.published, s.driver.staged, await s.node.exists()) == ({}, {}, False)
