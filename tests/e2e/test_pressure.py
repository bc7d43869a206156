"""A real node recovers from pressure by evicting the culprit alone. It has its own small file system and cgroup."""

import os
import threading
from functools import partial
from http.server import ThreadingHTTPServer
from pathlib import Path

import pytest

from kajitori.api.kinds.core import NODE, POD
from kajitori.api.meta import condition_is
from kajitori.kubelet.node import housekeeping, registration
from kajitori.kubelet.node.machine import memory_bytes
from kajitori.kubelet.runtime.pause_image import host_architecture, one_file_archive, pause_program, sandbox_image
from tests.support.cluster.one_node import IMAGE, NODE_NAME, in_own_namespaces, one_node, pod_object
from tools.harness.registry import image_handler

pytestmark = pytest.mark.e2e

FOR_PODS_BYTES = 300 << 20
HOGS = {
    "disk": ("DiskPressure", "ephemeral-storage", "dd if=/dev/zero of=/large bs=1M"),
    "inodes": ("DiskPressure", "inodes", "mkdir /many; i=0; while true >/many/$i; do i=$((i + 1)); done"),
    "memory": ("MemoryPressure", "memory", "dd if=/dev/zero bs=230M count=1 | sleep 1000"),
}
"""The condition, the resource and the script. The first two take everything that there is."""


@pytest.fixture(autouse=True)
def _frequent_checks(monkeypatch):
    monkeypatch.setattr(registration, "HOUSEKEEPING_S", 1.0)
    monkeypatch.setattr(housekeeping, "IMAGES_EVERY_S", 1.0)


async def wait_for_condition(node, kind, holds):
    async def is_reported():
        return condition_is(await node.client.get(NODE, NODE_NAME), kind) == holds

    await node.until(is_reported)


async def recover_from(condition, resource, script):
    reserved = memory_bytes(Path("/proc/meminfo").read_text(), "MemTotal") - FOR_PODS_BYTES
    settings = {"system_reserved": {"memory": str(reserved)}, "eviction_pressure_transition_s": 5}
    async with one_node("size=100m,nr_inodes=6000", **settings) as node:
        await node.run_pod("quiet", "dd if=/dev/zero of=/small bs=1M count=2; touch /1 /2 /3; sleep 1000")
        before = await node.phase("quiet", "Running")
        await node.run_pod("hog", f"sleep 3; {script}; sleep 1000")
        await wait_for_condition(node, condition, True)
        hog = await node.phase("hog", "Failed")
        assert hog["status"]["message"].startswith(f"The node was low on resource: {resource}.")
        await wait_for_condition(node, condition, False)
        await node.run_pod("later")
        await node.phase("later", "Running")
        assert (await node.pod("quiet"))["status"] == before["status"]


@pytest.mark.parametrize("kind", HOGS)
def test_only_the_culprit_is_evicted_and_the_node_takes_pods_again(kind):
    in_own_namespaces(partial(recover_from, *HOGS[kind]))


def serve_image(directory, name):
    """Starts a registry with an image that differs from all others, and returns the image's name."""
    program = pause_program(host_architecture()) + os.urandom(1 << 20)
    (archive := directory / name).write_bytes(one_file_archive(name, "pause", program, host_architecture(), user="0"))
    server = ThreadingHTTPServer(("127.0.0.1", 0), image_handler(str(archive)))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"127.0.0.1:{server.server_port}/{name}:1"


async def collect_images(directory):
    images = {name: serve_image(directory, name) for name in ("used", "unused")}
    async with one_node("size=100m", image_gc_high_percent=1, image_gc_low_percent=0, image_gc_min_age_s=10) as node:
        for name, image in images.items():
            await node.client.create(POD, pod_object(name, {"name": "main", "image": image}))
            await node.phase(name, "Running")
        await node.client.delete(POD, "unused", "default")

        async def is_removed():
            return await node.kubelet.runtime.image(images["unused"]) is None

        await node.until(is_removed)
        for kept in (images["used"], f"docker.io/library/{IMAGE}", sandbox_image()):
            assert await node.kubelet.runtime.image(kept), kept
        await node.client.create(POD, pod_object("again", {"name": "main", "image": images["unused"]}))
        await node.phase("again", "Running")


def test_only_unused_images_that_can_be_pulled_again_are_collected(tmp_path):
    in_own_namespaces(partial(collect_images, tmp_path))
