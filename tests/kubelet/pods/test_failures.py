"""A failed step has upstream's event and waiting reason, and is retried."""

import re
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.kinds.core import POD
from kajitori.api.kinds.node import RUNTIME_CLASS
from kajitori.client.interface import Disconnected
from kajitori.kubelet.pods import own_cgroup, tear_down
from kajitori.kubelet.pods import worker as pod_worker
from kajitori.kubelet.pods.action_results import ActionFailed
from kajitori.kubelet.pods.action_runner import PodActions
from kajitori.kubelet.runtime.interface import ExecResult, RuntimeFailure
from kajitori.kubelet.volumes.pod_volumes import PodVolumes
from tests.support.doubles import stub
from tests.support.kubelet.scenarios import container, events_of
from tests.support.successors import replace_before_deletion
from tools.harness.fakes.node import pod_object

MAIN = "spec.containers{main} "


@pytest.mark.parametrize(
    ("method", "reason", "events"),
    [
        ("run_sandbox", "ContainerCreating", {"FailedCreatePodSandBox: Failed to create pod sandbox: why"}),
        ("create_container", "CreateContainerError", {f"{MAIN}Failed: Error: why"}),
        ("start_container", "RunContainerError", {f"{MAIN}Failed: Error: why"}),
        ("image", "ImageInspectError", set()),
        ("set_cgroup", "ContainerCreating", {"FailedCreatePodContainer: unable to ensure pod container exists: why"}),
    ],
)
async def test_a_pod_starts_once_the_node_works_again(node, monkeypatch, method, reason, events):
    owner, error = (own_cgroup, OSError) if method == "set_cgroup" else (node.runtime, RuntimeFailure)
    monkeypatch.setattr(owner, method, AsyncMock(side_effect=error("why")))
    await node.create(pod_object())
    assert (await node.container())["state"]["waiting"] == {"reason": reason} | (
        {"message": "why"} if "Error" in reason else {}
    )
    assert await events_of(node) == events
    monkeypatch.undo()
    await node.advance(25)
    assert await events_of(node, "Normal") == {
        f'{MAIN}Pulled: Container image "app:1" already present on machine and can be accessed by the pod',
        f"{MAIN}Created: Container created",
        f"{MAIN}Started: Container started",
    }


@pytest.mark.parametrize(
    ("fields", "reason", "event"),
    [
        (
            {"image": "new:1", "imagePullPolicy": "Never"},
            "ErrImageNeverPull",
            'ErrImageNeverPull: Container image "new:1" is not present with pull policy of Never',
        ),
        (
            {"image": "A"},
            "InvalidImageName",
            'InspectFailed: Failed to apply default image tag "A": '
            'couldn\'t parse image name "A": invalid reference format',
        ),
    ],
)
async def test_an_unusable_image_is_not_pulled(node, fields, reason, event):
    await node.create(pod_object(containers=[container(**fields)]))
    assert (await node.container())["state"]["waiting"] == {"reason": reason, "message": event.partition(": ")[2]}
    assert await events_of(node) == {MAIN + event, f"{MAIN}Failed: Error: {reason}"}
    assert not node.runtime.done("pull_image")


async def test_a_failed_pull_names_the_missing_secrets_and_backs_off(node):
    node.runtime.reject["pull_image"] = "denied"
    await node.create(
        pod_object(containers=[container(image="new:1")], imagePullSecrets=[{}, {"name": "a"}, {"name": "b"}])
    )
    await node.advance(25)
    assert {each.removeprefix(MAIN) for each in await events_of(node)} == {
        "FailedToRetrieveImagePullSecret: Unable to retrieve some image pull secrets (a, b); "
        "attempting to pull the image may not succeed.",
        'Failed: Failed to pull image "new:1": denied',
        "Failed: Error: ErrImagePull",
        "Failed: Error: ImagePullBackOff",
    }
    assert await events_of(node, "Normal") == {
        f'{MAIN}Pulling: Pulling image "new:1"',
        f'{MAIN}BackOff: Back-off pulling image "new:1"',
    }


async def test_a_pod_never_runs_without_its_runtime_class(node):
    await node.create(pod_object(runtimeClassName="safe"))
    (event,) = await events_of(node)
    assert re.fullmatch('FailedCreatePodSandBox: .*"safe" not found', event)
    await node.client.create(RUNTIME_CLASS, {"metadata": {"name": "safe"}, "handler": "kata"})
    await node.advance(15)
    assert [each.runtime_handler for each in node.runtime.sandbox_configs] == ["kata"]


async def test_failed_hooks_keep_their_output_out_of_events(node):
    node.runtime.reject["exec"] = "secret"
    await node.create(
        pod_object(
            containers=[
                container(lifecycle={name: {"exec": {"command": [name]}} for name in ("postStart", "preStop")})
            ],
            restartPolicy="Never",
        )
    )
    assert await events_of(node) == {
        f"{MAIN}FailedPostStartHook: PostStartHook failed",
        f"{MAIN}FailedPreStopHook: PreStopHook failed",
    }
    assert f"{MAIN}Killing: FailedPostStartHook" in await events_of(node, "Normal")


async def test_an_image_volume_follows_its_pull_policy(node):
    volume = {"name": "v", "image": {"reference": "data:1", "pullPolicy": "Never"}}
    await node.create(
        pod_object(containers=[container(volumeMounts=[{"name": "v", "mountPath": "/v"}])], volumes=[volume])
    )
    assert "Failed: Error: ErrImageNeverPull" in await events_of(node) and not node.runtime.found


async def test_a_pod_stays_in_the_api_until_its_files_are_gone(node, monkeypatch):
    await node.create(pod_object())
    stub(monkeypatch, tear_down, "remove_tree", effect=OSError("busy"))
    await node.client.delete(POD, "web", "default")
    await node.advance(3)
    assert await node.exists()
    monkeypatch.undo()
    await node.advance(20)
    assert not await node.exists() and not list(node.config.pods_dir.iterdir())


def fail_once(monkeypatch, owner, name, error):
    original, errors = getattr(owner, name), [error]

    async def call(*arguments, **options):
        if errors:
            raise errors.pop()
        return await original(*arguments, **options)

    monkeypatch.setattr(owner, name, call)


@pytest.mark.parametrize("step", ["_step", "run_sandbox"])
async def test_a_pod_starts_after_an_unexpected_exception_but_not_in_a_busy_loop(node, monkeypatch, step):
    fail_once(monkeypatch, pod_worker.PodWorker if step == "_step" else node.runtime, step, KeyError("a bug"))
    await node.create(pod_object())
    await node.advance(pod_worker.RETRY.max_s - 1)
    assert node.runtime.done("start_container") == []
    await node.advance(2)
    assert (await node.pod())["status"]["phase"] == "Running"


@pytest.mark.parametrize("step", ["tear_down", "delete"])
async def test_a_deletion_is_retried_after_a_failure_of_the_disk_or_the_api(node, monkeypatch, step):
    await node.create(pod_object())
    await node.client.delete(POD, "web", "default")
    fail_once(
        monkeypatch,
        *((PodVolumes, step, OSError("busy")) if step == "tear_down" else (node.client, step, Disconnected())),
    )
    await node.advance(0.01)
    assert await node.exists()
    await node.advance(5)
    assert not await node.exists()


async def test_a_pod_that_is_replaced_during_its_tear_down_does_not_take_the_new_one_along(node, monkeypatch):
    await node.create(pod_object())
    await node.client.delete(POD, "web", "default")
    successors = replace_before_deletion(monkeypatch, node.client)
    await node.advance(30)
    assert [(await node.pod())["metadata"]["uid"]] == successors
    assert "running" in (await node.container())["state"]


async def test_a_pod_does_not_run_with_the_default_handler_while_its_runtime_class_cannot_be_read():
    runner = Mock(
        _state=SimpleNamespace(spec={"runtimeClassName": "safe"}, sandboxes=()),
        _context=Mock(client=AsyncMock(get=AsyncMock(side_effect=Disconnected("down")))),
    )
    with pytest.raises(ActionFailed):
        await PodActions._runtime_handler(runner)
    runner._record_event.assert_called_once_with(
        "Warning", "FailedCreatePodSandBox", "Failed to create pod sandbox: failed to lookup RuntimeClass safe: down"
    )


async def test_omitted_dns_servers_are_reported_as_upstream_does(node):
    node.config.resolv_conf.write_text("nameserver 192.0.2.9\n")
    await node.create(pod_object(dnsPolicy="Default", dnsConfig={"nameservers": [f"192.0.2.{n}" for n in (1, 2, 3)]}))
    assert any(each.startswith("DNSConfigForming: Nameserver limits were exceeded") for each in await events_of(node))


async def test_a_pod_whose_network_policies_are_not_in_force_gets_a_warning_and_no_container(node):
    node.kubelet._context = replace(node.kubelet._context, guard=AsyncMock(return_value="no rules yet"))
    await node.create(pod_object())
    assert "NetworkNotReady: network is not ready: no rules yet" in await events_of(node)
    assert node.runtime.done("start_container") == []


async def test_a_failed_post_start_hook_is_followed_by_the_pre_stop_hook_without_a_timeout(node):
    hooks = {name: {"exec": {"command": [name]}} for name in ("postStart", "preStop")}
    node.runtime.exec_sync = AsyncMock(return_value=ExecResult(b"", b"", 1))
    await node.create(pod_object(restartPolicy="Never", containers=[container(lifecycle=hooks)]))
    await node.advance(3)
    (own,) = node.runtime.found
    assert [call.args for call in node.runtime.exec_sync.call_args_list] == [
        (own, ["postStart"], 0),
        (own, ["preStop"], 0),
    ]


async def test_a_probe_goes_to_the_pods_ip_and_its_failure_stops_the_container_with_its_own_grace_period(node):
    node.kubelet._context = replace(
        node.kubelet._context, dial=(dial := AsyncMock(side_effect=ConnectionRefusedError(111, "refused")))
    )
    probe = {"tcpSocket": {"port": 80}, "failureThreshold": 1, "terminationGracePeriodSeconds": 7}
    await node.create(pod_object(restartPolicy="Never", containers=[container(livenessProbe=probe)]))
    await node.advance(12)
    assert dial.call_args.args[:2] == ((await node.pod())["status"]["podIP"], 80)
    assert node.runtime.done("stop_container") == [("main", 7)]
    assert "spec.containers{main} Killing: Container main failed liveness probe, will be restarted" in await events_of(
        node, "Normal"
    )
