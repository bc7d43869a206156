"""Finds objects of all kinds by their names and labels. Only their metadata is read."""

import asyncio

from kajitori.api.errors import BadRequest, StatusError, Unauthorized
from kajitori.api.meta import Object, labels_of, name_of, namespace_of
from kajitori.dashboard import objects
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.params import Params, Target
from kajitori.kit.translations import Message

RESULTS_MAX, SEARCHED_MAX = 200, 50_000
"""The second is for each kind."""
_PAGE, _AT_ONCE = 2000, 4
_METADATA = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"
_SKIPPED = ("Event", "ComponentStatus", "PodMetrics", "NodeMetrics")


async def search(cluster: Cluster, params: Params) -> Object:
    """`items` have every word of `text` in their kind, name or labels. `skipped` are the kinds that could not be
    searched to their end."""
    words, namespace = params.text("text").lower().split(), params.segment("namespace")
    if not words:
        raise BadRequest(Message("a search needs a word"))
    skipped, slots = list[str](), asyncio.Semaphore(_AT_ONCE)

    async def of_kind(kind: Object) -> list[Object]:
        target, found, token = Target(kind["apiVersion"], kind["plural"], namespace), list[Object](), ""
        async with slots:
            for _ in range(SEARCHED_MAX // _PAGE):
                try:
                    page = await cluster.json(target.path("", limit=_PAGE, **{"continue": token}), _METADATA)
                except Unauthorized:
                    raise
                except StatusError:
                    break
                found += [_item(kind, each) for each in page["items"] or () if _matches(words, kind, each)]
                if len(found) > RESULTS_MAX or not (token := page["metadata"].get("continue", "")):
                    return found
        skipped.append(kind["kind"])
        return found

    kinds = [
        e
        for e in await objects.kinds(cluster, params)
        if e["kind"] not in _SKIPPED and (e["namespaced"] or not namespace)
    ]
    items = [item for found in await asyncio.gather(*map(of_kind, kinds)) for item in found]
    # The shortest names are the closest, and are those of owners.
    items.sort(key=lambda each: (len(each["name"]), each["name"], each["kind"], each["namespace"]))
    return {"items": items[:RESULTS_MAX], "more": len(items) > RESULTS_MAX, "skipped": sorted(skipped)}


def _matches(words: list[str], kind: Object, obj: Object) -> bool:
    text = " ".join((kind["kind"], name_of(obj), *(f"{key}={value}" for key, value in labels_of(obj).items()))).lower()
    return all(word in text for word in words)


def _item(kind: Object, obj: Object) -> Object:
    return {
        "apiVersion": kind["apiVersion"],
        "kind": kind["kind"],
        "namespace": namespace_of(obj),
        "name": name_of(obj),
    }
