"""The mirror pods of components, as docs/guides/system-pods.md describes them."""

from functools import partial
from types import SimpleNamespace
from unittest.mock import ANY, AsyncMock

import pytest

from kajitori.api.kinds.core import NODE, POD
from kajitori.api.meta import uid_of
from kajitori.client.cache import Cache
from kajitori.client.interface import Disconnected
from kajitori.kubelet.node.orphans import pods_with_directory
from kajitori.kubelet.pods.component_pods import ComponentPods, MirroredComponent, Run
from tests.support.doubles import running
from tests.support.successors import replace_before_deletion
from tools.harness.fakes.cluster import ControlPlane

NAME, BEGIN = "etcd-node-a", "2027-01-15T08:00:00Z"


@pytest.fixture
async def world(tmp_path):
    async with ControlPlane() as plane:
        plane.run = Run(60, 2, is_running=True, is_ready=True)
        components = [MirroredComponent(name, "own", lambda: plane.run, None) for name in ("etcd", "kube-dns")]
        cache = Cache(plane.client, plane.clock)
        plane.mirrors = ComponentPods(
            "node-a", components, plane.client, cache.informer(POD), cache.informer(NODE), plane.clock, tmp_path
        )
        plane.pod = partial(plane.client.get, POD, namespace="kube-system")
        async with running(cache.run(), plane.mirrors.run()):
            await plane.settle()
            yield plane


async def register(world):
    addresses = [{"type": "Hostname", "address": "a"}, {"type": "InternalIP", "address": "192.0.2.1"}]
    await world.add(
        {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node-a"}, "status": {"addresses": addresses}}
    )
    await world.clock.advance(2)


async def test_a_pod_looks_like_kubeadms_and_takes_no_capacity(world):
    await register(world)
    pod = await world.pod(NAME)
    assert pod["metadata"]["labels"] == {"component": "etcd", "tier": "control-plane"}
    assert (await world.pod("kube-dns-node-a"))["metadata"]["labels"] == {"k8s-app": "kube-dns"}
    assert (
        pod["spec"].items()
        >= {
            "nodeName": "node-a",
            "hostNetwork": True,
            "priorityClassName": "system-node-critical",
            "terminationGracePeriodSeconds": 0,
            "tolerations": [{"operator": "Exists"}],
        }.items()
    )
    assert pod["spec"]["containers"][0]["resources"] == {"requests": {"cpu": "0", "memory": "0"}}
    assert [pod["status"][key] for key in ("phase", "startTime", "podIP", "hostIP")] == [
        "Running",
        BEGIN,
        "192.0.2.1",
        "192.0.2.1",
    ]
    assert (
        pod["status"]["containerStatuses"][0].items()
        >= {
            "state": {"running": {"startedAt": "1970-01-01T00:01:00Z"}},
            "ready": True,
            "started": True,
            "restartCount": 2,
        }.items()
    )
    assert (world.mirrors.find("kube-system", NAME).name, world.mirrors.find("default", NAME)) == ("etcd", None)


async def directory_of(world, tmp_path):
    return tmp_path / (await world.pod(NAME))["metadata"]["annotations"]["kubernetes.io/config.mirror"]


async def test_a_pod_has_a_directory_that_is_no_orphan_and_is_replaced_with_the_pod(world, tmp_path, monkeypatch):
    await register(world)
    assert (first := await directory_of(world, tmp_path)).is_dir()
    assert not pods_with_directory(SimpleNamespace(root_dir=None, root_links=None, pods_dir=tmp_path))
    (bystander := tmp_path / ("0" * 32)).mkdir()
    monkeypatch.setattr("kajitori.kubelet.pods.component_pods.__version__", "99")
    world.mirrors.changed()
    await world.clock.advance(2)
    assert [each.is_dir() for each in (first, await directory_of(world, tmp_path), bystander)] == [False, True, True]


async def test_a_directory_that_cannot_be_made_is_retried_and_does_not_hold_up_the_status(world, tmp_path):
    tmp_path.rmdir()
    await register(world)
    assert (await world.pod(NAME))["status"]["phase"] == "Running"
    tmp_path.mkdir()
    await world.clock.advance(60)
    assert (await directory_of(world, tmp_path)).is_dir()


@pytest.mark.parametrize(("run", "reason"), [(Run(), "NotRunning"), (Run(is_stopped=True), "Stopped")])
async def test_a_component_that_does_not_run_is_reported_even_after_an_outage(world, monkeypatch, run, reason):
    await register(world)
    monkeypatch.setattr(world.client, "update", update := AsyncMock(side_effect=Disconnected()))
    world.run = run
    world.mirrors.changed()
    await world.clock.advance(3)
    assert update.call_count == 2 * 2, "the retries of both pods back off"
    monkeypatch.undo()
    await world.clock.advance(2)
    status = (await world.pod(NAME))["status"]
    assert status["containerStatuses"][0]["state"] == {"waiting": {"reason": reason, "message": ANY}}
    assert {
        each["type"]: (each["status"], each["lastTransitionTime"] == BEGIN) for each in status["conditions"]
    } == dict.fromkeys(("Initialized", "PodScheduled"), ("True", True)) | dict.fromkeys(
        ("Ready", "ContainersReady"), ("False", False)
    )


async def test_a_pod_is_replaced_after_its_deletion_or_that_of_its_node(world):
    await register(world)
    uids = {uid_of(await world.pod(NAME))}
    await world.client.delete(POD, NAME, "kube-system", grace_period_s=30)
    await world.clock.advance(2)
    uids.add(uid_of(await world.pod(NAME)))
    await world.client.delete(NODE, "node-a")
    await register(world)
    assert len({*uids, uid_of(await world.pod(NAME))}) == 3


async def test_a_users_pod_of_the_same_name_is_left_alone_and_gets_no_components_log(world):
    own = await world.client.create(
        POD, {"metadata": {"name": NAME}, "spec": {"containers": [{"name": "c", "image": "i"}]}}, "kube-system"
    )
    await register(world)
    assert (await world.pod(NAME), world.mirrors.find("kube-system", NAME)) == (own, None)


async def test_a_pod_that_has_taken_the_name_of_an_outdated_one_is_not_deleted_for_it(world, monkeypatch):
    await register(world)
    await world.client.delete(NODE, "node-a")
    successors = replace_before_deletion(monkeypatch, world.client)
    await register(world)
    (successor,) = successors
    assert successor in [each["metadata"]["uid"] for each in (await world.client.list(POD)).items]
