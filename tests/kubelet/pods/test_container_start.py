"""The requests to the runtime, field by field of the Pod API."""

from pathlib import Path
from unittest.mock import ANY

import pytest

from kajitori.api.kinds.core import CONFIG_MAP, POD, SECRET
from kajitori.kubelet.runtime.interface import PortMapping, Resources
from kajitori.kubelet.volumes.pod_volumes import PodVolumes
from tests.support.doubles import stub, write_files
from tests.support.kubelet.scenarios import container, events_of, restart
from tools.harness.fakes.node import pod_object

VOLUMES, MOUNT = [{"name": "v", "emptyDir": {}}], {"name": "v", "mountPath": "/v"}


async def started(node, spec=(), **fields):
    await node.create(pod_object(containers=[container(**fields)], **dict(spec)))
    return node.runtime.configs[node.runtime.running("main").id]


async def test_the_process_and_its_files(node):
    fields = {"command": ["$(A)"], "args": ["-$(A)"], "env": [{"name": "A", "value": "a"}], "workingDir": "/w"}
    mount = {"name": "v", "mountPath": "v", "mountPropagation": "HostToContainer"}
    config = await started(
        node, {"volumes": VOLUMES}, **fields, stdin=True, stdinOnce=True, tty=True, volumeMounts=[mount]
    )
    assert (config.command, config.args, config.working_dir, config.log_path) == (("a",), ("-a",), "/w", "main/0.log")
    assert config.stdin and config.stdin_once and config.tty
    assert [
        (each.container_path, Path(each.host_path).stat().st_mode & 0o777, each.relabel, each.propagation)
        for each in config.mounts
    ] == [
        ("/v", 0o777, True, "HostToContainer"),
        ("/etc/hosts", 0o644, True, "None"),
        ("/dev/termination-log", 0o666, True, "None"),
    ]
    assert Path(config.mounts[1].host_path).read_text().split()[-2:] == ["10.244.0.1", "web"]


async def test_the_pods_identity_applies_to_sandbox_and_container(node):
    context = {"runAsUser": 1, "runAsGroup": 2, "supplementalGroups": [3], "fsGroup": 4, "runAsNonRoot": True}
    context |= {"seLinuxOptions": {"level": "s0"}, "seccompProfile": {"type": "Localhost", "localhostProfile": "p"}}
    context |= {"sysctls": [{"name": "kernel.shm_rmid_forced", "value": "1"}]}
    ports = [{"containerPort": 1, "hostPort": 2, "hostIP": "127.0.0.1", "protocol": "UDP"}, {"containerPort": 3}]
    security, box = (
        (await started(node, {"securityContext": context}, ports=ports)).security,
        node.runtime.sandbox_configs[0],
    )
    for each in (security, box):
        assert (each.run_as_user, each.run_as_group, each.supplemental_groups, each.selinux.level) == (
            1,
            2,
            (3, 4),
            "s0",
        )
    assert security.seccomp.local.endswith("/seccomp/p")
    assert (box.sysctls, box.port_mappings) == (
        {"kernel.shm_rmid_forced": "1"},
        (PortMapping("UDP", 1, 2, "127.0.0.1"),),
    )


async def test_variables_come_from_objects_resources_and_files(node):
    await node.client.create(SECRET, {"metadata": {"name": "a"}, "data": {"S": "cw=="}}, "default")
    await node.client.create(CONFIG_MAP, {"metadata": {"name": "a"}, "data": {"C": "c"}}, "default")
    sources = {
        "key": {"secretKeyRef": {"name": "a", "key": "S"}},
        "own": {"resourceFieldRef": {"resource": "requests.cpu", "divisor": "1m"}},
        "other": {"resourceFieldRef": {"resource": "limits.memory", "containerName": "init"}},
        "file": {"fileKeyRef": {"volumeName": "v", "path": "env", "key": "F"}},
        "ip": {"fieldRef": {"fieldPath": "status.podIP"}},
        "host": {"fieldRef": {"fieldPath": "status.hostIP"}},
    }
    main = container(
        env=[{"name": name, "valueFrom": each} for name, each in sources.items()],
        envFrom=[{"configMapRef": {"name": "a"}}],
        resources={"requests": {"cpu": "5m"}},
    )
    init = container("init", volumeMounts=[MOUNT], resources={"limits": {"memory": "9M"}})
    await node.create(pod_object(containers=[main], initContainers=[init], volumes=VOLUMES))
    first = node.runtime.running("init").id
    Path(node.runtime.configs[first].mounts[0].host_path, "env").write_text("F='f'\n")
    node.runtime.exit(first, 0)
    await node.advance(2)
    assert dict(node.runtime.configs[node.runtime.running("main").id].env) == {
        "C": "c",
        "key": "s",
        "own": "5",
        "other": "9000000",
        "file": "f",
        "ip": "10.244.0.1",
        "host": "192.0.2.1",
    }


async def test_a_sub_path_is_bound_on_the_node_and_its_failure_shows_no_files(node, monkeypatch):
    bind = stub(monkeypatch, PodVolumes, "bind_sub_path", effect=[OSError("/of/the/node"), None])
    main = container(volumeMounts=[MOUNT | {"subPathExpr": "$(A)"}], env=[{"name": "A", "value": "a"}])
    directory = (
        node.config.pods_dir / (await node.create(pod_object(containers=[main], volumes=VOLUMES)))["metadata"]["uid"]
    )
    assert await events_of(node) == {
        'spec.containers{main} Failed: Error: failed to prepare subPath for volumeMount "v" of container "main"'
    }
    await node.advance(6)
    target = directory / "volume-subpaths/v/main/0"
    bind.assert_called_with(ANY, directory / "volumes/kubernetes.io~empty-dir/v", "a", target, make=True)
    assert node.runtime.configs[node.runtime.running("main").id].mounts[0].host_path == str(target)


async def test_a_debug_container_gets_its_target_and_a_volume_that_nobody_used(node):
    await started(node, {"volumes": VOLUMES})
    debug = container("debug", targetContainerName="main", volumeMounts=[MOUNT])
    await node.client.patch(
        POD, "web", {"spec": {"ephemeralContainers": [debug]}}, "default", subresource="ephemeralcontainers"
    )
    await node.advance(2)
    config = node.runtime.configs[node.runtime.running("debug").id]
    assert config.namespaces.target_id == node.runtime.running("main").id and Path(config.mounts[0].host_path).is_dir()


@pytest.mark.parametrize("limits_cpu", [True, False])
async def test_the_pods_cgroup_has_its_limits(node, limits_cpu):
    write_files(node.config.cgroup_root, {"cgroup.controllers": "cpu memory"})
    await restart(node, pod_pids_limit=7, limits_cpu=limits_cpu)
    config = await started(node, resources={"limits": {"cpu": "100m", "memory": "9M"}})
    group = node.config.cgroup_root / node.runtime.sandbox_configs[0].cgroup_parent[1:]
    assert [(group / f"{name}.max").read_text() for name in ("cpu", "memory", "pids")] == [
        "10000 100000" if limits_cpu else "max 100000",
        "9000000",
        "7",
    ]
    assert config.resources == Resources(
        102, 10000 * limits_cpu, 100000 * limits_cpu, 9000000, -997, unified={"memory.oom.group": "1"}
    )
