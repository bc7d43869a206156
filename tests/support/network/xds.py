"""Envoy's side of a conversation with the node agent, step by step."""

import asyncio
import contextlib
from collections.abc import Sequence
from typing import Any

from kajitori.kit.clock import SystemClock
from kajitori.network.envoy.resources.model import EnvoyResources
from kajitori.network.envoy.xds.conversation import CLUSTERS, ENDPOINTS, LISTENERS, ROUTES, SCOPES, Conversation
from kajitori.network.envoy.xds.feed import Feed


def of(resources: EnvoyResources) -> Feed:
    feed = Feed(SystemClock())
    feed.write(resources)
    return feed


async def heard(agent: Conversation, *, refuses: Sequence[str] = (), kind: str = "") -> list[str]:
    """Answer as Envoy does until nothing more comes: what came, such as "+Cluster one". `kind` narrows `refuses`."""
    found = []
    with contextlib.suppress(TimeoutError):
        while True:
            response = await asyncio.wait_for(agent.say(), 0.01)
            word = response.kind.rpartition(".")[2]
            found += [f"+{word} {name}" for name in response.items] + [f"-{word} {name}" for name in response.removed]
            answer: dict[str, Any] = {"type_url": response.kind, "response_nonce": response.nonce}
            if response.kind == CLUSTERS:
                agent.hear({"type_url": ENDPOINTS, "resource_names_subscribe": list(response.items)})
            if response.kind == SCOPES:
                wishes = {"resource_names_subscribe": response.items, "resource_names_unsubscribe": response.removed}
                agent.hear({"type_url": ROUTES, **wishes})
            if kind in ("", response.kind) and not set(refuses).isdisjoint(response.items):
                answer["error_detail"] = {"message": "no"}
            agent.hear(answer)
    return found


def connected(feed: Feed, known: dict[str, dict[str, str]] | None = None, routes: str = "ingress") -> Conversation:
    agent = feed.converse()
    for kind in (CLUSTERS, SCOPES, LISTENERS):
        agent.hear({"type_url": kind, "initial_resource_versions": (known or {}).get(kind, {})})
    versions = (known or {}).get(ROUTES, {})
    agent.hear({"type_url": ROUTES, "resource_names_subscribe": [routes], "initial_resource_versions": versions})
    return agent
