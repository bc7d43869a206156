"""The kinds that a cluster serves, and their names on the command line."""

from collections.abc import Iterable, Iterator

import orjson

from kajitori.api.kinds import apps, batch, core
from kajitori.api.meta import Object
from kajitori.api.resource import Resource, Subresource
from kajitori.client.blocking import DISCOVERY
from kajitori.client.interface import Client
from kajitori.client.verbs import error_of
from kajitori.client.wire import WireResponse
from kajitori.why.explanation import WhyError

CHILDREN: dict[Resource, Resource] = {
    apps.DEPLOYMENT: apps.REPLICA_SET,
    apps.REPLICA_SET: core.POD,
    apps.STATEFUL_SET: core.POD,
    apps.DAEMON_SET: core.POD,
    core.REPLICATION_CONTROLLER: core.POD,
    batch.JOB: core.POD,
    batch.CRON_JOB: batch.JOB,
}
"""The kind that each workload owns."""
WORKLOADS = tuple(CHILDREN)
_BY_KIND = {(each.api_version, each.kind): each for each in WORKLOADS}


def is_a(obj: Object, *resources: Resource) -> bool:
    return any(obj["kind"] == each.kind and obj["apiVersion"].rpartition("/")[0] == each.group for each in resources)


def workload_kind(obj: Object) -> Resource | None:
    return _BY_KIND.get((obj["apiVersion"], obj["kind"]))


def is_custom(group: str) -> bool:
    """Whether a group is not one of Kubernetes itself."""
    return "." in group and (not group.endswith(".k8s.io") or group.startswith(("gateway.", "snapshot.")))


def named(word: str, resources: Iterable[Resource]) -> Resource | None:
    """The kind for a word as kubectl accepts it: `pod`, `deploy`, `jobs.batch`."""
    name, _, group = word.lower().partition(".")
    for each in resources:
        is_named = name and name in (each.kind.lower(), each.plural, each.singular, *each.short_names)
        if is_named and (
            not group or f"{each.group}.".startswith(f"{group}.") or group == f"{each.version}.{each.group}"
        ):
            return each
    return None


async def served_kinds(client: Client) -> list[Resource]:
    """Each in its preferred version. Raises StatusError and WhyError."""
    found: dict[str, Resource] = {}
    for resource in await served_versions(client):
        found.setdefault(resource.qualified_name, resource)
    return list(found.values())


async def served_versions(client: Client) -> list[Resource]:
    """Each kind in all its versions, the preferred one first. Raises StatusError and WhyError."""
    found: list[Resource] = []
    for path in ("/api", "/apis"):
        code, headers, body = await client.raw("GET", path, headers={"Accept": DISCOVERY})
        if code != 200:
            raise error_of(WireResponse(code, headers, body))
        if (groups := orjson.loads(body).get("items")) is None:
            raise WhyError("the API server has no aggregated discovery: it needs Kubernetes v1.30 or newer")
        found += (each for group in groups for each in _kinds_of(group))
    return found


def _kinds_of(group: Object) -> Iterator[Resource]:
    for version in group.get("versions") or ():
        for each in version.get("resources") or ():
            if kind := (each.get("responseKind") or {}).get("kind"):
                yield Resource(
                    group=(group.get("metadata") or {}).get("name", ""),
                    version=version["version"],
                    kind=kind,
                    plural=each["resource"],
                    singular=each.get("singularResource") or "",
                    namespaced=each["scope"] == "Namespaced",
                    short_names=tuple(each.get("shortNames") or ()),
                    categories=tuple(each.get("categories") or ()),
                    verbs=tuple(each.get("verbs") or ()),
                    subresources=tuple(
                        Subresource(name=one["subresource"], verbs=()) for one in each.get("subresources") or ()
                    ),
                )
