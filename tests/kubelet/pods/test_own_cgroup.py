"""A pod's own cgroup (v2) decides about resizes, limits huge pages, and counts OOM kills."""

from dataclasses import replace

import pytest

from kajitori.api.kinds.core import POD
from kajitori.api.meta import condition_of
from kajitori.client.interface import PatchType
from kajitori.kubelet import kubelet
from kajitori.kubelet.node.machine import read_machine
from tests.support.doubles import write_files
from tools.harness.fakes.node import pod_object

MIB = 2**20
RESTART = [{"resourceName": "memory", "restartPolicy": "RestartContainer"}]


@pytest.fixture(autouse=True)
async def cgroup_v2(node):
    write_files(node.config.cgroup_root, {"cgroup.controllers": "cpu memory"})


def limited(memory, name="main", cpu="1", **more):
    resources = {"requests": {"cpu": "10m", "memory": "1Mi"}, "limits": {"cpu": cpu, "memory": memory}}
    return {"name": name, "image": "app:1", "resources": resources, **more}


def cgroup(node):
    return node.config.cgroup_root / node.runtime.sandbox_configs[-1].cgroup_parent[1:]


def use(node, mebibytes):
    write_files(cgroup(node), {"memory.current": str(mebibytes * MIB), "memory.stat": "inactive_file 0"})


def limit_mib(node):
    text = (cgroup(node) / "memory.max").read_text()
    return None if text == "max" else int(text) // MIB


async def resize(node, *containers):
    patch = {"spec": {"containers": list(containers)}}
    await node.client.patch(POD, "web", patch, "default", patch_type=PatchType.STRATEGIC, subresource="resize")
    await node.advance(15)


async def assert_waits_until_the_memory_is_free(node, old_mib, new_mib):
    pod = await node.pod()
    message = f"attempting to set pod memory limit ({new_mib * MIB}) below current usage ({100 * MIB})"
    assert condition_of(pod, "PodResizeInProgress")["message"] == f"cannot decrease memory limits: {message}"
    assert (limit_mib(node), pod["status"]["resources"]["limits"]["memory"]) == (old_mib, f"{old_mib}Mi")
    assert "ResizeCompleted" not in await node.reasons()
    use(node, 1)
    await node.advance(35)
    pod = await node.pod()
    assert condition_of(pod, "PodResizeInProgress") is None
    assert (limit_mib(node), pod["status"]["resources"]["limits"]["memory"]) == (new_mib, f"{new_mib}Mi")
    assert "ResizeCompleted" in await node.reasons()


async def test_memory_of_no_running_container_holds_back_a_resize_in_place(node):
    await node.create(pod_object(containers=[limited("256Mi")]))
    use(node, 100)
    await resize(node, limited("64Mi"))
    assert node.runtime.done("update_resources") == []
    await assert_waits_until_the_memory_is_free(node, 256, 64)


@pytest.mark.parametrize("restarts_agent", [False, True])
async def test_a_container_that_restarts_for_a_resize_leaves_its_pod_the_old_limit(node, restarts_agent):
    await node.create(pod_object(containers=[limited("256Mi", resizePolicy=RESTART)]))
    use(node, 100)
    await resize(node, limited("64Mi"))
    if restarts_agent:
        await node.stop()
        await node.start()
    assert (await node.container())["restartCount"] == 1
    await assert_waits_until_the_memory_is_free(node, 256, 64)


async def test_a_resize_is_not_completed_just_because_no_container_runs(node):
    await node.create(pod_object(containers=[limited("256Mi")]))
    use(node, 100)
    for _ in range(2):
        node.runtime.exit(node.runtime.running("main").id, 1)
        await node.advance(2)
    assert (await node.container())["ready"] is False
    await resize(node, limited("64Mi"))
    await assert_waits_until_the_memory_is_free(node, 256, 64)


async def test_one_containers_new_cpu_does_not_apply_anothers_lower_memory(node):
    await node.create(pod_object(containers=[limited("240Mi", "b"), limited("16Mi", "a")]))
    use(node, 100)
    await resize(node, limited("48Mi", "b"), limited("16Mi", "a", cpu="2"))
    assert (cgroup(node) / "cpu.max").read_text() == "300000 100000"
    await assert_waits_until_the_memory_is_free(node, 256, 64)


async def test_a_pod_at_its_limit_can_restart_and_change_its_cpu(node):
    await node.create(pod_object(containers=[limited("100Mi")]))
    use(node, 100)
    node.runtime.exit(node.runtime.running("main").id, 1)
    await resize(node, limited("100Mi", cpu="500m"))
    assert condition_of(await node.pod(), "PodResizeInProgress") is None
    assert (limit_mib(node), (cgroup(node) / "cpu.max").read_text()) == (100, "50000 100000")


@pytest.mark.parametrize("has_controller", [True, False])
async def test_a_pod_gets_only_the_huge_pages_that_it_requests(node, monkeypatch, has_controller):
    pages = {2 * MIB: 16 * MIB, 1024 * MIB: 0}
    monkeypatch.setattr(kubelet, "read_machine", lambda disk: replace(read_machine(disk), huge_pages=pages))
    write_files(node.config.cgroup_root, {"cgroup.controllers": "hugetlb" * has_controller})
    await node.stop()
    await node.start()

    def limits(directory):
        return {path.name.removeprefix("hugetlb."): int(path.read_text()) for path in directory.glob("hugetlb.*")}

    def only(size_bytes):
        return {"2MB.max": size_bytes, "2MB.rsvd.max": size_bytes, "1GB.max": 0, "1GB.rsvd.max": 0}

    await node.create(pod_object("bystander"))
    assert limits(cgroup(node)) == (only(0) if has_controller else {})
    assert "HugePagesNotLimited" not in await node.reasons()
    resources = {"limits": {"memory": "32Mi", "hugepages-2Mi": "4Mi"}}
    await node.create(pod_object(containers=[{"name": "main", "image": "app:1", "resources": resources}]))
    assert ("HugePagesNotLimited" in await node.reasons()) is not has_controller
    if has_controller:
        assert [limits(each) for each in (cgroup(node), *cgroup(node).parents[:2])] == [
            only(4 * MIB),
            {},
            only(16 * MIB),
        ]


async def end(node, name, code, *, oom_kills, reason=""):
    write_files(cgroup(node), {"memory.events": f"oom 9\noom_kill {oom_kills}"})
    node.runtime.exit(node.runtime.running(name).id, code, reason)
    await node.settle()


async def reasons_of_ends(node):
    statuses = (await node.pod())["status"]["containerStatuses"]
    return [status["state"].get("terminated", {}).get("reason") for status in statuses]


async def test_an_oom_kill_that_the_runtime_misses_is_reported_and_no_other_end(node):
    await node.create(pod_object(containers=[limited("9Mi", name) for name in "abcdefg"], restartPolicy="Never"))
    await end(node, "a", 137, oom_kills=0)
    await end(node, "b", 1, oom_kills=1)
    await end(node, "c", 137, oom_kills=1)
    await end(node, "d", 137, oom_kills=2, reason="OOMKilled")
    await end(node, "e", 137, oom_kills=2)
    expected = ["Error", "Error", "OOMKilled", "OOMKilled", "Error"]
    assert await reasons_of_ends(node) == [*expected, None, None]
    await node.stop()
    await node.start()
    await end(node, "f", 137, oom_kills=2)
    assert await reasons_of_ends(node) == [*expected, "Error", None]
