"""Prints everything that some seeded work results in, a line each. `tests/integration/test_shortcuts.py` runs it with
and without shortcuts."""

import asyncio
import random
import re
from collections.abc import AsyncIterator, Iterator
from typing import Any

import orjson

from kajitori.api.errors import StatusError
from kajitori.api.kinds.apps import DEPLOYMENT
from kajitori.api.kinds.core import EVENT, POD
from kajitori.api.kinds.rbac import ROLE_BINDING
from kajitori.api.meta import Object
from kajitori.client.cache import Cache
from kajitori.client.compaction import Compactor
from kajitori.client.interface import PatchType
from kajitori.network.envoy.xds.route_encoding import RouteEncoder
from kajitori.testing.simulated import simulated_cluster


def _deployment(rng: random.Random) -> Object:
    name = rng.choice("abcde")
    resources = {"requests": {"cpu": rng.choice(("100m", "1500m", "3", "-1")), "memory": rng.choice(("64Mi", "2Gi"))}}
    spec: Object = {"containers": [{"name": "c", "image": f"app:{rng.randrange(3)}", "resources": resources}]}
    if rng.random() < 0.3:
        term = {"labelSelector": {"matchLabels": {"app": name}}, "topologyKey": "kubernetes.io/hostname"}
        spec["affinity"] = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    template = {"metadata": {"labels": {"app": name}}, "spec": spec}
    wanted = {"replicas": rng.randrange(16), "selector": {"matchLabels": {"app": name}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": wanted}


async def _cluster(rng: random.Random) -> AsyncIterator[Any]:
    """A user whose permissions come and go applies Deployments, of which some are invalid and some do not fit."""
    role, user = {"kind": "ClusterRole", "name": "edit"}, {"kind": "User", "name": "anna"}
    binding = {"metadata": {"name": "anna", "namespace": "default"}, "roleRef": role, "subjects": [user]}
    async with simulated_cluster(12) as cluster:
        cache = Cache(cluster.client, cluster.clock, trim=Compactor())
        pods, anna = cache.informer(POD), cluster.client_of("anna")
        cluster.start(cache.run())
        for step in range(18):
            if step % 6 == 0:
                await cluster.client.create(ROLE_BINDING, binding)
            elif step % 6 == 5:
                await cluster.client.delete(ROLE_BINDING, "anna", "default")
            await cluster.advance(1)
            wanted = _deployment(rng)
            try:
                yield await anna.patch(
                    DEPLOYMENT,
                    wanted["metadata"]["name"],
                    wanted,
                    "default",
                    patch_type=PatchType.APPLY,
                    field_manager="anna",
                )
            except StatusError as error:
                yield str(error)
            await cluster.advance(3)
            yield pods.list()
        yield (await cluster.client.list(EVENT)).items


def _routes(rng: random.Random) -> Iterator[str]:
    encoder, hosts = RouteEncoder(), dict[str, Object]()
    for _ in range(40):
        name = rng.choice("abcde")
        routes = [
            {"match": {"prefix": f"/{rng.randrange(9)}"}, "route": {"cluster": name}} for _ in range(rng.randrange(30))
        ]
        hosts[name] = {
            "name": name,
            "domains": [name],
            "routes": [*hosts.get(name, {}).get("routes", ())[:20], *routes],
        }
        yield encoder.encode({"name": "http", "virtual_hosts": list(hosts.values())}).hex()


async def _main() -> None:
    rng = random.Random(1)
    for result in [*[each async for each in _cluster(rng)], *_routes(rng)]:
        line = orjson.dumps(result, option=orjson.OPT_SORT_KEYS).decode()
        print(re.sub(r"kube-api-access-\w+", "token", line))  # noqa: T201 - each server chooses this name


if __name__ == "__main__":
    asyncio.run(_main())
