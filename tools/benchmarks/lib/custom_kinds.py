"""Generated custom kinds: a cloud provider's many CRDs, and large objects like the Applications of a GitOps tool."""

import asyncio
import random
import uuid

from kajitori.api.errors import NotFound
from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.client.interface import Client
from tools.benchmarks.apiserver import charts

NAMESPACE = "default"
APPLICATION = Resource(
    group="delivery.example.com", version="v1", kind="Application", plural="applications", namespaced=True
)
WAIT_MAX_S = 300.0
_KINDS_PER_GROUP = 10
_RESOURCES = 440
"""Entries in the status of an Application, which then has about 110 kB."""
_WORDS = ("access", "backup", "cache", "domain", "engine", "filter", "gateway", "host", "key", "log", "policy", "zone")
_TEXT: Object = {"type": "string"}


def _object_of(properties: Object) -> Object:
    return {"type": "object", "properties": properties}


def _settings(rng: random.Random, count: int) -> Object:
    """The schema of an object with this many described fields."""
    fields = {}
    for number in range(count):
        description = " ".join(rng.choices(_WORDS, k=rng.randint(6, 20))).capitalize()
        kind = rng.choice(("string", "string", "integer", "boolean"))
        fields[f"{rng.choice(_WORDS)}{number}"] = {"type": kind, "description": f"{description}."}
    return _object_of(fields)


def provider_kind(number: int) -> Resource:
    group, kind = f"service{number // _KINDS_PER_GROUP}.cloud.example.com", f"Asset{number}"
    return Resource(group=group, version="v1", kind=kind, plural=f"{kind.lower()}s", namespaced=True)


def provider_crd(number: int) -> Object:
    """A CRD of about 12 kB, with a default, a validation rule and a status. No two have the same schema."""
    rng, kind = random.Random(number), provider_kind(number)
    blocks = {f"block{each}": _settings(rng, rng.randint(5, 15)) for each in range(rng.randint(3, 10))}
    policy = {**_TEXT, "enum": ["Delete", "Orphan"], "default": "Delete"}
    spec = _object_of({"deletionPolicy": policy, "region": _TEXT, "forProvider": _object_of(blocks)})
    spec["x-kubernetes-validations"] = [{"rule": "!has(self.forProvider) || has(self.region)"}]
    status = _object_of({"atProvider": _settings(rng, rng.randint(15, 35))})
    return charts.crd(kind.group, kind.kind, {"spec": spec, "status": status}, subresources={"status": {}})


def application_crd() -> Object:
    """The CRD of APPLICATION. Its schema has a default, so stored objects must be checked when they are read."""
    health = _object_of({"status": _TEXT, "message": _TEXT})
    resource = _object_of(dict.fromkeys(("group", "version", "kind", "namespace", "name", "uid", "status"), _TEXT))
    resource["properties"]["health"] = health
    source = _object_of({"repoURL": _TEXT, "targetRevision": _TEXT})
    properties = {
        "spec": _object_of({"project": {**_TEXT, "default": "default"}, "source": source}),
        "status": _object_of({"resources": {"type": "array", "items": resource}}),
    }
    return charts.crd(APPLICATION.group, APPLICATION.kind, properties)


def application(number: int, revision: int = 1) -> Object:
    """An Application. Each revision changes the spec and the health of the resources."""
    name, identities, states = f"app-{number}", random.Random(number), random.Random(f"{number} {revision}")
    resources = [
        {
            "group": "apps",
            "version": "v1",
            "kind": identities.choice(("Deployment", "StatefulSet", "DaemonSet")),
            "namespace": f"team-{number}",
            "name": f"{name}-{identities.choice(_WORDS)}-{each}",
            "uid": str(uuid.UUID(int=identities.getrandbits(128))),
            "status": "Synced",
            "health": {"status": "Healthy", "message": f"{states.randint(1, 99)} updated replicas are available"},
        }
        for each in range(_RESOURCES)
    ]
    return {
        "apiVersion": APPLICATION.api_version,
        "kind": APPLICATION.kind,
        "metadata": {"name": name, "labels": {"team": f"team-{number}"}},
        "spec": {"source": {"repoURL": f"https://git.example.com/{name}", "targetRevision": f"v{revision}"}},
        "status": {"resources": resources},
    }


async def wait_until_served(client: Client, kind: Resource) -> None:
    """Wait until a new CRD's objects can be listed. Raises TimeoutError."""
    async with asyncio.timeout(WAIT_MAX_S):
        while (await client.raw("GET", kind.path(NAMESPACE)))[0] != 200:  # noqa: ASYNC110 - another process
            await asyncio.sleep(0.05)


async def wait_for_garbage_collector(client: Client, kind: Resource) -> None:
    """Wait until the garbage collector has seen the kind's objects, by giving it one more whose owner does not exist.

    Raises TimeoutError.
    """
    owner = {"apiVersion": "v1", "kind": "ConfigMap", "name": "absent", "uid": str(uuid.uuid4())}
    metadata = {"name": "garbage", "ownerReferences": [owner]}
    await client.create(kind, {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": metadata}, NAMESPACE)
    async with asyncio.timeout(WAIT_MAX_S):
        while True:
            try:
                await client.get(kind, "garbage", NAMESPACE)
            except NotFound:
                return
            await asyncio.sleep(0.25)
