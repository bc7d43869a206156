"""The role of a joined server's node."""

import asyncio
from pathlib import Path

from kajitori.api.kinds.core import NODE
from kajitori.api.meta import labels_of
from kajitori.api.well_known import LABEL_ROLE_CONTROL_PLANE
from kajitori.apiserver.in_process import secured_server
from kajitori.apiserver.local_client import LocalClient
from kajitori.app.components.role_label import label_own_node
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.requests import ADMIN


async def test_the_node_is_labelled_as_soon_as_it_has_registered(tmp_path: Path) -> None:
    clock = VirtualClock()
    async with secured_server(tmp_path, clock) as secured:
        client = LocalClient(secured.server, ADMIN)
        labelling = asyncio.ensure_future(label_own_node(client, "server", clock))
        await clock.settle()
        await client.create(NODE, {"metadata": {"name": "server"}})
        await clock.advance(1.0)
        assert LABEL_ROLE_CONTROL_PLANE in labels_of(await client.get(NODE, "server"))
        labelling.cancel()
