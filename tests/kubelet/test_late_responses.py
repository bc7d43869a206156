"""A status is corrected even if the watch shows its overwrite before the agent's own write has returned.

This happens when a node comes back, while the node lifecycle controller still takes it for unreachable.
"""

import pytest

from kajitori.api.kinds.core import NODE, POD
from kajitori.api.meta import condition_is
from kajitori.client.interface import PatchType
from tools.harness.fakes.node import pod_object


@pytest.mark.parametrize("is_restarted", [False, True])
@pytest.mark.parametrize(("resource", "name", "namespace"), [(POD, "web", "default"), (NODE, "node-a", None)])
async def test_status_that_is_overwritten_during_a_write_is_corrected(
    node, monkeypatch, resource, name, namespace, is_restarted
):
    await node.create(pod_object())
    patch, writes = type(node.client).patch, []

    async def overwrite():
        change = {"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}}
        await patch(
            node.client, resource, name, change, namespace, patch_type=PatchType.STRATEGIC, subresource="status"
        )

    async def respond_late(client, kind, *arguments, **options):
        written = await patch(client, kind, *arguments, **options)
        if kind is resource:
            writes.append(written)
            if len(writes) == 1:
                await overwrite()
            await node.clock.sleep(1)
        return written

    monkeypatch.setattr(type(node.client), "patch", respond_late)
    if is_restarted:
        await node.stop()
    await overwrite()
    if is_restarted:
        await node.start()
    await node.advance(5)
    assert condition_is(await node.client.get(resource, name, namespace), "Ready")
    assert len(writes) == 2
