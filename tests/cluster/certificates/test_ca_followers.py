"""A machine sees on its Node which CAs another server wants."""

import asyncio
import os
from collections.abc import Callable
from pathlib import Path
from typing import cast

import pytest

from kajitori.api.meta import Object
from kajitori.client.cache import Cache
from kajitori.client.interface import WatchEventType
from kajitori.cluster.certificates import ca_followers
from kajitori.cluster.certificates.ca_followers import FOLLOWED, WANTED, follow_servers
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.host.processes import RENEW_NOW

Watcher = Callable[[WatchEventType, Object, Object | None], None]


class OneNode:
    """A cache that shows one Node."""

    def __init__(self) -> None:
        self.watchers: list[Watcher] = []

    def informer(self, *_: object, **__: object) -> OneNode:
        return self

    def subscribe(self, watcher: Watcher) -> Callable[[], None]:
        self.watchers.append(watcher)
        return self.watchers.clear


async def test_supervisor_is_signalled_until_the_machine_reports_the_new_bundle(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Also if it has the wanted CAs already: it may have led an attempt that was interrupted."""
    reported: list[tuple[int, int]] = []
    monkeypatch.setattr(ca_followers, "supervisor_of", lambda _: 7)
    monkeypatch.setattr(os, "kill", lambda *call: reported.append(call))
    node = OneNode()

    following = asyncio.ensure_future(follow_servers(cast(Cache, node), Layout(tmp_path), "a1"))
    await asyncio.sleep(0)
    for annotations, calls in (
        ({}, 0),
        ({WANTED: "x"}, 1),
        ({WANTED: "x", "other": "changed"}, 1),
        ({WANTED: "x", FOLLOWED: "x"}, 1),
        ({WANTED: "y", FOLLOWED: "x"}, 2),
    ):
        node.watchers[0](WatchEventType.MODIFIED, {"metadata": {"annotations": annotations}}, None)
        assert reported == [(7, RENEW_NOW)] * calls
    following.cancel()
