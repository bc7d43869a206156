"""The usage record shows a full claim, workers that were killed for their memory, or who holds the connections that a
server has run out of.

A full claim is a note, unless a container or requests fail at the same time. For a past time, the check also reports
restarts."""

from collections import Counter, defaultdict

from kajitori.api.kinds import core
from kajitori.api.meta import Object, namespace_of
from kajitori.api.values import quantity
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.containers import Container, containers
from kajitori.why.facts.errors import list_failures
from kajitori.why.facts.mounts import mounts_of
from kajitori.why.facts.paths import path_of
from kajitori.why.facts.services import services_of
from kajitori.why.facts.usage import list_containers, read_usage
from kajitori.why.kinds import WORKLOADS
from kajitori.why.observations import Observation, Observations
from kajitori.why.view import View

_FREE_SHARE, _FREE_BYTES = 0.02, 16 << 20
"""A claim with less than both is full."""
_CONNECTIONS_S = 300
"""Connections are sampled less often than other series."""
_CONNECTIONS_MIN = 10
"""With fewer, the server's limit is at fault, and not a client."""
_GROUPS = {each.kind: each.group for each in WORKLOADS}


@check(core.POD, reads_usage=True)
async def find(pod: Object, view: View) -> Observations:
    for container in containers(pod):
        for claim in dict.fromkeys(each.claim for each in mounts_of(container) if each.claim):
            if seen := await _check_claim(container, claim, view):
                yield seen
        if seen := await (_count_restarts if view.is_past else _count_killed_workers)(container, view):
            yield seen
    for container, failure in [] if view.is_past else await list_failures(pod, view):
        if failure.known == "connections" and (seen := await _find_holder(container, failure.evidence, view)):
            yield seen


async def _check_claim(container: Container, claim: str, view: View) -> Observation | None:
    record = await read_usage("claims", namespace_of(container.pod), view)
    spaces = (each.total() for each in (record.claims if record else ()) if each.key.name == claim)
    for space in filter(None, spaces):
        if space.free_bytes < min(_FREE_SHARE * space.capacity_bytes, _FREE_BYTES):
            about = {"container": container.name, "claim": claim, "size": _format_size(space.used_bytes)}
            root = Ref.to(core.PERSISTENT_VOLUME_CLAIM, claim, namespace_of(container.pod))
            return Observation("disk" if space.shares_disk else "claim", about, root=root)
    return None


async def _count_restarts(container: Container, view: View) -> Observation | None:
    usages = await list_containers(container.pod, container.name, view)
    if kills := sum(each.oom_kills for each in usages):
        limit = max(each.memory_limit_bytes for each in usages)
        about = {"container": container.name, "count": kills, "limit": _format_size(limit) if limit else "none"}
        return Observation("memory", about)
    restarts = sum(each.restarts for each in usages)
    return Observation("restarts", {"container": container.name, "count": restarts}) if restarts else None


async def _count_killed_workers(container: Container, view: View) -> Observation | None:
    """The kernel kills the largest process, so the first one of a server survives and the pod stays ready."""
    limit = container.limit("memory")
    usages = await list_containers(container.pod, container.name, view) if limit else []
    usages = [each for each in usages if each.memory_limit_bytes == quantity.value(limit)]  # it may have been raised
    if not (kills := sum(each.oom_kills for each in usages)) or any(each.restarts for each in usages):
        return None
    if container.unexpected_end(view.now_s):
        return None  # out-of-memory reports that
    about = {"container": container.name, "count": kills, "limit": limit}
    return Observation("workers" if kills > 1 else "workers/once", about)


async def _find_holder(container: Container, error: Evidence, view: View) -> Observation | None:
    """The error is that of a server about itself, or of a client about one of its own servers."""
    pod = container.pod
    record = await read_usage("connections", namespace_of(pod), view, _CONNECTIONS_S)
    if record is None:
        return None
    services = (await path_of(pod, view)).services or await services_of(pod, view)
    names = {f"Service/{ref.namespace}/{ref.name}": ref.name for ref in map(Ref.of, services)}
    held = defaultdict[str, Counter[str]](Counter)
    for each in (each for each in record.connections if each.key.peer in names):
        held[names[each.key.peer]][each.key.owner] += each.points[max(each.points)].open
    service = max(held, key=lambda each: held[each].total(), default="")
    if held[service].total() < _CONNECTIONS_MIN:
        return None

    ((owner, count),) = held[service].most_common(1)
    kind, _, name = owner.partition("/")
    about = {"container": container.name, "service": service, "count": count, "total": held[service].total()}
    lines = "\n".join(f"{each}: {number}" for each, number in held[service].most_common())
    evidence = [error, Evidence(Message(t"open connections to Service {service}"), lines)]
    root = Ref(_GROUPS.get(kind, ""), kind, namespace_of(pod), name)
    return Observation("connections", about | {"holder": owner}, evidence, root=root)


def _format_size(size_bytes: int) -> str:
    return quantity.from_value(size_bytes >> 20 << 20, "binary")
