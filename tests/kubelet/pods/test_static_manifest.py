"""A mistake in a static pod's manifest is reported, and stops neither the pod nor the kubelet."""

import json
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from kajitori.api.meta import uid_of
from kajitori.client.fetch import FetchError
from kajitori.kubelet.pods.manifest_url import ManifestUrl
from kajitori.kubelet.pods.static_manifest import BadManifest, static_pod
from kajitori.kubelet.pods.static_pods import mirror_of

WEB = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "web"},
    "spec": {"containers": [{"name": "c", "image": "i"}]},
}


@pytest.mark.parametrize(
    "changes",
    [
        {"metadata": {}},
        {"spec": []},
        {"metadata": {"name": "web", "annotations": ["a"]}},
        {"spec": {"containers": {"name": "c"}}},
        {"spec": {"containers": [None]}},
        {"spec": {"tolerations": 1}},
        {"spec": {"containers": [{"name": "c", "image": "i", "command": ["sleep", 3600]}]}},
        {"spec": {"containers": [{"name": "c", "image": "i", "env": [{"name": "PORT", "value": 8080}]}]}},
        {"spec": {"containers": [{"name": "c", "image": "i", "ports": [80]}]}},
    ],
)
def test_fields_of_the_wrong_type_are_rejected(changes):
    with pytest.raises(BadManifest, match=r"[Rr]equired|type"):
        static_pod(json.dumps(WEB | changes).encode(), Path("file"), "node")


@pytest.mark.parametrize(
    "content", [b"[", b"{kind: List, items: [1]}", b"{kind: List, items: 1}", FetchError("not an HTTP response")]
)
async def test_a_broken_page_is_an_error_and_its_pods_stay(monkeypatch, content):
    fetch = AsyncMock(side_effect=[json.dumps(WEB).encode(), content, content])
    monkeypatch.setattr("kajitori.kubelet.pods.manifest_url.fetch_url", fetch)
    page = ManifestUrl("http://pods.invalid", {}, "node")
    await page.refresh()
    for _ in range(2):
        with pytest.raises((BadManifest, FetchError)):
            await page.refresh()
        assert [each["metadata"]["annotations"]["kubernetes.io/config.source"] for each in page.pods] == ["http"]


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_what_is_left_out_of_a_manifest_is_reported(caplog, encoding):
    first = WEB | {"metadata": {"name": "web", "namespace": None, "lables": {}}}
    pod = static_pod(f"---\n{json.dumps(first)}\n---\n{json.dumps(WEB)}".encode(encoding), Path("file"), "node")
    assert pod["metadata"]["namespace"] == "default"
    assert "only its first document" in caplog.text
    assert "unknown fields are ignored: metadata.lables" in caplog.text


def test_a_mirror_belongs_to_its_node_and_is_never_evicted_by_a_taint():
    pod = static_pod(json.dumps(WEB).encode(), Path("file"), "node")
    mirror = mirror_of(pod, {"metadata": {"name": "node", "uid": "1"}})
    assert mirror["metadata"]["ownerReferences"] == [
        {"apiVersion": "v1", "kind": "Node", "name": "node", "uid": "1", "controller": True}
    ]
    assert mirror["metadata"]["annotations"] == {
        f"kubernetes.io/config.{key}": value
        for key, value in {"hash": uid_of(pod), "mirror": uid_of(pod), "source": "file"}.items()
    }
    assert (mirror["spec"]["tolerations"], pod["status"]) == (
        [{"operator": "Exists", "effect": "NoExecute"}],
        {"phase": "Pending"},
    )
