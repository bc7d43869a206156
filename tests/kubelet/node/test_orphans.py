"""Only sandboxes of pods that no longer exist are removed."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock, call

from kajitori.kubelet.node.orphans import Orphans
from kajitori.kubelet.runtime.interface import RuntimeFailure
from tests.support.doubles import SkippingClock


async def test_an_orphan_is_ended_even_without_its_manifest_once_the_runtime_responds():
    def sandbox(uid, label="io.kubernetes.pod.uid"):
        return SimpleNamespace(uid=uid, name="web", namespace="shop", labels={label: uid}, annotations={})

    found, start = [sandbox("known"), sandbox("foreign", "other"), sandbox("awaited"), sandbox("orphan")], Mock()
    runtime = Mock(sandboxes=AsyncMock(side_effect=[RuntimeFailure("down"), found]))
    orphans = Orphans(runtime, SkippingClock(), {"known"}, start, lambda sandbox: sandbox.uid == "awaited")
    orphans.end_among(await orphans.sandboxes_when_possible())
    metadata = {"name": "web", "namespace": "shop", "uid": "orphan", "deletionGracePeriodSeconds": 1}
    assert (
        start.mock_calls
        == call({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": []}})
        .remove()
        .call_list()
    )
