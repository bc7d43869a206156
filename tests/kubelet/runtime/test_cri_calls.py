"""The messages on the runtime's socket, with the field names of CRI's api.proto."""

import dataclasses
from dataclasses import replace
from pathlib import Path
from unittest.mock import ANY, Mock, call

import pytest
from google.protobuf.json_format import MessageToDict, ParseDict

from kajitori.kit.rpc import RpcError
from kajitori.kubelet.cri import events_pb2
from kajitori.kubelet.cri import runtime_pb2 as pb
from kajitori.kubelet.runtime import cri_runtime
from kajitori.kubelet.runtime.credentials import Credential
from kajitori.kubelet.runtime.cri_runtime import CriRuntime
from kajitori.kubelet.runtime.interface import (
    ContainerConfig,
    ContainerRecord,
    ContainerState,
    Device,
    DnsConfig,
    ExecResult,
    ImageDisk,
    ImageRecord,
    Mount,
    NamespaceMode,
    Namespaces,
    PortMapping,
    ProfileKind,
    Resources,
    RuntimeDeadline,
    RuntimeEvent,
    RuntimeFailure,
    RuntimeHealth,
    RuntimeUnavailable,
    RuntimeVersion,
    SandboxConfig,
    SandboxRecord,
    Security,
    SecurityProfile,
    SelinuxLabel,
    UserRange,
)

UID = {"io.kubernetes.pod.uid": "u"}
NOTES = {"labels": {"a": "b"}, "annotations": {"c": "d"}}
NAMES = {"name": "web", "uid": "u", "namespace": "shop", "attempt": 2}
ID = {"container_id": "c"}
STREAMS = dict.fromkeys(("tty", "stdin", "stdout", "stderr"), True)


class Peer:
    """Gives the responses in order, and keeps each method with its request."""

    def __init__(self, *responses, **options):
        self.responses, self.calls = list(responses), []
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(cri_runtime, "Channel", {"unix:/a%20b": self}.get)
            self.runtime = CriRuntime("/a b", **options)

    async def call(self, path, request, timeout_s):
        name, self.timeout_s = path.rpartition("/")[2], timeout_s
        self.request = MessageToDict(
            getattr(pb, f"{name}Request").FromString(request), preserving_proto_field_name=True
        )
        self.calls.append((name, self.request))
        if isinstance(response := self.responses.pop(0), Exception):
            raise response
        return ParseDict(response, getattr(pb, f"{name}Response")()).SerializeToString()

    async def stream(self, path, request):
        assert path.endswith("/Subscribe") and b'topic=="/tasks/exit"' in request
        for topic, body in self.responses:
            yield events_pb2.Envelope(topic=topic, event={"value": body.SerializeToString()}).SerializeToString()
        raise RpcError("Unavailable", "closed")


@pytest.mark.parametrize(
    ("method", "arguments", "name", "sent", "timeout_s"),
    [
        ("stop_sandbox", ["s"], "StopPodSandbox", {"pod_sandbox_id": "s"}, 120),
        ("remove_sandbox", ["s"], "RemovePodSandbox", {"pod_sandbox_id": "s"}, 120),
        ("start_container", ["c"], "StartContainer", ID, 120),
        ("stop_container", ["c", 0], "StopContainer", ID, 120),
        ("remove_container", ["c"], "RemoveContainer", ID, 120),
        ("reopen_log", ["c"], "ReopenContainerLog", ID, 120),
        ("remove_image", ["i"], "RemoveImage", {"image": {"image": "i"}}, 120),
        ("pull_image", ["i"], "PullImage", {"image": {"image": "i"}}, None),
        ("exec_sync", ["c", ["ls"], 0], "ExecSync", ID | {"cmd": ["ls"]}, None),
        ("exec_sync", ["c", ["ls"], 1], "ExecSync", ID | {"cmd": ["ls"], "timeout": "1"}, 31),
        ("checkpoint", ["c", Path("/a"), 200], "CheckpointContainer", ID | {"location": "/a", "timeout": "200"}, 200),
    ],
)
async def test_a_call_names_its_object_and_outlasts_its_own_timeout(method, arguments, name, sent, timeout_s):
    await getattr((peer := Peer({})).runtime, method)(*arguments)
    assert (peer.calls, peer.timeout_s) == ([(name, sent)], timeout_s)


async def test_streams_get_a_url():
    peer = Peer(*({"url": each} for each in "abc"))
    assert await peer.runtime.exec_url("c", ["sh"], **STREAMS) == "a"
    assert await peer.runtime.attach_url("c", **STREAMS) == "b"
    assert await peer.runtime.port_forward_url("s", [80]) == "c"
    assert dict(peer.calls) == {
        "Exec": ID | STREAMS | {"cmd": ["sh"]},
        "Attach": ID | STREAMS,
        "PortForward": {"pod_sandbox_id": "s", "port": [80]},
    }


async def test_limits_have_the_kernels_page_sizes():
    wanted = Resources(1, 2, 3, 4, 5, {64 << 10: 6, 2 << 20: 6, 1 << 30: 6}, cpuset="0-1", unified={"a": "b"})
    await (peer := Peer({})).runtime.update_resources("c", wanted)
    pages = [{"page_size": size, "limit": "6"} for size in ("64KB", "2MB", "1GB")]
    assert peer.request == ID | {
        "linux": {
            "cpu_shares": "1",
            "cpu_quota": "2",
            "cpu_period": "3",
            "memory_limit_in_bytes": "4",
            "oom_score_adj": "5",
            "cpuset_cpus": "0-1",
            "hugepage_limits": pages,
            "unified": {"a": "b"},
        }
    }


IDENTITY = {
    "run_as_user": 0,
    "run_as_group": 2,
    "supplemental_groups": (3,),
    "privileged": True,
    "strict_groups": True,
    "seccomp": SecurityProfile(ProfileKind.LOCALHOST, "p"),
    "selinux": SelinuxLabel("u", "r", "t", "l"),
}
NAMESPACES = Namespaces(NamespaceMode.NODE, NamespaceMode.TARGET, NamespaceMode.NODE, "t", UserRange(7, 8))
IDS = [{"host_id": 7, "length": 8}]
CONTEXT = {
    "run_as_user": {},
    "run_as_group": {"value": "2"},
    "supplemental_groups": ["3"],
    "privileged": True,
    "supplemental_groups_policy": "Strict",
    "seccomp": {"profile_type": "Localhost", "localhost_ref": "p"},
    "selinux_options": {"user": "u", "role": "r", "type": "t", "level": "l"},
    "namespace_options": {
        "network": "NODE",
        "pid": "TARGET",
        "ipc": "NODE",
        "target_id": "t",
        "userns_options": {"uids": IDS, "gids": IDS},
    },
}


async def test_every_setting_of_a_sandbox_reaches_the_runtime():
    plain, linux = NOTES | {"hostname": "h", "log_directory": "/l"}, {"cgroup_parent": "/p", "sysctls": {"a": "1"}}
    config = SandboxConfig(
        **NAMES | plain | linux | IDENTITY,
        dns=DnsConfig(("a",), ("b",), ("c",)),
        port_mappings=(PortMapping("UDP", 1, 2, "::1"),),
        namespaces=NAMESPACES,
        runtime_handler="kata",
        resources=Resources(1),
        overhead=Resources(2),
    )
    assert await (peer := Peer({"pod_sandbox_id": "s"})).runtime.run_sandbox(config) == "s"
    assert peer.request["runtime_handler"] == "kata"
    linux |= {"resources": {"cpu_shares": "1"}, "overhead": {"cpu_shares": "2"}, "security_context": CONTEXT}
    assert peer.request["config"] == plain | {
        "metadata": NAMES,
        "dns_config": {"servers": ["a"], "searches": ["b"], "options": ["c"]},
        "port_mappings": [{"protocol": "UDP", "container_port": 1, "host_port": 2, "host_ip": "::1"}],
        "linux": linux,
    }


async def test_every_setting_of_a_container_reaches_the_runtime():
    plain = NOTES | {"command": ["a"], "args": ["b"], "working_dir": "/w", "log_path": "l"}
    plain |= dict.fromkeys(("stdin", "stdin_once", "tty"), True)
    security = Security(
        **IDENTITY,
        add_capabilities=("A",),
        drop_capabilities=("D",),
        run_as_username="n",
        read_only_root=True,
        no_new_privileges=True,
        masked_paths=("/m",),
        read_only_paths=("/r",),
        apparmor=SecurityProfile(ProfileKind.UNCONFINED),
    )
    config = ContainerConfig(
        **plain,
        name="n",
        attempt=1,
        image="i",
        env=(("A", "1"),),
        mounts=(Mount("/c", "/h", True, "Bidirectional", True, True), Mount("/c", "/h", maps_ids=False)),
        devices=(Device("/c", "/h", "r"),),
        cdi_devices=("a=b",),
        resources=Resources(1),
        security=security,
        namespaces=NAMESPACES,
    )
    assert await (peer := Peer(ID)).runtime.create_container("s", config, SandboxConfig(**NAMES)) == "c"
    assert (peer.request["pod_sandbox_id"], peer.request["sandbox_config"]["metadata"]) == ("s", NAMES)
    paths = {"container_path": "/c", "host_path": "/h"}
    mount = {"propagation": "PROPAGATION_BIDIRECTIONAL", "uidMappings": IDS, "gidMappings": IDS}
    context = CONTEXT | {
        "capabilities": {"add_capabilities": ["A"], "drop_capabilities": ["D"]},
        "run_as_username": "n",
        "readonly_rootfs": True,
        "no_new_privs": True,
        "masked_paths": ["/m"],
        "readonly_paths": ["/r"],
        "apparmor": {"profile_type": "Unconfined"},
    }
    assert peer.request["config"] == plain | {
        "metadata": {"name": "n", "attempt": 1},
        "image": {"image": "i"},
        "envs": [{"key": "A", "value": "MQ=="}],
        "mounts": [paths | mount | dict.fromkeys(("readonly", "recursive_read_only", "selinux_relabel"), True), paths],
        "devices": [paths | {"permissions": "r"}],
        "CDI_devices": [{"name": "a=b"}],
        "linux": {"resources": {"cpu_shares": "1"}, "security_context": context},
    }


async def test_sandboxes_come_newest_first_with_addresses_only_for_one_pod():
    new = NOTES | {"id": "new", "runtime_handler": "kata"}
    items = {"items": [{"id": "old", "state": "SANDBOX_NOTREADY"}, new | {"metadata": NAMES, "created_at": 2 * 10**9}]}
    peer = Peer(
        items, RpcError("NotFound", ""), {"status": {"network": {"ip": "a", "additional_ips": [{"ip": "b"}]}}}, items
    )
    first, second = await peer.runtime.sandboxes("u")
    assert first == SandboxRecord(**new | NAMES, ready=True, created_s=2, ips=("a", "b")) and not second.ready
    assert [each.ips for each in await peer.runtime.sandboxes()] == [(), ()]
    assert [each for _, each in peer.calls] == [
        {"filter": {"label_selector": UID}},
        {"pod_sandbox_id": "old"},
        {"pod_sandbox_id": "new"},
        {"filter": {}},
    ]


async def test_containers_come_newest_first_without_those_that_have_just_gone():
    plain = NOTES | {
        "id": "c",
        "exit_code": 9,
        "image_ref": "r",
        "reason": "OOMKilled",
        "message": "m",
        "log_path": "l",
    }
    status = plain | {"metadata": {"name": "n", "attempt": 4}, "state": "CONTAINER_EXITED", "image": {"image": "i"}}
    status |= {"created_at": 10**9, "started_at": 2 * 10**9, "finished_at": 3 * 10**9}
    listed = {"containers": [{"id": each, "pod_sandbox_id": "s"} for each in "abc"]}
    peer = Peer(
        listed, RpcError("NotFound", ""), {"status": {"id": "b", "created_at": 1, "started_at": -5}}, {"status": status}
    )
    new, old = await peer.runtime.containers("u")
    assert new == ContainerRecord(
        **plain,
        sandbox_id="s",
        name="n",
        attempt=4,
        state=ContainerState.EXITED,
        image="i",
        created_s=1,
        started_s=2,
        finished_s=3,
    )
    assert (old.started_s, old.finished_s, peer.calls[0][1], peer.request) == (
        0,
        0,
        {"filter": {"label_selector": UID}},
        ID,
    )


async def test_only_running_parts_of_pods_are_alive():
    peer = Peer(
        {"items": [{"id": "s", "labels": UID}, {"id": "foreign"}]}, {"containers": [{"id": "c", "labels": UID}]}
    )
    assert await peer.runtime.alive() == {"s": "u", "c": "u"}
    assert [each["filter"]["state"] for _, each in peer.calls] == [{}, {"state": "CONTAINER_RUNNING"}]


def values(**numbers):
    return {name: {"value": number} for name, number in numbers.items()}


@pytest.mark.parametrize("has_cgroups", [True, False])
async def test_without_cgroups_only_disk_usage_counts(has_cgroups):
    stats = {
        "attributes": {"id": "c"},
        "cpu": {"timestamp": 10**9, **values(usage_core_nano_seconds=2)},
        "memory": values(working_set_bytes=3, usage_bytes=4, rss_bytes=5, page_faults=6, major_page_faults=7),
        "writable_layer": {"timestamp": 10 * 10**9, **values(used_bytes=8, inodes_used=9)},
    }
    (found,) = await Peer({"stats": [stats]}, has_cgroups=has_cgroups).runtime.usage()
    assert dataclasses.astuple(found) == ("c", *(range(1, 8) if has_cgroups else [0] * 7), 8, 9, 10)


IMAGE = {"id": "i", "repo_tags": ["t"], "repo_digests": ["d"], "size": 1, "username": "n"}
RECORD = ImageRecord(id="i", tags=("t",), digests=("d",), size_bytes=1, username="n")


@pytest.mark.parametrize(
    ("method", "arguments", "response", "result"),
    [
        ("version", [], {"runtime_name": "a", "runtime_version": "1"}, RuntimeVersion("a", "1")),
        (
            "health",
            [],
            {
                "status": {
                    "conditions": [{"type": "RuntimeReady", "status": True}, {"type": "NetworkReady", "reason": "r"}]
                }
            },
            RuntimeHealth("", "r"),
        ),
        ("image", ["t"], {}, None),
        ("image", ["t"], {"image": IMAGE | {"uid": {}}}, replace(RECORD, uid=0)),
        ("images", [], {"images": [IMAGE]}, [RECORD]),
        (
            "image_disk",
            [],
            {"image_filesystems": [{"fs_id": {"mountpoint": "/i"}, **values(used_bytes=1, inodes_used=2)}]},
            ImageDisk("/i", 1, 2),
        ),
        ("exec_sync", ["c", [], 1], {"stdout": "MQ==", "stderr": "Mg==", "exit_code": 3}, ExecResult(b"1", b"2", 3)),
    ],
)
async def test_responses_are_read(method, arguments, response, result):
    assert await getattr(Peer(response).runtime, method)(*arguments) == result


@pytest.mark.parametrize(
    ("method", "arguments", "responses", "reason"),
    [
        ("run_sandbox", [SandboxConfig(**NAMES)], [{}], "RunPodSandbox .* no id"),
        ("image_disk", [], [{}], "file system"),
        ("containers", ["u"], [{"containers": [{"id": "c"}]}, {"status": {"id": "c"}}], "c is empty"),
    ],
)
async def test_an_empty_response_is_a_failure(method, arguments, responses, reason):
    with pytest.raises(RuntimeFailure, match=reason):
        await getattr(Peer(*responses).runtime, method)(*arguments)


@pytest.mark.parametrize("around_pull", [None, lambda pull: pull()])
async def test_a_login_is_bound_to_its_server(around_pull):
    peer = Peer({"image_ref": "r"}, around_pull=around_pull)
    assert await peer.runtime.pull_image("i", Credential("u", "p", server="a.test")) == "r"
    assert peer.request == {
        "image": {"image": "i"},
        "auth": {"username": "u", "password": "p", "server_address": "https://a.test"},
    }


@pytest.mark.parametrize(
    ("code", "error", "text"),
    [
        ("Unknown", RuntimeFailure, "^why"),
        ("Unavailable", RuntimeUnavailable, "^rpc.*why"),
        ("DeadlineExceeded", RuntimeDeadline, "^rpc"),
    ],
)
async def test_failures_keep_a_status_that_says_something(code, error, text):
    with pytest.raises(error, match=text):
        await Peer(RpcError(code, "why"), metrics=(metrics := Mock())).runtime.pull_image("i")
    assert metrics.mock_calls == [call.runtime_errors.add("pull_image"), call.runtime.add(ANY, "pull_image")]


async def test_the_limit_of_kernel_keys_is_named_with_its_fix():
    error = RpcError("Unknown", "unable to join session keyring: unable to create session key: disk quota exceeded")
    with pytest.raises(RuntimeFailure, match=r"quota exceeded \(no kernel key is left: .*kernel\.keys\.maxkeys"):
        await Peer(error).runtime.start_container("c")


async def test_the_exit_of_an_exec_is_not_that_of_its_container():
    exits = [("/tasks/exit", events_pb2.TaskExit(container_id="c", id=each)) for each in ("probe", "c")]
    events = Peer(
        ("/other", exits[0][1]), *exits, ("/tasks/oom", events_pb2.TaskOOM(container_id="c"))
    ).runtime.events()
    assert [await anext(events), await anext(events)] == [RuntimeEvent("exited", "c"), RuntimeEvent("oom", "c")]
    with pytest.raises(RuntimeUnavailable, match="closed"):
        await anext(events)
