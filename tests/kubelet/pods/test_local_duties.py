"""A node keeps its pods running without the API server, and no volume waits for another."""

import asyncio
from dataclasses import replace
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import CONFIG_MAP, POD
from kajitori.kubelet.object_source import Token
from kajitori.kubelet.pods.objects import WatchedObjects
from kajitori.kubelet.volumes import in_tree
from tests.support.kubelet.scenarios import container, events_of, restart, use_silent_wire
from tools.harness.fakes.node import pod_object

TOKEN = {"projected": {"sources": [{"serviceAccountToken": {"path": "value", "expirationSeconds": 600}}]}}


@pytest.fixture(autouse=True)
def _volumes_on_disk(monkeypatch):
    monkeypatch.setattr(in_tree, "make_in_memory", lambda path, *_: path.mkdir(parents=True, exist_ok=True))


@pytest.fixture
def issue_token(node, monkeypatch):
    def issue(_pod, _audience, lifetime_s):
        return Token(f"token-{issuer.await_count}", node.clock.now() + lifetime_s, node.clock.now())

    monkeypatch.setattr(WatchedObjects, "token", issuer := AsyncMock(side_effect=issue))
    return issuer


async def connect_by_wire(node):
    wire = use_silent_wire(node)
    await restart(node)
    return wire


async def set_config(node, name, value):
    await node.client.patch(CONFIG_MAP, name, {"data": {"value": value}}, "default")
    await node.advance(1)


async def run_with_volumes(node, **volumes):
    """A volume that is given as None is a new ConfigMap of the same name."""
    for name in [name for name, source in volumes.items() if source is None]:
        await node.client.create(CONFIG_MAP, {"metadata": {"name": name}, "data": {"value": "old"}}, "default")
        volumes[name] = {"configMap": {"name": name}}
    listed = [{"name": name, **source} for name, source in volumes.items()]
    main = container(volumeMounts=[{"name": name, "mountPath": f"/{name}"} for name in volumes])
    await node.create(pod_object(containers=[main], volumes=listed, serviceAccountName="default"))


def read(node, volume):
    mounts = node.runtime.configs[node.runtime.running("main").id].mounts
    return next(Path(each.host_path, "value") for each in mounts if each.container_path == f"/{volume}").read_text()


async def test_a_restart_sends_no_request_but_its_status_and_events(node, issue_token):
    wire = await connect_by_wire(node)
    node.kubelet._context = replace(node.kubelet._context, guard=(guard := AsyncMock(return_value="")))
    await run_with_volumes(node, settings=None, token=TOKEN)
    with wire.silence():
        node.runtime.exit(node.runtime.running("main").id, 1)
        await node.advance(1)
        assert node.runtime.running("main")
    assert [
        each for each in wire.held_requests if not each.endswith(("/status", "/events")) and "/events/" not in each
    ] == []
    assert guard.await_count == 1


async def test_a_new_pod_waits_for_its_network_policies(node):
    node.kubelet._context = replace(node.kubelet._context, guard=(guard := AsyncMock(return_value="not synced")))
    await node.create(pod_object())
    await node.advance(60)
    assert not node.runtime.found
    guard.return_value = ""
    await node.advance(31)
    assert node.runtime.running("main")


@pytest.mark.parametrize("on_host", [False, True])
async def test_cni_plugins_are_called_only_when_services_work(node, on_host):
    node.kubelet._context = replace(node.kubelet._context, services_ready=(ready := asyncio.Event()))
    await node.create(pod_object(hostNetwork=on_host))
    await node.advance(10)
    assert bool(await node.runtime.sandboxes()) == on_host
    ready.set()
    await node.advance(1)
    assert node.runtime.running("main")


async def test_a_hanging_token_request_holds_up_neither_a_restart_nor_another_volume(node, issue_token):
    async def hang(*_):
        await node.clock.sleep(1e6)

    await run_with_volumes(node, token=TOKEN, settings=None)
    issue_token.side_effect = hang
    await node.advance(500)
    await set_config(node, "settings", "new")
    node.runtime.exit(node.runtime.running("main").id, 1)
    await node.advance(1)
    assert (issue_token.await_count, read(node, "settings")) == (2, "new")
    await node.client.delete(POD, "web", "default")
    await node.advance(2)
    assert not await node.exists()


async def test_a_deleted_config_map_stops_nothing_else_after_a_restart_of_the_agent(node):
    await run_with_volumes(node, gone=None, kept=None)
    await node.client.delete(CONFIG_MAP, "gone", "default")
    await restart(node)
    await set_config(node, "kept", "new")
    node.runtime.exit(node.runtime.running("main").id, 1)
    await node.advance(1)
    assert (read(node, "gone"), read(node, "kept")) == ("old", "new")
    assert 'FailedMount: MountVolume.SetUp failed for volume "gone" : configmap "gone" not found' in await events_of(
        node
    )


async def test_a_token_that_cannot_be_replaced_is_requested_with_back_off(node, issue_token):
    await run_with_volumes(node, token=TOKEN)
    issue, issue_token.side_effect = issue_token.side_effect, NotFound("the service account is gone")
    await node.advance(1200)
    assert read(node, "token") == "token-1"
    assert 8 < issue_token.await_count < 25
    issue_token.side_effect = issue
    await node.advance(121)
    assert read(node, "token") != "token-1"


async def test_two_volumes_with_the_same_token_both_get_the_new_one(node, issue_token):
    await run_with_volumes(node, first=TOKEN, second=TOKEN)
    before = {read(node, "first"), read(node, "second")}
    await node.advance(500)
    assert before.isdisjoint({read(node, "first"), read(node, "second")})


async def test_a_volume_that_no_container_uses_cannot_fail(node):
    await node.create(pod_object(volumes=[{"name": "unused", "secret": {"secretName": "missing"}}]))
    assert node.runtime.running("main")


async def test_a_static_pod_starts_while_the_request_for_another_mirror_hangs(node, tmp_path):
    manifest = (
        "{{apiVersion: v1, kind: Pod, metadata: {{name: {0}}}, spec: {{containers: [{{name: {0}, image: 'app:1'}}]}}}}"
    )
    node.config = replace(node.config, static_pod_path=tmp_path)
    wire = await connect_by_wire(node)
    with wire.silence():
        for name in ("first", "second"):
            (tmp_path / f"{name}.yaml").write_text(manifest.format(name))
            await node.advance(25)
            assert node.runtime.running(name)


async def test_a_deleted_log_is_reopened(node):
    await node.create(pod_object())
    await node.advance(11)
    assert not node.runtime.done("reopen_log")
    next(node.config.pod_logs_dir.glob("*/main/0.log")).unlink()
    await node.advance(10)
    assert node.runtime.done("reopen_log") == [("main",)]


async def test_a_new_agent_restarts_a_container_with_variables_from_a_config_map_without_a_request(node):
    await node.client.create(CONFIG_MAP, {"metadata": {"name": "settings"}, "data": {"LEVEL": "1"}}, "default")
    await node.create(pod_object(containers=[container(envFrom=[{"configMapRef": {"name": "settings"}}])]))
    wire = await connect_by_wire(node)
    with wire.silence():
        node.runtime.exit(node.runtime.running("main").id, 1)
        await node.advance(1)
        assert ("LEVEL", "1") in node.runtime.configs[node.runtime.running("main").id].env
