"""A new agent counts what runs, ends the orphans, and then admits by age. A pod's content gives it no privilege."""

import json
from unittest.mock import AsyncMock

import pytest

from kajitori.api.kinds.core import POD
from kajitori.api.objects.pods import SOURCE
from kajitori.api.well_known import ANNOTATION_MIRROR_POD
from kajitori.kubelet.pods.manifest_url import ManifestUrl
from kajitori.kubelet.runtime.interface import ContainerState
from tests.support.kubelet.scenarios import container, restart
from tools.harness.fakes.node import pod_object


def with_port(name, **spec):
    return pod_object(name, containers=[container(name, ports=[{"containerPort": 80, "hostPort": 80}])], **spec)


def annotated(pod, annotations):
    return pod | {"metadata": pod["metadata"] | {"annotations": annotations}}


def running(node):
    return [each.name for each in node.runtime.found.values() if each.state is ContainerState.RUNNING]


async def reason(node, name):
    return (await node.pod(name))["status"].get("reason")


@pytest.mark.parametrize("has_status", [True, False])
async def test_a_running_pod_keeps_its_port_against_one_that_was_bound_meanwhile(node, has_status):
    await node.stop()
    early = await node.client.create(POD, with_port("early", nodeName=""))
    await node.start()
    await node.advance(2)
    await node.create(with_port("runs"))
    await node.stop()
    if not has_status:
        await node.client.patch(POD, "runs", {"status": {"startTime": None}}, "default", subresource="status")
    binding = {"apiVersion": "v1", "kind": "Binding", "metadata": {"name": "early"}, "target": {"name": "node-a"}}
    await node.client.create(POD, binding, "default", name=early["metadata"]["name"], subresource="binding")
    await node.start()
    assert (running(node), await reason(node, "early")) == (["runs"], "NodePorts")


async def test_new_pods_are_admitted_by_age(node):
    await node.stop()
    for name in ("older", "newer"):
        await node.client.create(POD, with_port(name))
        await node.clock.advance(2)
    await node.start()
    assert (running(node), await reason(node, "newer")) == (["older"], "NodePorts")


async def test_an_orphan_gets_no_grace_period_and_ends_before_a_new_pod_starts(node):
    node.runtime.ignores_sigterm.add("orphan")
    await node.create(with_port("orphan", terminationGracePeriodSeconds=600))
    await node.stop()
    await node.client.delete(POD, "orphan", "default", grace_period_s=0)
    await node.client.create(POD, with_port("next"))
    await node.start()
    assert running(node) == ["orphan"]
    await node.advance(3)
    assert running(node) == ["next"]


async def test_a_static_pod_that_was_edited_meanwhile_never_runs_twice(node, tmp_path):
    def write(name):
        (tmp_path / "web.json").write_text(json.dumps(pod_object(containers=[container(name)])))

    write("old")
    await restart(node, static_pod_path=tmp_path)
    node.runtime.ignores_sigterm.add("old")
    await node.stop()
    write("new")
    await node.start()
    assert running(node) == ["old"]
    await node.advance(5)
    assert running(node) == ["new"]


async def test_a_pod_from_a_page_that_does_not_respond_is_no_orphan(node, monkeypatch):
    monkeypatch.setattr(ManifestUrl, "_fetch", AsyncMock(return_value=json.dumps(pod_object()).encode()))
    await restart(node, static_pod_url="http://localhost/pods")
    await node.advance(3)
    monkeypatch.setattr(ManifestUrl, "_fetch", AsyncMock(side_effect=OSError("connection refused")))
    await restart(node)
    await node.advance(300)
    assert (running(node), await node.exists("web-node-a")) == (["main"], True)


@pytest.mark.parametrize("source", ["kajitori", "file", "http"])
async def test_an_annotation_does_not_make_a_pod_critical(node, source):
    await restart(node, max_pods=1)
    await node.create(pod_object("first"))
    await node.create(annotated(pod_object("second"), {SOURCE: source}))
    await node.advance(5)
    assert (await reason(node, "first"), await reason(node, "second")) == (None, "OutOfpods")


async def test_a_false_mirror_gets_no_status_of_another_pod(node):
    uid = (await node.create(pod_object()))["metadata"]["uid"]
    mirror = annotated(pod_object("false"), {ANNOTATION_MIRROR_POD: uid})
    mirror["metadata"]["finalizers"] = ["example.com/keep"]
    await node.create(mirror)
    await node.advance(5)
    assert "containerStatuses" not in (await node.pod("false"))["status"]
