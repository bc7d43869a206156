"""The node agent with real containerd: the behaviour that a pod's owner sees."""

import asyncio
import json
import os
import signal

import pytest

from kajitori.api.kinds.core import CONFIG_MAP, POD
from kajitori.api.meta import condition_is
from kajitori.kubelet.images.loaded import ctr
from kajitori.kubelet.runtime import containerd_config
from kajitori.kubelet.runtime.pause_image import PAUSE_ALIAS, sandbox_image
from tests.support.cluster.one_node import IMAGE, in_own_namespaces, one_node, output_of, pod_object
from tools.harness.cluster import LIMIT_S

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
    pytest.mark.needs("containerd"),
]


def first_status(pod):
    return pod["status"]["containerStatuses"][0]


def test_pods_run_and_leave_without_a_trace():
    async def scenario():
        async with one_node() as node:
            for name in ("first", "second", "third"):
                await node.run_pod(name)
                pod = await node.phase(name, "Running")
                assert pod["status"]["podIP"].startswith("10.244.7.")
                assert condition_is(pod, "Ready")
            for name in ("first", "second", "third"):
                await node.client.delete(POD, name, "default")
            for name in ("first", "second", "third"):
                await node.gone(name)
            assert await node.kubelet.runtime.sandboxes() == []
            assert not list(node.config.pods_dir.iterdir())
            assert not list(node.config.pod_logs_dir.iterdir())

    in_own_namespaces(scenario)


def test_containers_survive_agent_and_runtime_and_are_adopted():
    async def scenario():
        async with one_node() as node:
            await node.run_pod("web")
            before = first_status(await node.phase("web", "Running"))
            await node.stop()
            os.kill(node.kubelet._containerd.running.pid, signal.SIGKILL)
            await asyncio.sleep(0.3)
            await node.start()
            await node.ready()
            await node.run_pod("other")
            await node.phase("other", "Running")
            after = first_status(await node.pod("web"))
            assert after["containerID"] == before["containerID"]
            assert after["restartCount"] == 0
            assert after["ready"] is True
            os.kill(node.kubelet._containerd.running.pid, signal.SIGKILL)

            async def back():
                return node.kubelet._containerd.running is not None

            await asyncio.sleep(0.1)
            await node.until(back)
            await node.run_pod("third")
            await node.phase("third", "Running")
            assert first_status(await node.pod("web"))["containerID"] == before["containerID"]

    in_own_namespaces(scenario)


def test_the_sandbox_image_is_upgraded_under_running_pods_and_imported_again(monkeypatch):
    async def scenario():
        monkeypatch.setattr(containerd_config, "sandbox_image", lambda: PAUSE_ALIAS)
        async with one_node() as node:
            runtime_before = node.kubelet._containerd.running
            await node.run_pod("web")
            before = first_status(await node.phase("web", "Running"))
            await node.stop()
            monkeypatch.undo()
            await node.start()

            async def restarted():
                return node.kubelet._containerd.running not in (None, runtime_before)

            await node.until(restarted)
            await node.run_pod("second")
            await node.phase("second", "Running")
            names = (await ctr(node.containerd.socket, "images", "ls", "-q")).split()
            await ctr(node.containerd.socket, "images", "rm", *(name for name in names if "pause" in name))

            async def removed():
                return await node.kubelet.runtime.image(sandbox_image()) is None

            await node.until(removed)
            await node.run_pod("third")
            await node.phase("third", "Running")
            assert sandbox_image() in node.containerd.config_file.read_text()
            after = first_status(await node.pod("web"))
            assert (after["containerID"], after["restartCount"], after["ready"]) == (before["containerID"], 0, True)

    in_own_namespaces(scenario)


def test_a_pod_deleted_while_no_agent_ran_is_removed_by_the_next():
    async def scenario():
        async with one_node() as node:
            await node.run_pod("web")
            await node.phase("web", "Running")
            await node.stop()
            await node.client.delete(POD, "web", "default", grace_period_s=0)
            await node.start()
            await node.ready()

            async def empty():
                return not await node.kubelet.runtime.sandboxes()

            await node.until(empty)

    in_own_namespaces(scenario)


def test_logs_are_read_tailed_followed_and_kept_from_before_a_restart():
    async def scenario():
        async with one_node() as node:
            script = (
                "for i in 1 2 3; do echo line $i; done; until test -e /tmp/more; do sleep 0.05; done; echo four; exit 1"
            )
            await node.run_pod("app", script, restartPolicy="Never")
            await node.phase("app", "Running")
            where = "/containerLogs/default/app/main"

            async def three():
                return (await node.ask(where)) == (200, b"line 1\nline 2\nline 3\n")

            await node.until(three)
            assert (await node.ask(f"{where}?tailLines=1"))[1] == b"line 3\n"
            assert (await node.ask(f"{where}?limitBytes=4"))[1] == b"line"
            assert b"Z line 1\n" in (await node.ask(f"{where}?timestamps=true"))[1]
            assert (await node.ask(f"{where}?previous=true"))[0] == 400
            reader, writer = await node.connect()
            writer.write(f"GET {where}?follow=true&tailLines=1 HTTP/1.1\r\nHost: node\r\n\r\n".encode())
            assert b"line 2" not in await asyncio.wait_for(reader.readuntil(b"line 3\n"), LIMIT_S)
            await output_of(node, "app", "touch", "/tmp/more")
            await asyncio.wait_for(reader.readuntil(b"four\n"), LIMIT_S)
            writer.close()
            assert (await node.ask(where, "other"))[0] == 403

    in_own_namespaces(scenario)


def test_usage_is_shown_for_node_and_containers():
    async def scenario():
        async with one_node() as node:
            await node.run_pod("app")
            await node.phase("app", "Running")
            status, body = await node.ask("/stats/summary")
            summary = json.loads(body)
            assert status == 200
            assert summary["node"]["memory"]["workingSetBytes"] > 0
            assert [c["name"] for c in summary["pods"][0]["containers"]] == ["main"]
            metrics = (await node.ask("/metrics/resource"))[1].decode()
            assert 'container_memory_working_set_bytes{container="main",namespace="default",pod="app"}' in metrics
            assert [p["metadata"]["name"] for p in json.loads((await node.ask("/pods"))[1])["items"]] == ["app"]

    in_own_namespaces(scenario)


def test_an_image_can_be_a_volume():
    async def scenario():
        async with one_node() as node:
            container = {
                "name": "main",
                "image": IMAGE,
                "command": ["sleep", "1000"],
                "volumeMounts": [
                    {"name": "files", "mountPath": "/files"},
                    {"name": "files", "mountPath": "/only", "subPath": "etc"},
                ],
            }
            volumes = [{"name": "files", "image": {"reference": IMAGE, "pullPolicy": "IfNotPresent"}}]
            await node.client.create(POD, pod_object("app", container, volumes=volumes))
            await node.phase("app", "Running")
            assert "root:x:0" in await output_of(node, "app", "cat", "/files/etc/passwd", "/only/passwd")
            assert "Read-only" in await output_of(node, "app", "touch", "/files/x")
            await node.client.delete(POD, "app", "default")
            await node.gone("app")
            assert not list(node.config.pods_dir.iterdir())

    in_own_namespaces(scenario)


def test_pods_come_back_after_the_machine_was_switched_off():
    async def scenario():
        async with one_node() as node:
            settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c", "namespace": "default"}}
            await node.client.create(CONFIG_MAP, {**settings, "data": {"k": "v"}})
            container = {
                "name": "main",
                "image": IMAGE,
                "command": ["sleep", "1000"],
                "volumeMounts": [{"name": "all", "mountPath": "/all"}],
            }
            volumes = [{"name": "all", "projected": {"sources": [{"configMap": {"name": "c"}}]}}]
            await node.client.create(POD, pod_object("web", container, volumes=volumes))
            await node.phase("web", "Running")
            await node.reboot()
            await node.start()
            await node.ready()

            async def back():
                status = first_status(await node.pod("web"))
                return status["restartCount"] == 1 and status["ready"]

            await node.until(back, 30)
            assert await output_of(node, "web", "cat", "/all/k") == "v"

    in_own_namespaces(scenario)
