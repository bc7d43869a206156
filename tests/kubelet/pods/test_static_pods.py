"""Pods from files run whatever the API server says, which gets a mirror of each."""

import json
from contextlib import asynccontextmanager
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread

import pytest

from kajitori.api.kinds.core import POD
from kajitori.api.meta import condition_is
from kajitori.api.objects.pods import SOURCE, is_critical
from kajitori.api.well_known import ANNOTATION_MIRROR_POD
from kajitori.client.fetch import fetch_url_blocking
from kajitori.kubelet.node.orphans import Orphans
from kajitori.kubelet.pods import static_pods
from kajitori.kubelet.pods.manifest_url import ManifestUrl
from kajitori.kubelet.pods.static_manifest import BadManifest, static_pod
from tests.support.successors import replace_before_deletion
from tools.harness.fakes.node import FakeNode, fake_node

MANIFEST = """
apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  containers: [{name: main, image: "app:1"}]
"""


class Node(FakeNode):
    def __init__(self, plane, directory):
        super().__init__(plane, directory)
        self.files = directory / "manifests"
        self.files.mkdir()
        (self.files / "web.yaml").write_text(MANIFEST)
        self.config = replace(self.config, static_pod_path=self.files)

    @property
    def started(self):
        return self.runtime.done("start_container")


@asynccontextmanager
async def settled_node():
    async with fake_node(Node) as node:
        await node.advance(3)
        yield node


async def test_manifest_file_becomes_a_pod_with_a_mirror():
    async with settled_node() as node:
        mirror = await node.pod("web-node-a")
        assert condition_is(mirror, "Ready")
        assert mirror["metadata"]["ownerReferences"][0]["kind"] == "Node"
        (worker,) = node.kubelet.workers.values()
        assert mirror["metadata"]["annotations"][ANNOTATION_MIRROR_POD] == worker.state.uid != mirror["metadata"]["uid"]
        assert is_critical(worker.state.pod)


async def test_deleted_mirror_pod_is_recreated():
    async with settled_node() as node:
        old = await node.pod("web-node-a")
        await node.client.delete(POD, "web-node-a", "default")
        await node.advance(5)
        new = await node.pod("web-node-a")
        assert new["metadata"]["uid"] != old["metadata"]["uid"]
        assert condition_is(new, "Ready")
        assert len(node.started) == 1


async def test_the_next_agent_finds_its_pods_again():
    async with settled_node() as node:
        await node.stop()
        await node.start()
        await node.advance(5)
        assert len(node.started) == 1
        assert condition_is(await node.pod("web-node-a"), "Ready")


async def test_a_mirror_that_is_listed_before_its_pod_has_started_gets_the_status(monkeypatch):
    async with settled_node() as node:
        await node.stop()
        unready = {"status": {"conditions": [{"type": "Ready", "status": "False"}]}}
        await node.client.patch(POD, "web-node-a", unready, "default", subresource="status")
        end_earlier_versions = Orphans.end_earlier_versions

        async def wait_for_a_slow_runtime(self, pods):
            await node.clock.sleep(2)
            await end_earlier_versions(self, pods)

        monkeypatch.setattr(Orphans, "end_earlier_versions", wait_for_a_slow_runtime)
        await node.start()
        await node.advance(10)
        assert condition_is(await node.pod("web-node-a"), "Ready")


async def test_changed_file_replaces_the_pod_unless_it_is_invalid():
    async with settled_node() as node:
        (node.files / "web.yaml").write_text(MANIFEST + "  containers: {")
        await node.advance(25)
        assert len(node.kubelet.workers) == len(node.started) == 1
        (node.files / "web.yaml").write_text(MANIFEST.replace("main", "other"))
        await node.advance(45)
        assert node.started == [("main",), ("other",)]
        assert (await node.container("web-node-a"))["name"] == "other"


async def test_a_removed_file_ends_the_pod():
    async with settled_node() as node:
        (node.files / "web.yaml").unlink()
        await node.advance(25)
        assert (node.runtime.boxes, node.runtime.found, node.kubelet.workers) == ({}, {}, {})
        assert not await node.exists("web-node-a")


async def test_mirror_pods_are_deleted_when_static_pods_are_disabled():
    async with settled_node() as node:
        await node.stop()
        node.config = replace(node.config, static_pod_path=None)
        await node.start()
        await node.advance(10)
        assert not await node.exists("web-node-a")
        assert node.runtime.found == {}


@pytest.mark.parametrize(
    "text",
    [
        "[",
        "a",
        "{apiVersion: v1, kind: ConfigMap}",
        "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: []}}",
        MANIFEST + "  volumes: [{name: v, secret: {secretName: s}}]",
        MANIFEST + "  serviceAccountName: builder",
        MANIFEST + "  imagePullSecrets: [{name: registry}]",
        MANIFEST + "  volumes: [{name: v, azureFile: {secretName: s, shareName: x}}]",
    ],
)
def test_static_pod_that_references_api_objects_is_rejected(text):
    with pytest.raises(BadManifest):
        static_pod(text.encode(), Path("/m/a.yaml"), "node-a")


class Page(BaseHTTPRequestHandler):
    """Responds with `text` if the request has the right header."""

    text = ""

    def do_GET(self):
        self.send_response(200 if self.headers["X-Node"] == "a" else 403)
        self.end_headers()
        self.wfile.write(self.text.encode())

    def log_message(self, *about):
        """Keeps the test's output clean."""


async def fetch_while_time_stands_still(request, _clock):
    """Virtual time does not wait for a socket, so the event loop does."""
    return fetch_url_blocking(request)


async def test_static_pods_are_read_from_a_url(monkeypatch):
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    monkeypatch.setattr("kajitori.kubelet.pods.manifest_url.fetch_url", fetch_while_time_stands_still)
    with HTTPServer(("127.0.0.1", 0), Page) as server:
        thread = Thread(target=server.serve_forever)
        thread.start()
        try:
            async with fake_node() as node:
                await node.stop()
                url = f"http://127.0.0.1:{server.server_port}/pods"
                node.config = replace(node.config, static_pod_url=url, static_pod_headers={"X-Node": ("a",)})
                item = {"metadata": {"name": "web"}, "spec": {"containers": [{"name": "main", "image": "app:1"}]}}
                Page.text = json.dumps({"apiVersion": "v1", "kind": "PodList", "items": [item]})
                await node.start()
                await node.advance(3)
                assert (await node.pod("web-node-a"))["metadata"]["annotations"][SOURCE] == "http"
                Page.text = "no pod"
                await node.advance(25)
                assert node.runtime.running("main"), "a slip on the page ends nothing"
                Page.text = json.dumps({"apiVersion": "v1", "kind": "PodList", "items": []})
                await node.advance(60)
                assert not node.runtime.running("main")
                assert not await node.exists("web-node-a")
        finally:
            server.shutdown()
            thread.join()


async def test_the_headers_of_a_url_follow_redirects_only_to_the_same_server(monkeypatch):
    monkeypatch.setenv("no_proxy", "*")
    seen = {}

    class Redirects(BaseHTTPRequestHandler):
        def do_GET(self):
            seen[self.path] = self.headers["Authorization"]
            following = {"/first": "/same", "/same": f"http://localhost:{server.server_port}/other"}.get(self.path)
            self.send_response(302 if following else 200)
            self.send_header("Location", following)
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Redirects) as server:
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        page = ManifestUrl(f"http://127.0.0.1:{server.server_port}/first", {"Authorization": ("word",)}, "a")
        with pytest.raises(BadManifest, match="empty"):
            await page.refresh()
        server.shutdown()
    assert seen == {"/first": "word", "/same": "word", "/other": None}


async def test_an_oversized_manifest_leaves_the_running_pod_alone(monkeypatch):
    async with settled_node() as node:
        monkeypatch.setattr(static_pods, "FILE_BYTES_MAX", len(MANIFEST))
        (node.files / "web.yaml").write_text(MANIFEST.replace("app:1", "app:22"))
        await node.advance(25)
        assert (await node.pod("web-node-a"))["spec"]["containers"][0]["image"] == "app:1"
        (node.files / "web.yaml").write_text(MANIFEST.replace("app:1", "app:2"))
        await node.advance(25)
        assert (await node.pod("web-node-a"))["spec"]["containers"][0]["image"] == "app:2"


async def test_a_mirrors_status_is_restored_after_somebody_overwrites_it():
    async with settled_node() as node:
        patch = {"status": {"conditions": [{"type": "Ready", "status": "False"}]}}
        await node.client.patch(POD, "web-node-a", patch, "default", subresource="status")
        await node.advance(1)
        assert condition_is(await node.pod("web-node-a"), "Ready")


async def test_a_pod_that_has_taken_the_name_of_a_mirror_is_not_deleted_for_it(monkeypatch):
    async with settled_node() as node:
        successors = replace_before_deletion(monkeypatch, node.client)
        (node.files / "web.yaml").unlink()
        await node.advance(45)
        assert [(await node.pod("web-node-a"))["metadata"]["uid"]] == successors


@pytest.mark.parametrize(
    ("mistake", "subject"),
    [("name: 5", "static pod manifest {file}"), ("name: a, resourceVersion: '7'", "mirror pod default/a-node-a")],
)
async def test_a_wrong_manifest_is_a_problem_of_the_node_and_hides_no_other_pod(mistake, subject):
    async with settled_node() as node:
        spec = "spec: {containers: [{name: c, image: 'app:1'}]}"
        (file := node.files / "a.yaml").write_text(f"apiVersion: v1\nkind: Pod\nmetadata: {{{mistake}}}\n{spec}")
        (node.files / "z.yaml").write_text(f"apiVersion: v1\nkind: Pod\nmetadata: {{name: z}}\n{spec}")
        await node.advance(60)
        assert condition_is(await node.pod("z-node-a"), "Ready")
        assert list(node.kubelet.problems.reasons) == [subject.format(file=file)]
        file.unlink()
        await node.advance(60)
        assert node.kubelet.problems.reasons == {}
