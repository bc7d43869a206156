"""Parts of the server get the object of a write without decoding it, and nobody can tell: it equals the stored one."""

from pathlib import Path
from typing import Any

import orjson
import pytest

from kajitori.api.kinds import core
from kajitori.apiserver.watch_cache.entry import Entry
from kajitori.storage.interface import Put
from tests.support.apiserver.secured_server import World, within

_PODS = "/api/v1/namespaces/other/pods"
_POD = {
    "metadata": {"generateName": "p-", "labels": {"app": "a"}},
    "spec": {"containers": [{"name": "c", "image": "i"}]},
}


def test_subscribers_see_what_is_stored(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def scenario(world: World) -> None:
        seen: list[tuple[dict[str, Any], bytes]] = []

        def note(_type: str, pod: dict[str, Any]) -> None:
            entry = world.server.cache.kind(core.POD).get(f"other/{pod['metadata']['name']}")
            if entry is not None:
                seen.append((pod, entry.body))

        world.server.objects.subscribe(core.POD, note)
        seen.clear()
        monkeypatch.setattr(Entry, "copy", None)  # nothing is decoded
        await world.make(_PODS, _POD)
        await world.clock.advance(2)
        copy = await world.make(_PODS, _POD)
        await world.clock.settle()
        path = f"{_PODS}/{copy['metadata']['name']}"
        patched = await world.ask("root", "PATCH", path, {"metadata": {"labels": {"b": "c"}}}, patch=True)
        await world.clock.settle()
        running = {**orjson.loads(patched.body), "status": {"phase": "Running"}}
        assert (await world.ask("root", "PUT", f"{path}/status", running)).status == 200
        await world.clock.settle()
        assert len(seen) == 4
        for pod, body in seen:
            assert _sorted(pod) == _sorted(orjson.loads(body))

    within(tmp_path, scenario)


def test_write_from_another_server_is_decoded(tmp_path: Path) -> None:
    """Another server's write may come between this server's attempt and the store's rejection of it."""

    async def scenario(world: World) -> None:
        cache, key = world.server.cache, "/registry/core/configmaps/other/x"
        cache.pending_writes[key] = (
            b'{"metadata":{"name":"x","labels":{"of":"ours"}}}',
            {"metadata": {"labels": {"of": "ours"}}},
        )
        await world.server.backend.storage.commit(Put(key, b'{"metadata":{"name":"x","labels":{"of":"theirs"}}}'))
        await cache.caught_up()
        entry = cache.kind(core.CONFIG_MAP).get("other/x")
        assert entry is not None
        assert entry.labels == {"of": "theirs"}

    within(tmp_path, scenario)


def test_pending_writes_are_bounded_while_the_datastore_watch_stalls(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("kajitori.apiserver.watch_cache.cache.PENDING_WRITES_MAX", 2)

    async def scenario(world: World) -> None:
        await world.server.cache.close()
        for name in "xyz":
            await world.make("/api/v1/namespaces/other/configmaps", {"metadata": {"name": name}})
        assert len(world.server.cache.pending_writes) == 2

    within(tmp_path, scenario)


def _sorted(document: Any) -> bytes:
    return orjson.dumps(document, option=orjson.OPT_SORT_KEYS)
