"""Containers that run with old values of a ConfigMap."""

import pytest

from kajitori.history.config_maps import config_map_users
from kajitori.testing.simulated import simulated_cluster
from tests.support.apiserver.journal import config_map, set_data
from tests.support.why import pod


def variable(key):
    return {"env": [{"name": "V", "valueFrom": {"configMapKeyRef": {"name": "c", "key": key}}}]}


def mount(volume, **more):
    return {"volumeMounts": [{"name": volume, "mountPath": "/c", **more}]}


USES = {
    "env-a": variable("a"),
    "env-b": variable("b"),
    "env-from": {"envFrom": [{"configMapRef": {"name": "c"}}]},
    "mounted": mount("whole"),
    "file-b": mount("whole", subPath="b"),
    "renamed-a": mount("renamed", subPath="etc"),
    "none": {},
}
RENAMED = {"configMap": {"name": "c", "items": [{"key": "a", "path": "etc/x"}]}}
VOLUMES = [{"name": "whole", "configMap": {"name": "c"}}, {"name": "renamed", "projected": {"sources": [RENAMED]}}]


def user(name):
    return pod(name, containers=[{"name": n, "image": "app:1", **use} for n, use in USES.items()], volumes=VOLUMES)


async def states(cluster, name):
    found = await config_map_users(cluster.client, "default", "c")
    return {each["container"]: each["state"] for each in found["items"] if each["pod"] == name}


@pytest.mark.parametrize("pause_s", [5, 0.1])
async def test_environment_and_sub_paths_keep_the_values_of_their_start(pause_s):
    async with simulated_cluster(1, journal=True) as cluster:
        await cluster.advance(1.05 - cluster.clock.now() % 1)
        for step in (config_map("c", a="1", b="1"), user("old"), config_map("c", a="2", b="1"), user("new")):
            await cluster.apply([step])
            await cluster.advance(pause_s)
        current = dict.fromkeys(USES.keys() - {"none"}, "current") | {"mounted": "updates"}
        assert await states(cluster, "old") == current | dict.fromkeys(("env-a", "env-from", "renamed-a"), "stale")
        assert await states(cluster, "new") == current
        stale = [each for each in (await config_map_users(cluster.client, "default", "c"))["items"] if each["keys"]]
        assert [each["keys"] for each in stale] == [[{"key": "a", "old": "1", "new": "2"}]] * 3
        await set_data(cluster.client, "c", a="1")
        assert await states(cluster, "old") == current


async def test_without_a_journal_the_values_are_unknown():
    async with simulated_cluster(1) as cluster:
        await cluster.apply([config_map("c", a="1", b="1"), user("old")])
        await cluster.advance(1)
        assert set((await states(cluster, "old")).values()) == {"unknown", "updates"}
        assert "no journal" in (await config_map_users(cluster.client, "default", "c"))["notes"][0]
