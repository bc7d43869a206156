"""Everything on which the work of a pod depends: what it mounts, its servers, and the same for each of those."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import islice

from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, namespace_of, uid_of
from kajitori.api.objects.pod_references import targets_of_pod
from kajitori.api.objects.pods import is_active, is_ready
from kajitori.api.times import parse_timestamp
from kajitori.why.explanation import Ref
from kajitori.why.facts.addresses import servers_named_by
from kajitori.why.facts.claims import claim_names
from kajitori.why.facts.services import ROUTES, backends_of, pods_of, selector_of, selects
from kajitori.why.facts.writes import Write, latest_first, recent_writes
from kajitori.why.kinds import is_a, owner_key
from kajitori.why.view import Unreadable, View

_PODS_MAX, _CANDIDATES_MAX = 20, 50
_INSTALLING_S = 10
"""A write this soon after the creation of a workload belongs to its installation, unless it changes what worked."""
_SOURCES = {
    each.plural: each for each in (core.CONFIG_MAP, core.SECRET, core.SERVICE_ACCOUNT, core.PERSISTENT_VOLUME_CLAIM)
}


@dataclass(slots=True)
class Path:
    """`pods` has the pod itself first, and then one for each workload behind it. A server need not exist."""

    pods: list[Object]
    servers: dict[Ref, Object | None] = field(default_factory=dict)

    @property
    def services(self) -> list[Object]:
        return [each for each in self.servers.values() if each]


async def path_of(pod: Object, view: View) -> Path:
    """Return as much of it as can be read."""

    async def read() -> Path:
        path, owners = Path([pod]), {owner_key(pod)}
        for caller in islice(path.pods, _PODS_MAX):  # it grows meanwhile
            with suppress(Unreadable):
                for ref in await servers_named_by(caller, view):
                    path.servers[ref] = service = await view.find(core.SERVICE, ref.name, ref.namespace)
                    for server in await pods_of(service, view) if service else ():
                        if owner_key(server) not in owners:
                            owners.add(owner_key(server))
                            path.pods.append(server)
        return path

    return await view.once(("path", uid_of(pod)), read)


async def path_behind(services: Iterable[Ref], view: View) -> Path:
    """Return these Services with their ready pods, the oldest first, and as much of their path as can be read."""
    found = Path([])
    for ref in dict.fromkeys(each for each in services if each.kind == core.SERVICE.kind):
        with suppress(Unreadable):
            found.servers[ref] = service = await view.get(core.SERVICE, ref.name, ref.namespace)
            own = sorted(filter(is_ready, await pods_of(service, view)), key=_created_s) if service else []
            further = await path_of(own[0], view) if own else Path([])
            found.pods += own + further.pods[1:]
            found.servers |= further.servers
    return found


def _created_s(obj: Object) -> float:
    return parse_timestamp(obj["metadata"]["creationTimestamp"])


async def find_clients(server: Object, view: View) -> list[Object]:
    """Return one pod of each workload of the namespace that calls a Service of this pod. Raises Unreadable."""
    namespace = namespace_of(server)
    own = {Ref.of(e) for e in await view.all(core.SERVICE, namespace) if selects(e, server)}
    pods = {owner_key(each): each for each in await view.all(core.POD, namespace) if is_active(each)} if own else {}
    pods.pop(owner_key(server), None)
    return [each for each in islice(pods.values(), _CANDIDATES_MAX) if own & set(await servers_named_by(each, view))]


async def writes_on_path(pod: Object, view: View) -> Sequence[Write]:
    """Return the recent writes to the pod's workload, to its path, and to what brings it requests, the latest first."""

    async def read() -> list[Write]:
        if not await recent_writes(namespace_of(pod), view):
            return []
        path, workload = await path_of(pod, view), await view.workload_of(pod)
        refs = {*path.servers, *await _list_changed_fronts(pod, view)}
        for each in path.pods:
            refs |= {Ref.of(await view.workload_of(each)), *_list_sources(each)}

        found = []
        created_s = _created_s(workload)
        installed_s = created_s + _INSTALLING_S
        for namespace in {each.namespace for each in refs}:
            writes = (
                each
                for each in await recent_writes(namespace, view)
                if each.time_s > (created_s if each.was_working else installed_s)
            )
            found += [each for each in writes if each.ref in refs or _selects_part(each, path)]
        return latest_first(found)

    return await view.once(("writes on path", uid_of(pod)), read)


async def find_newcomers(fronts: Collection[Ref], path: Path, creations: Iterable[Write], view: View) -> list[Write]:
    """Return the creations of these fronts, and of workloads that a Service of the path selects, that call one, or
    that mount one of its claims. They came after the first of its workloads was installed."""
    workloads = [await view.workload_of(each) for each in path.pods]
    installed_s = min(map(_created_s, workloads)) + _INSTALLING_S
    claims, found = {name for each in path.pods for name in claim_names(each)}, []
    for write in (each for each in creations if each.time_s > installed_s):
        pods = [each for each in await view.some(core.POD, write.ref.namespace) if _created_s(each) > installed_s]
        own = [each for each in pods if Ref.of(await view.workload_of(each)) == write.ref]
        with suppress(Unreadable):
            is_client = own and path.servers.keys() & await servers_named_by(own[0], view)
            shares_claim = own and claims & set(claim_names(own[0]))
            if is_client or shares_claim or write.ref in fronts or _selects_part(write, path):
                found.append(write)
    return found


async def _list_changed_fronts(pod: Object, view: View) -> set[Ref]:
    """Return the Services, Ingresses and routes that lead to a pod, or did before a recent write."""
    namespace = namespace_of(pod)
    states = [state for each in await recent_writes(namespace, view) for state in each.states()]
    services = [*await view.some(core.SERVICE, namespace), *(each for each in states if is_a(each, core.SERVICE))]
    own = {Ref.of(each) for each in services if selects(each, pod)}
    names = {each.name for each in own}
    fronts = (each for each in states if is_a(each, networking.INGRESS, *ROUTES))
    return own | {Ref.of(each) for each in fronts if any(backend.name in names for backend in backends_of(each))}


def _list_sources(pod: Object) -> Iterator[Ref]:
    for plural, namespace, name in targets_of_pod(pod):
        if plural in _SOURCES:
            yield Ref.to(_SOURCES[plural], name, namespace)


def _selects_part(write: Write, path: Path) -> bool:
    """Whether labels tie it to the path. A server that was deleted or relabeled is found only in this way."""
    namespace = write.ref.namespace
    if any(write.is_policy_for(each) for each in path.pods if namespace_of(each) == namespace):
        return True
    return any(write.has_pods_with(selector_of(each)) for each in path.services if namespace_of(each) == namespace)
