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
        {"spec": {"containers": [{"name": "c", "image": "i", "ports": [80]}]}},
    ],
)
def test_fields_of_the_wrong_type_are_rejected(changes):
    with pytest.raises(BadManifest, match=r"required|type"):
        static_pod(json.dumps(WEB | changes).encode(), Path("file"), "node")


@pytest.mark.parametrize(
    "content", [b"[", b"{kind: List, items: [1]}", b"{kind: List, items: 1}", FetchError("not an HTTP response")]
)
async def test_a_broken_page_is_logged_once_and_its_pods_stay(monkeypatch, caplog, content):
    fetch = AsyncMock(side_effect=[json.dumps(WEB).encode(), content, content])
    monkeypatch.setattr("kajitori.kubelet.pods.manifest_url.fetch_url", fetch)
    page = ManifestUrl("http://pods.invalid", {}, "node")
    for _ in range(3):
        await page.refresh()
        assert [each["metadata"]["annotations"]["kubernetes.io/config.source"] for each in page.pods] == ["http"]
    assert len(caplog.records) == 1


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
