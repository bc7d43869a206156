"""Lets a joined machine stop when `kajitori node remove` on a server removes its node.

The server asks for it by an annotation of the Node, because only the machine itself can end its containers. The machine
responds with another value, forgets its identity, and stops. Without that it would register its node again.
"""

import asyncio
import os
import subprocess
from dataclasses import replace

from kajitori.api.kinds.core import NODE
from kajitori.api.meta import Object, annotations_of
from kajitori.api.objects.machines import AGREED, ASKED, REMOVED
from kajitori.client.cache import Cache
from kajitori.client.interface import Client, WatchEventType
from kajitori.cluster.credentials.identities import NODE_PARTS
from kajitori.cluster.credentials.prepare import forget_cas
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import require_record, write_record
from kajitori.cluster.host.processes import NOTIFY
from kajitori.kit.clock import Clock
from kajitori.kit.interpreter import module_command

RESPONSE_LIMIT_S, POLL_S = 15.0, 0.2


class NodeRemoved(Exception):
    """The node has been removed from its cluster."""


async def request_removal(client: Client, name: str, clock: Clock) -> bool:
    """Ask the machine of a node to leave; returns whether it has agreed in time."""
    node: Object = await client.patch(NODE, name, {"metadata": {"annotations": {REMOVED: ASKED}}})
    until_s = clock.monotonic() + RESPONSE_LIMIT_S
    while annotations_of(node).get(REMOVED) != AGREED:
        if clock.monotonic() >= until_s:
            return False
        await clock.sleep(POLL_S)
        node = await client.get(NODE, name)
    return True


async def watch_for_dismissal(cache: Cache, node: str) -> None:
    """Run until cancelled. Raises NodeRemoved when the node is to leave."""
    asked = asyncio.Event()

    def on_change(_kind: WatchEventType, found: Object, _old: Object | None) -> None:
        if annotations_of(found).get(REMOVED) == ASKED:
            asked.set()

    unsubscribe = cache.informer(NODE, field_selector=f"metadata.name={node}").subscribe(on_change)
    try:
        await asked.wait()
    finally:
        unsubscribe()
    raise NodeRemoved(node)


async def leave(layout: Layout, client: Client, node: str) -> None:
    """Forget the identity, agree, and stop everything on this machine. Its data stays until `down --purge`."""
    if (record := require_record(layout)).role.is_server:
        forget_cas(layout)
        write_record(layout, replace(record, control_plane=False))
    for name in (node, *NODE_PARTS):
        layout.identity(name).unlink(missing_ok=True)
    layout.kubeconfig.unlink(missing_ok=True)
    await client.patch(NODE, node, {"metadata": {"annotations": {REMOVED: AGREED}}})
    _stop_everything(layout)


def _stop_everything(layout: Layout) -> None:
    """The command outlives this process, which it ends."""
    subprocess.Popen(
        module_command("kajitori", "down", "--data-dir", str(layout.root)),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        env={name: value for name, value in os.environ.items() if name != NOTIFY},
        start_new_session=True,
    )
