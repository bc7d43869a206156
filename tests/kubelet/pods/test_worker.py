"""Pods under the node agent, from creation to the end, on a fake runtime and virtual time."""

from dataclasses import replace

import pytest

from kajitori.api.kinds.core import CONFIG_MAP, EVENT, NODE, POD
from kajitori.api.meta import condition_is, condition_of
from kajitori.client.interface import PatchType
from kajitori.kit.exposition import exposition
from kajitori.kubelet.pods.worker import PodWorker
from kajitori.kubelet.runtime.interface import ContainerState
from tools.harness.fakes.node import fake_node, pod_object


async def test_a_pod_becomes_ready(node):
    await node.create(pod_object())
    pod = await node.pod()
    assert pod["status"]["phase"] == "Running"
    assert pod["status"]["podIP"] == "10.244.0.1"
    assert pod["status"]["hostIP"] == "192.0.2.1"
    for kind in ("PodReadyToStartContainers", "Initialized", "ContainersReady", "Ready", "PodScheduled"):
        assert condition_is(pod, kind), kind
    assert (await node.reasons())[-3:] == ["Pulled", "Created", "Started"]


async def test_conditions_have_the_order_of_upstreams_kubelet(node):
    """Scripts read `conditions[2]`, and `kubectl describe` keeps the order."""
    await node.stop()
    await node.create(pod_object())
    scheduled = {"status": {"conditions": [{"type": "PodScheduled", "status": "True"}]}}
    await node.client.patch(POD, "web", scheduled, "default", subresource="status")
    await node.start()
    await node.settle()
    kinds = [each["type"] for each in (await node.pod())["status"]["conditions"]]
    assert kinds == ["PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled"]


async def test_container_starts_only_after_network_policies_apply(node):
    problems = ["its NetworkPolicies are not enforced yet: deny"]

    async def guard(pod, ips):
        assert (pod["metadata"]["name"], tuple(ips)) == ("web", ("10.244.0.1",))
        return problems[0] if problems else ""

    node.kubelet._context = replace(node.kubelet._context, guard=guard)
    await node.create(pod_object())
    waiting = (await node.container())["state"]["waiting"]
    assert waiting == {"reason": "ContainerCreating", "message": problems[0]}
    assert (await node.reasons())[-1] == "NetworkNotReady"
    problems.clear()
    await node.advance(60)
    assert (await node.pod())["status"]["phase"] == "Running"


async def test_nothing_is_written_or_called_while_nothing_happens(node):
    await node.create(pod_object())
    await node.advance(60)
    before, calls = (await node.pod())["metadata"]["resourceVersion"], len(node.runtime.calls)
    await node.advance(600)
    assert (await node.pod())["metadata"]["resourceVersion"] == before
    assert len(node.runtime.calls) == calls


async def test_failing_runtime_status_calls_back_off(node):
    await node.create(pod_object())
    node.runtime.reject["sandboxes"] = "remove netns: device or resource busy"
    for label in "abcde":
        patch = {"metadata": {"labels": {"changed": label}}}
        await node.client.patch(POD, "web", patch, "default", patch_type=PatchType.MERGE)
        await node.settle()
    before = len(node.runtime.calls)
    await node.advance(300)
    assert len(node.runtime.calls) - before < 15
    del node.runtime.reject["sandboxes"]
    node.runtime.exit(node.runtime.running("main").id, 1)
    await node.advance(60)
    assert (await node.container())["restartCount"] == 1


async def test_init_containers_come_first_and_a_failing_one_is_tried_again(node):
    node.runtime.ends_at_once["prepare"] = 1
    inits = [{"name": "prepare", "image": "init:1"}]
    await node.create(pod_object(initContainers=inits))
    pod = await node.pod()
    assert pod["status"]["phase"] == "Pending"
    message = condition_of(pod, "Initialized")["message"]
    assert message == "containers with incomplete status: [prepare]"
    waiting = pod["status"]["containerStatuses"][0]["state"]["waiting"]
    assert waiting["reason"] == "PodInitializing"
    assert node.runtime.running("main") is None
    node.runtime.ends_at_once["prepare"] = 0
    await node.advance(60)
    assert (await node.pod())["status"]["phase"] == "Running"


async def test_a_sidecar_starts_before_and_stops_after_the_main_container(node):
    inits = [{"name": "proxy", "image": "init:1", "restartPolicy": "Always"}]
    await node.create(pod_object(initContainers=inits))
    assert node.runtime.done("start_container") == [("proxy",), ("main",)]
    node.runtime.exit(node.runtime.running("proxy").id, 1)
    await node.settle()
    assert node.runtime.running("proxy") is not None
    assert node.runtime.running("main") is not None
    await node.client.delete(POD, "web", "default")
    await node.settle()
    assert [name for name, _ in node.runtime.done("stop_container")] == ["main", "proxy"]


async def test_volumes_of_configuration_are_read_only(node):
    metadata = {"name": "settings", "namespace": "default"}
    await node.client.create(CONFIG_MAP, {"metadata": metadata, "data": {"a": "1"}})
    mounts = [{"name": name, "mountPath": f"/{name}"} for name in ("config", "work")]
    volumes = [{"name": "config", "configMap": {"name": "settings"}}, {"name": "work", "emptyDir": {}}]
    await node.create(
        pod_object(containers=[{"name": "main", "image": "app:1", "volumeMounts": mounts}], volumes=volumes)
    )
    made = node.runtime.configs[node.runtime.running("main").id].mounts
    assert {m.container_path: m.read_only for m in made if m.container_path in ("/config", "/work")} == {
        "/config": True,
        "/work": False,
    }


@pytest.mark.parametrize("is_leaving", [False, True])
async def test_deleted_config_is_an_error_only_for_a_pod_that_is_not_terminating(node, is_leaving):
    await node.client.create(CONFIG_MAP, {"metadata": {"name": "settings", "namespace": "default"}})
    mounts, volumes = [{"name": "v", "mountPath": "/v"}], [{"name": "v", "configMap": {"name": "settings"}}]
    node.runtime.ignores_sigterm = {"main"}
    await node.create(
        pod_object(containers=[{"name": "main", "image": "app:1", "volumeMounts": mounts}], volumes=volumes)
    )
    if is_leaving:
        await node.client.delete(POD, "web", "default", grace_period_s=20)
    await node.client.delete(CONFIG_MAP, "settings", "default")
    await node.advance(5)
    assert ("FailedMount" in await node.reasons()) is not is_leaving


async def test_a_missing_image_is_pulled_and_backs_off_when_it_cannot_be(node):
    node.runtime.reject["pull_image"] = "no such host"
    await node.create(pod_object(containers=[{"name": "main", "image": "other:1"}]))
    assert (await node.container())["state"]["waiting"]["reason"] == "ErrImagePull"
    await node.advance(2)
    assert (await node.container())["state"]["waiting"]["reason"] == "ImagePullBackOff"
    del node.runtime.reject["pull_image"]
    await node.advance(12)
    assert (await node.pod())["status"]["phase"] == "Running"
    assert {"Pulling", "Failed", "BackOff"} <= set(await node.reasons())


async def test_invalid_image_name_is_reported(node):
    await node.create(pod_object(containers=[{"name": "main", "image": "UPPER CASE"}]))
    assert (await node.container())["state"]["waiting"]["reason"] == "InvalidImageName"
    await node.client.delete(POD, "web", "default")
    await node.settle()
    assert not await node.exists()


async def test_a_runtime_may_give_its_own_reason_for_a_failed_pull(node):
    node.runtime.reject["pull_image"] = "RegistryUnavailable: no route"
    await node.create(pod_object(containers=[{"name": "main", "image": "other:1"}]))
    waiting = (await node.container())["state"]["waiting"]
    why = "image pull failed for other:1 because the registry is unavailable: no route"
    assert waiting == {"reason": "RegistryUnavailable", "message": why}
    await node.advance(2)
    waiting = (await node.container())["state"]["waiting"]
    back_off = f'Back-off pulling image "other:1": RegistryUnavailable: {why}'
    assert waiting == {"reason": "ImagePullBackOff", "message": back_off}


async def test_containers_are_shown_by_name_with_their_mounts_before_they_run(node):
    mounts = [{"name": "v", "mountPath": "/v", "subPathExpr": "$(NO)"}]
    containers = [{"name": "b", "image": "app:1"}, {"name": "a", "image": "app:1", "volumeMounts": mounts}]
    await node.create(pod_object(containers=containers, volumes=[{"name": "v", "emptyDir": {}}]))
    first, second = (await node.pod())["status"]["containerStatuses"]
    assert (first["name"], second["name"]) == ("a", "b")
    assert first["state"]["waiting"] == {"reason": "CreateContainerConfigError", "message": "missing value for NO"}
    assert first["volumeMounts"] == [{"name": "v", "mountPath": "/v"}]


@pytest.mark.parametrize(("doublings", "args"), [(24, []), (15, ["$(A)"] * 100)])
async def test_variables_that_expand_too_far_hold_the_container(node, doublings, args):
    env = [{"name": "A", "value": "$(A)$(A)"}] * doublings
    await node.create(pod_object(containers=[{"name": "main", "image": "app:1", "env": env, "args": args}]))
    message = "variables expand to more than 6 MiB: pass large values in a volume"
    assert (await node.container())["state"]["waiting"] == {"reason": "CreateContainerConfigError", "message": message}


async def test_a_missing_config_map_holds_the_pod_until_it_appears(node):
    env = [{"name": "A", "valueFrom": {"configMapKeyRef": {"name": "settings", "key": "a"}}}]
    await node.create(pod_object(containers=[{"name": "main", "image": "app:1", "env": env}]))
    waiting = (await node.container())["state"]["waiting"]
    assert waiting == {"reason": "CreateContainerConfigError", "message": 'configmap "settings" not found'}
    settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings", "namespace": "default"}}
    await node.client.create(CONFIG_MAP, {**settings, "data": {"a": "1"}})
    await node.settle()
    assert dict(node.runtime.configs[node.runtime.running("main").id].env)["A"] == "1"


async def test_readiness_follows_its_probe(node):
    probe = {"exec": {"command": ["check"]}, "periodSeconds": 5, "failureThreshold": 2}
    node.runtime.exec_codes["check"] = 1
    await node.create(pod_object(containers=[{"name": "main", "image": "app:1", "readinessProbe": probe}]))
    assert not condition_is(await node.pod(), "Ready")
    node.runtime.exec_codes["check"] = 0
    await node.advance(5)
    assert condition_is(await node.pod(), "Ready")
    node.runtime.exec_codes["check"] = 1
    await node.advance(5)
    assert condition_is(await node.pod(), "Ready")
    await node.advance(5)
    assert not condition_is(await node.pod(), "Ready")


async def test_a_new_agent_spreads_the_probes_of_the_containers_that_it_finds(node):
    probe = {"exec": {"command": ["check"]}, "periodSeconds": 20}
    containers = [{"name": f"c{n}", "image": "app:1", "livenessProbe": probe} for n in range(20)]
    await node.create(pod_object(containers=containers))
    await node.advance(20)
    assert len(node.runtime.done("exec")) == 20
    await node.stop()
    await node.start()
    counts = []
    for _ in range(4):
        before = len(node.runtime.done("exec"))
        await node.advance(5)
        counts.append(len(node.runtime.done("exec")) - before)
    assert max(counts) <= 10
    assert 18 <= sum(counts) <= 20


async def test_liveness_waits_for_the_startup_probe(node):
    startup = {"exec": {"command": ["begin"]}, "periodSeconds": 1, "failureThreshold": 100}
    liveness = {"exec": {"command": ["live"]}, "periodSeconds": 1, "failureThreshold": 1}
    node.runtime.exec_codes.update(begin=1, live=1)
    containers = [{"name": "main", "image": "app:1", "startupProbe": startup, "livenessProbe": liveness}]
    await node.create(pod_object(containers=containers))
    await node.advance(20)
    assert (await node.container())["started"] is False
    assert (await node.container())["restartCount"] == 0
    node.runtime.exec_codes.update(begin=0, live=0)
    await node.advance(2)
    assert (await node.container())["started"] is True


async def test_restarted_agent_adopts_running_containers(node):
    probe = {"exec": {"command": ["check"]}, "initialDelaySeconds": 100}
    await node.create(pod_object(containers=[{"name": "main", "image": "app:1", "livenessProbe": probe}]))
    before = await node.pod()
    await node.stop()
    await node.start()
    await node.settle()
    after = await node.pod()
    assert after["status"]["containerStatuses"] == before["status"]["containerStatuses"]
    assert len(node.runtime.done("start_container")) == 1


async def test_a_label_that_the_watch_has_not_shown_yet_counts(node):
    seen = node.kubelet._node_as_seen()
    node.kubelet._node_as_seen = lambda: seen
    await node.client.patch(NODE, "node-a", {"metadata": {"labels": {"disk": "ssd"}}})
    await node.create(pod_object(nodeSelector={"disk": "ssd"}))
    await node.create(pod_object("other", nodeSelector={"disk": "tape"}))
    assert (await node.pod())["status"]["phase"] == "Running"
    assert (await node.pod("other"))["status"]["reason"] == "NodeAffinity"


async def test_pod_volumes_are_private_on_the_host(node):
    await node.stop()
    node.config.root_dir.chmod(0o755)
    await node.start()
    assert node.config.root_dir.stat().st_mode & 0o777 == 0o700


async def test_a_pod_that_does_not_fit_is_rejected(node):
    resources = {"requests": {"cpu": "100000"}}
    await node.create(pod_object(containers=[{"name": "main", "image": "app:1", "resources": resources}]))
    status = (await node.pod())["status"]
    assert (status["phase"], status["reason"], status["observedGeneration"]) == ("Failed", "OutOfcpu", 1)
    assert status["message"].startswith("Pod was rejected: Node didn't have enough resource: cpu, requested:")
    await node.client.delete(POD, "web", "default")
    await node.settle()
    assert not await node.exists()


async def test_overwritten_status_is_corrected(node):
    await node.create(pod_object())
    unready = {"status": {"conditions": [{"type": "Ready", "status": "False"}]}}
    await node.client.patch(POD, "web", unready, "default", patch_type=PatchType.STRATEGIC, subresource="status")
    await node.settle()
    assert condition_is(await node.pod(), "Ready")


async def test_a_container_that_ends_while_it_is_started_is_noticed(node):
    node.runtime.ends_at_once["main"] = 0
    await node.create(pod_object(restartPolicy="OnFailure"))
    assert (await node.pod())["status"]["phase"] == "Succeeded"
    assert all(r.state is ContainerState.EXITED for r in node.runtime.found.values())


async def test_exit_is_noticed_however_late_the_runtime_lists_it(node):
    node.runtime.ends_at_once["main"] = 0
    node.runtime.list_lag_s = 5.0
    await node.create(pod_object(restartPolicy="OnFailure"))
    await node.advance(1)
    node.kubelet._changes.check_all()
    await node.advance(4.5)
    assert (await node.pod())["status"]["phase"] == "Running"
    await node.advance(15)
    assert (await node.pod())["status"]["phase"] == "Succeeded"


async def test_conditions_of_others_are_kept_and_gate_readiness(node):
    await node.create(pod_object(readinessGates=[{"conditionType": "example.com/serving"}]))
    assert condition_of(await node.pod(), "Ready")["reason"] == "ReadinessGatesNotReady"
    serving = {"type": "example.com/serving", "status": "True"}
    patch = {"status": {"conditions": [serving]}}
    await node.client.patch(POD, "web", patch, "default", patch_type=PatchType.STRATEGIC, subresource="status")
    await node.settle()
    pod = await node.pod()
    assert condition_is(pod, "Ready")
    assert condition_is(pod, "example.com/serving")


async def test_a_container_starts_after_the_hook_of_the_one_before(node):
    proxy = {"name": "proxy", "image": "app:1", "lifecycle": {"postStart": {"sleep": {"seconds": 6}}}}
    await node.create(pod_object(containers=[proxy, {"name": "app", "image": "app:1"}]))
    await node.advance(5)
    assert node.runtime.done("start_container") == [("proxy",)]
    assert (await node.pod())["status"]["phase"] == "Pending"
    assert "waiting" in (await node.container())["state"]
    await node.advance(2)
    assert node.runtime.done("start_container") == [("proxy",), ("app",)]
    assert condition_is(await node.pod(), "Ready")


@pytest.mark.parametrize(
    ("method", "reason"), [("create_container", "CreateContainerError"), ("start_container", "RunContainerError")]
)
async def test_runtime_error_is_shown_without_the_grpc_status(node, method, reason):
    node.runtime.reject[method] = "rpc error: code = Unknown desc = failed to create containerd task: no such file"
    await node.create(pod_object())
    why = "failed to create containerd task: no such file"
    assert (await node.container())["state"]["waiting"] == {"reason": reason, "message": why}
    await node.kubelet._context.events.flush()
    assert f"Error: {why}" in [event["message"] for event in (await node.client.list(EVENT, "default")).items]


async def test_a_container_that_cannot_start_does_not_hold_up_the_next(node):
    node.runtime.reject["pull_image"] = "no such host"
    await node.create(pod_object(containers=[{"name": "lost", "image": "other:1"}, {"name": "app", "image": "app:1"}]))
    assert node.runtime.running("app") is not None


async def test_a_debug_container_starts_while_an_init_container_runs(node):
    await node.create(pod_object(initContainers=[{"name": "stuck", "image": "init:1"}]))
    extra = {"spec": {"ephemeralContainers": [{"name": "debugger", "image": "app:1"}]}}
    await node.client.patch(
        POD, "web", extra, "default", patch_type=PatchType.STRATEGIC, subresource="ephemeralcontainers"
    )
    await node.settle()
    assert node.runtime.running("debugger") is not None
    assert node.runtime.running("main") is None
    node.runtime.exit(node.runtime.running("debugger").id, 0)
    await node.advance(60)
    assert node.runtime.running("debugger") is None


async def test_lost_runtime_event_is_recovered(node):
    await node.create(pod_object(restartPolicy="Never"))
    node.runtime._end(node.runtime.running("main").id, 3)
    await node.advance(11)
    assert (await node.pod())["status"]["phase"] == "Failed"


async def test_each_unlisted_container_is_looked_up_individually(node):
    await node.create(pod_object(containers=[{"name": name, "image": "app:1"} for name in ("a", "b")]))
    del node.runtime.found[node.runtime.running("a").id]
    left = node.runtime.running("b")
    await node.advance(12)
    node.runtime.found = {}
    await node.advance(4)
    node.runtime.found = {left.id: left}
    await node.advance(60)
    assert node.runtime.running("b") == left
    assert node.runtime.running("a").attempt == 1


async def test_missing_csi_driver_blocks_the_pod_with_upstreams_message(node):
    mounts = [{"name": "data", "mountPath": "/data"}]
    await node.create(
        pod_object(
            containers=[{"name": "main", "image": "app:1", "volumeMounts": mounts}],
            volumes=[{"name": "data", "csi": {"driver": "disks.example.com"}}],
        )
    )
    context = node.kubelet._context
    await context.events.flush()
    reported = [event["message"] for event in (await node.client.list(EVENT, "default")).items]
    why = "driver name disks.example.com not found in the list of registered CSI drivers"
    assert any(message.endswith(why) for message in reported)
    assert node.runtime.done("run_sandbox") == []


async def test_start_latency_metrics_have_upstreams_names(node):
    mounts = [{"name": "v", "mountPath": "/v"}]
    main = {"name": "main", "image": "far:1", "volumeMounts": mounts}
    await node.create(pod_object(containers=[main], volumes=[{"name": "v", "emptyDir": {}}]))
    await node.create(
        pod_object("huge", containers=[{"name": "main", "image": "app:1", "resources": {"requests": {"cpu": "9999"}}}])
    )
    text = exposition(node.kubelet.metrics.families(), open_metrics=False).decode()
    mounted = 'volume_plugin="kubernetes.io/empty-dir",operation_name="volume_mount",status="success"'
    for line in (
        f'storage_operation_duration_seconds_count{{{mounted},migrated="false"}} 1',
        'kubelet_image_pull_duration_seconds_count{image_size_in_bytes="0-10MB"} 1',
        'kubelet_run_podsandbox_duration_seconds_count{runtime_handler=""} 1',
        'kubelet_admission_rejections_total{reason="OutOfcpu"} 1',
        "kubelet_pod_start_total_duration_seconds_count 1",
    ):
        assert f"{line}\n" in text


async def test_container_terminations_are_counted_once(node):
    await node.create(pod_object(restartPolicy="Never"))
    node.runtime.exit(node.runtime.running("main").id, 139)
    await node.advance(30)
    await node.stop()
    ends = node.kubelet.metrics.terminated_containers
    await node.start()
    assert list(ends.family.read()) == [({"container_type": "container", "exit_code": "139", "reason": "Error"}, 1)]
    assert list(node.kubelet.metrics.terminated_containers.family.read()) == []


async def test_admission_exception_rejects_only_that_pod(node):
    def rejection(*_):
        raise KeyError("containers")

    plain, node.kubelet._rejection = node.kubelet._rejection, rejection
    await node.create(pod_object("odd"))
    node.kubelet._rejection = plain
    await node.create(pod_object())
    assert (await node.pod("odd"))["status"]["reason"] == "UnexpectedAdmissionError"
    assert (await node.pod())["status"]["phase"] == "Running"


async def test_failed_pod_worker_is_restarted(monkeypatch):
    run, runs = PodWorker.run, []

    async def failing_once(self):
        runs.append(self)
        if len(runs) == 1:
            raise RuntimeError("a fault of ours")
        await run(self)

    monkeypatch.setattr(PodWorker, "run", failing_once)
    async with fake_node() as node:
        await node.create(pod_object())
        assert node.runtime.done("start_container") == []
        await node.advance(31)
        assert (await node.pod())["status"]["phase"] == "Running"
