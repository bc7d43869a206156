"""Lists by label give the same pages with the index as with a scan, and examine fewer objects."""

import random

import orjson

from kajitori.api.kinds.core import CONFIG_MAP
from kajitori.api.selectors import parse_label_selector
from kajitori.apiserver.watch_cache.keys_by_label import LABELS_MAX, KeysByLabel
from tests.support.caches import without_caches

SELECTORS = ("app=a", "app+in+(a,b)", "app=a,tier=x", "app=a,tier!=x", "app=absent", "tier", "l1=v")
MANY = {f"l{number}": "v" for number in range(LABELS_MAX)}


async def test_pages_agree_with_a_scan_while_labels_change(plane):
    rng, stored = random.Random(1), {}

    async def change():
        key = name, namespace = f"o{rng.randrange(20)}", rng.choice(["default", "kube-public"])
        labels = {"app": rng.choice("aabcdefgh"), **rng.choice([{}, {"tier": "x"}] * 5 + [MANY])}
        obj = {"metadata": {"name": name, "namespace": namespace, "labels": rng.choice([labels] * 5 + [{}])}}
        if key in stored and rng.random() < 0.2:
            del stored[key]
            await plane.client.delete(CONFIG_MAP, *key)
        else:
            stored[key] = await (plane.client.update if key in stored else plane.client.create)(CONFIG_MAP, obj)

    async def read(path):
        return orjson.loads((await plane.client.raw("GET", path))[2])

    listed = 0
    for _ in range(100):
        scope, token = rng.choice(["", "/namespaces/default"]), ""
        path = f"/api/v1{scope}/configmaps?labelSelector={rng.choice(SELECTORS)}&limit={rng.choice([0, 2])}"
        while token is not None:
            await change()
            page = await read(f"{path}&continue={token}")
            with without_caches():
                assert page == await read(f"{path}&continue={token}")
            listed += len(page["items"])
            token = page["metadata"].get("continue")
    assert listed > 100


def test_the_rarest_label_gives_the_candidates():
    index, selector = KeysByLabel(), parse_label_selector("all=1,app=a")
    for key in "abc":
        index.add(key, {"all": "1", "app": key})
    assert (index.candidates(selector, 1), index.candidates(selector, 0)) == ({"a"}, None)
    index.remove("a", {"all": "1", "app": "a"})
    assert index.candidates(selector, 1) == set()
