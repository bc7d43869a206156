"""Wishes that only some runtimes can fulfil are either rejected, in upstream's words, or granted."""

import pytest

from kajitori.api.kinds.core import EVENT, NODE
from kajitori.kubelet.cri import runtime_pb2 as pb
from kajitori.kubelet.pods.container_mounts import is_recursively_read_only
from kajitori.kubelet.pods.environment import ConfigProblem
from kajitori.kubelet.pods.user_namespaces import NoUserNamespace, reject_without_support, user_range
from kajitori.kubelet.runtime.cri_messages import container_config, container_record, runtime_health, sandbox_config
from kajitori.kubelet.runtime.interface import (
    ContainerConfig,
    HandlerFeatures,
    Mount,
    Namespaces,
    ProcessUser,
    ProfileKind,
    RuntimeHealth,
    SandboxConfig,
    Security,
    SecurityProfile,
    SelinuxLabel,
    UserRange,
)
from tools.harness.fakes.node import fake_node, pod_object

ABLE = RuntimeHealth(handlers={"": HandlerFeatures(recursive_read_only=True, user_namespaces=True)}, strict_groups=True)


async def messages(node):
    await node.kubelet._context.events.flush()
    return {event["message"] for event in (await node.client.list(EVENT, "default")).items}


async def test_user_namespace_pod_never_runs_with_host_users():
    async with fake_node() as node:
        await node.create(pod_object(hostUsers=False))
        assert node.runtime.sandbox_configs == []
        reason = "can't set `spec.hostUsers: false`, runtime does not support user namespaces"
        assert f"Failed to create pod sandbox: {reason}" in await messages(node)
        node.runtime.state_of_health = ABLE
        await node.advance(10)
        (sandbox,) = node.runtime.sandbox_configs
        (container,) = node.runtime.configs.values()
        assert sandbox.namespaces.users == container.namespaces.users == UserRange(65536, 65536)


def test_each_pod_keeps_its_own_uid_range(tmp_path):
    first, second = user_range(tmp_path, "a"), user_range(tmp_path, "b")
    assert (first.host_id, second.host_id) == (65536, 131072)
    assert user_range(tmp_path, "a") == first
    (tmp_path / "a" / "userns").unlink()
    assert user_range(tmp_path, "c") == first


def test_handler_without_the_feature_is_named():
    reject_without_support("", HandlerFeatures(user_namespaces=True))
    with pytest.raises(NoUserNamespace, match='RuntimeClass handler "kata" does not support user namespaces'):
        reject_without_support("kata", HandlerFeatures(recursive_read_only=True))


@pytest.mark.parametrize(
    ("mount", "message"),
    [
        ({"readOnly": True}, "it is not supported by the runtime"),
        ({}, "it is not read-only"),
        ({"readOnly": True, "mountPropagation": "HostToContainer"}, "not compatible with propagation"),
    ],
)
def test_recursive_read_only_is_rejected_if_unsupported(mount, message):
    with pytest.raises(ConfigProblem, match=f'volume "d" requested recursive read-only mode, but .*{message}'):
        is_recursively_read_only({"name": "d", "recursiveReadOnly": "Enabled", **mount}, supported=False)


def test_recursive_read_only_if_possible():
    mount = {"name": "d", "readOnly": True, "recursiveReadOnly": "IfPossible"}
    assert [is_recursively_read_only(mount, supported=able) for able in (True, False)] == [True, False]
    assert not is_recursively_read_only({"name": "d"}, supported=True)


async def test_container_waits_with_a_reason_until_the_runtime_supports_the_feature():
    mount = {"name": "d", "mountPath": "/data", "readOnly": True, "recursiveReadOnly": "Enabled"}
    container = {"name": "main", "image": "app:1", "volumeMounts": [mount]}
    async with fake_node() as node:
        await node.create(pod_object(containers=[container], volumes=[{"name": "d", "emptyDir": {}}]))
        waiting = (await node.container())["state"]["waiting"]
        assert waiting["reason"] == "CreateContainerConfigError"
        assert waiting["message"].endswith("but it is not supported by the runtime")
        node.runtime.state_of_health = ABLE
        await node.advance(10)
        (config,) = node.runtime.configs.values()
        assert next(m for m in config.mounts if m.container_path == "/data").recursive_read_only


async def test_node_reports_runtime_features():
    async with fake_node() as node:
        assert "features" not in (await node.client.get(NODE, "node-a"))["status"]
        node.runtime.state_of_health = ABLE
        node.kubelet._registration.changed()
        await node.settle()
        status = (await node.client.get(NODE, "node-a"))["status"]
        assert status["features"] == {"supplementalGroupsPolicy": True}
        (handler,) = status["runtimeHandlers"]
        assert handler["features"] == {"recursiveReadOnlyMounts": True, "userNamespaces": True}


def test_features_are_read_from_the_runtimes_status():
    conditions = [pb.RuntimeCondition(type=name, status=True) for name in ("RuntimeReady", "NetworkReady")]
    response = pb.StatusResponse(status=pb.RuntimeStatus(conditions=conditions))
    assert runtime_health(response) == RuntimeHealth()
    response.features.supplemental_groups_policy = True
    features = pb.RuntimeHandlerFeatures(recursive_read_only_mounts=True, user_namespaces=True)
    response.runtime_handlers.append(pb.RuntimeHandler(features=features))
    assert runtime_health(response) == ABLE


def test_requested_features_reach_the_runtime():
    users = Namespaces(users=UserRange(65536, 65536))
    mount = Mount("/data", "/host/data", read_only=True, recursive_read_only=True, relabel=True)
    security = Security(
        apparmor=SecurityProfile(ProfileKind.LOCALHOST, "ours"), selinux=SelinuxLabel(level="s0:c1"), strict_groups=True
    )
    config = ContainerConfig(name="c", attempt=0, image="i", mounts=(mount,), security=security, namespaces=users)
    sent = container_config(config)
    (mapping,) = sent.mounts[0].uidMappings
    assert (mapping.host_id, mapping.container_id, mapping.length) == (65536, 0, 65536)
    assert sent.mounts[0].recursive_read_only
    assert sent.mounts[0].selinux_relabel
    context = sent.linux.security_context
    assert context.namespace_options.userns_options.mode == pb.POD
    assert context.namespace_options.userns_options.gids[0] == mapping
    assert (context.apparmor.profile_type, context.apparmor.localhost_ref) == (pb.SecurityProfile.Localhost, "ours")
    assert (context.selinux_options.level, context.supplemental_groups_policy) == ("s0:c1", pb.Strict)
    plain = container_config(ContainerConfig(name="c", attempt=0, image="i")).linux.security_context
    assert not plain.HasField("apparmor")
    assert not plain.namespace_options.HasField("userns_options")
    box = sandbox_config(SandboxConfig(name="p", uid="u", namespace="n", namespaces=users, strict_groups=True))
    assert box.linux.security_context.namespace_options.userns_options.uids[0] == mapping
    assert box.linux.security_context.supplemental_groups_policy == pb.Strict


def test_runtime_reported_fields_reach_the_container_status():
    status = pb.ContainerStatus(id="c", mounts=[pb.Mount(container_path="/data", recursive_read_only=True)])
    assert container_record(status, "s").user is None
    status.user.linux.uid, status.user.linux.gid = 1000, 3000
    status.user.linux.supplemental_groups.append(4000)
    record = container_record(status, "s")
    assert record.user == ProcessUser(1000, 3000, (4000,))
    assert record.recursive_read_only == {"/data"}
