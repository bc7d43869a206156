"""Envoy's side of a delta xDS stream, step by step."""

import asyncio
import contextlib
from collections.abc import Sequence
from typing import Any

from kajitori.kit.clock import SystemClock
from kajitori.network.envoy.resources.model import EnvoyResources
from kajitori.network.envoy.xds.feed import Feed
from kajitori.network.envoy.xds.stream import CLUSTERS, ENDPOINTS, LISTENERS, ROUTES, SCOPES, DeltaStream


def of(resources: EnvoyResources) -> Feed:
    feed = Feed(SystemClock())
    feed.write(resources)
    return feed


async def exchange(agent: DeltaStream, *, rejects: Sequence[str] = (), kind: str = "") -> list[str]:
    """Respond as Envoy does until nothing more comes: what came, such as "+Cluster one". `kind` narrows `rejects`."""
    found = []
    with contextlib.suppress(TimeoutError):
        while True:
            response = await asyncio.wait_for(agent.next_response(), 0.01)
            word = response.kind.rpartition(".")[2]
            found += [f"+{word} {name}" for name in response.items] + [f"-{word} {name}" for name in response.removed]
            reply: dict[str, Any] = {"type_url": response.kind, "response_nonce": response.nonce}
            if response.kind == CLUSTERS:
                agent.receive({"type_url": ENDPOINTS, "resource_names_subscribe": list(response.items)})
            if response.kind == SCOPES:
                wishes = {"resource_names_subscribe": response.items, "resource_names_unsubscribe": response.removed}
                agent.receive({"type_url": ROUTES, **wishes})
            if kind in ("", response.kind) and not set(rejects).isdisjoint(response.items):
                reply["error_detail"] = {"message": "no"}
            agent.receive(reply)
    return found


def connected(feed: Feed, known: dict[str, dict[str, str]] | None = None, routes: str = "ingress") -> DeltaStream:
    agent = feed.open_stream()
    for kind in (CLUSTERS, SCOPES, LISTENERS):
        agent.receive({"type_url": kind, "initial_resource_versions": (known or {}).get(kind, {})})
    versions = (known or {}).get(ROUTES, {})
    agent.receive({"type_url": ROUTES, "resource_names_subscribe": [routes], "initial_resource_versions": versions})
    return agent
