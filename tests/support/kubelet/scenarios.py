"""Helpers for tests on a fake node with virtual time."""

from dataclasses import replace

from kajitori.api.kinds.core import EVENT
from kajitori.apiserver.extension import ADMIN
from kajitori.apiserver.local_client import ServerWire
from kajitori.client.verbs import WireClient
from tools.harness.silent_wire import SilentWire


def container(name="main", **fields):
    return {"name": name, "image": "app:1", **fields}


async def restart(node, **settings):
    await node.stop()
    node.config = replace(node.config, **settings)
    await node.start()


def use_silent_wire(node):
    """From its next start, the agent reaches the API server by a connection that can hang. Returns that connection."""
    wire = SilentWire(ServerWire(node.plane.server, ADMIN, "kubelet"))
    node.agents_client = WireClient(wire)
    return wire


async def events_of(node, kind="Warning"):
    """Each pod's event of this type as `reason: message`, after the container's field path if it has one."""
    await node.reasons()
    events = (await node.client.list(EVENT, "default", field_selector="involvedObject.kind=Pod")).items
    return {
        f"{each['involvedObject'].get('fieldPath', '')} {each['reason']}: {each['message']}".strip()
        for each in events
        if each["type"] == kind
    }
