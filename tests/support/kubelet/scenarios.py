"""Helpers for tests on a fake node with virtual time."""

from dataclasses import replace

from kajitori.api.kinds.core import EVENT


def container(name="main", **fields):
    return {"name": name, "image": "app:1", **fields}


async def restart(node, **settings):
    await node.stop()
    node.config = replace(node.config, **settings)
    await node.start()


async def events_of(node, kind="Warning"):
    """Each event of this type as `reason: message`, after the container's field path if it has one."""
    await node.reasons()
    events = (await node.client.list(EVENT, "default")).items
    return {
        f"{each['involvedObject'].get('fieldPath', '')} {each['reason']}: {each['message']}".strip()
        for each in events
        if each["type"] == kind
    }
