"""The read-only view of a cluster that all checks share. It reads with the user's permissions, and nothing twice."""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from typing import Any

from kajitori.api.errors import Forbidden, MethodNotAllowed, NotFound, ServiceUnavailable, StatusError, Unauthorized
from kajitori.api.kinds import core
from kajitori.api.meta import Object, controller_of, labels_of, name_of, namespace_of, uid_of
from kajitori.api.resource import Resource
from kajitori.api.selectors import LabelSelector, from_label_set
from kajitori.api.values.cluster_domain import CLUSTER_DOMAIN
from kajitori.client.discovery import Discovery, discover
from kajitori.client.interface import Client, Disconnected
from kajitori.client.paging import list_all
from kajitori.kit.clock import Clock, SystemClock
from kajitori.kit.translations import Message
from kajitori.why.exec_stream import Upgrade
from kajitori.why.kinds import WORKLOADS
from kajitori.why.masking import hide_credentials

_SLOW_READS_S = 60.0
"""After this time, nothing with an allowance is read any more."""
_ALWAYS_SERVED = ("v1", "apps/v1")
_OWNERS_MAX = 4
READS_MAX = 16
"""The most reads that are in flight."""


class Unreadable(Exception):
    """A check lacks something that it needs, so its result is unknown. The message is a note for the user."""


class NotInDump(Forbidden):
    """What the client of a dump raises for objects that it lacks. As without a permission, they may well exist."""


class NotDumped(Unreadable):
    """A dump does not have these objects."""


@dataclass(slots=True)
class Noted:
    """What was not checked about one object. `has_gaps` says that a check needed it."""

    notes: list[str] = field(default_factory=list)
    has_gaps: bool = False


class View:
    """Without `upgrade`, no command is run in a container. `kubectl` are the first words of the commands in fixes;
    without them, no fix has one.

    `notes` receives what was not checked, and `has_gaps` says that a check needed it. Both belong to the object that
    is being examined. `failures` has the reads of the whole run that failed for another reason than a permission."""

    def __init__(
        self,
        client: Client,
        clock: Clock | None = None,
        upgrade: Upgrade | None = None,
        kubectl: Sequence[str] = ("kubectl",),
    ) -> None:
        self.client, self.clock, self.upgrade, self.kubectl = client, clock or SystemClock(), upgrade, kubectl
        self.now_s = self.clock.now()
        self.cluster_option = ""
        """What a `kajitori` command on this machine needs to select the examined cluster, with a leading space."""
        self.subject_count = 1
        """The number of objects that share the budget for logs."""
        self.is_offline = False
        self.is_past = False
        """Whether `now_s` is an earlier time. The objects are still those of the present."""
        self.has_usage = True
        """False once the cluster has said that it keeps no usage record."""
        self.has_programs = True
        """False for simulated manifests, whose containers are ready whatever is wrong with them."""
        self.notes: list[str] = []
        self.has_gaps = False
        self.lacks_logs = False
        """A log was not read, so a program may fail unnoticed."""
        self.failures: list[str] = []
        self.silent_nodes: set[str] = set()
        self._began_s = self.clock.monotonic()
        self._results: dict[Hashable, Any] = {}
        self._lists: dict[tuple[str, str], list[Object]] = {}
        self._indexes: dict[Hashable, Mapping[Hashable, list[Object]]] = {}
        self._spent: Counter[str] = Counter()
        self._masked: dict[str, str] = {}

    @contextmanager
    def noting(self, noted: Noted) -> Iterator[None]:
        """Within the block, notes and gaps belong to one object, and go to `noted`. Blocks may be nested."""
        outer = Noted(self.notes, self.has_gaps)
        self.notes, self.has_gaps = noted.notes, noted.has_gaps
        try:
            yield
        finally:
            noted.has_gaps = self.has_gaps
            self.notes, self.has_gaps = outer.notes, outer.has_gaps

    def note(self, text: str) -> None:
        if text not in self._masked:  # thousands of objects may have the same note
            self._masked[text] = hide_credentials(text)
        if self._masked[text] not in self.notes:
            self.notes.append(self._masked[text])

    def note_gap(self, error: Unreadable) -> None:
        self.note(str(error))
        self.has_gaps = True

    async def or_gap[T](self, read: Awaitable[T]) -> T | None:
        """None, and a gap, if it is Unreadable."""
        try:
            return await read
        except Unreadable as error:
            self.note_gap(error)
            return None

    async def or_note[T](self, read: Awaitable[T]) -> T | None:
        """For what a check can do without: None, and a note, if it is Unreadable."""
        try:
            return await read
        except Unreadable as error:
            self.note(str(error))
            return None

    def note_denial(self, error: Unreadable) -> None:
        """For a read whose absence is reported as a missing permission. Raises ServiceUnavailable if it has failed."""
        if str(error) in self.failures:
            raise ServiceUnavailable(str(error))
        self.note(str(error))

    def record_failure(self, message: str) -> Unreadable:
        """The result of the run is then not clean, even if a check can do without this read."""
        if (message := hide_credentials(message)) not in self.failures:
            self.failures.append(message)
        return Unreadable(message)

    async def once[T](self, key: Hashable, read: Callable[[], Awaitable[T]]) -> T:
        """Remembers the result, also if it is Unreadable."""
        if key not in self._results:
            try:
                self._results[key] = await read()
            except Unreadable as error:
                self._results[key] = error
        if isinstance(result := self._results[key], Unreadable):
            raise type(result)(str(result))
        return result  # type: ignore[no-any-return]

    async def read_log[T](self, key: Hashable, read: Callable[[], Awaitable[T]]) -> T | None:
        """Like `once`, but None and a note if it is Unreadable. A scan then cannot say that it has found nothing."""
        try:
            return await self.once(key, read)
        except Unreadable as error:
            self.note(str(error))
            self.lacks_logs = True
            return None

    def spend(self, what: str, most: int) -> None:
        """Counts a costly read. Raises Unreadable beyond its allowance."""
        self._spent[what] += 1
        if self._spent[what] > most or self.clock.monotonic() - self._began_s > _SLOW_READS_S:
            advice = Message("name an object or use -n") if self.has_listed(core.POD, "") else Message("name an object")
            limit = Message(t"not all {what} were read (at most {most}, within a minute): ")
            raise Unreadable(limit + advice)

    async def kinds(self) -> Sequence[Resource]:
        async def read() -> Sequence[Resource]:
            return (await self._discover()).preferred()

        return await self.once("kinds", read)

    async def undiscovered(self) -> Mapping[str, str]:
        """The API versions whose kinds are unknown, with the reasons. The metrics APIs have nothing to examine."""
        return {
            name: reason for name, reason in (await self._discover()).failed.items() if "metrics.k8s.io/" not in name
        }

    async def _discover(self) -> Discovery:
        return await self.once("discovery", lambda: discover(self.client))

    async def cluster_domain(self) -> str:
        """The default if the cluster does not publish it, or the user may not read it."""
        facts = await self.find(core.CONFIG_MAP, "kajitori-cluster", "kube-system") or {}
        return (facts.get("data") or {}).get("clusterDomain") or CLUSTER_DOMAIN

    async def kind(self, group: str, kind: str) -> Resource | None:
        for each in WORKLOADS:
            if (each.group, each.kind) == (group, kind):
                return each
        return next((each for each in await self.kinds() if (each.group, each.kind) == (group, kind)), None)

    async def get(self, resource: Resource, name: str, namespace: str = "") -> Object | None:
        """None if it does not exist. Raises Unreadable."""
        namespace = namespace if resource.namespaced else ""
        if self.has_listed(resource, namespace):
            return next(iter((await self.index(resource, namespace, _by_name)).get(name, ())), None)

        async def read() -> Object | None:
            try:
                return await self.client.get(resource, name, namespace) if name and "/" not in name else None
            except NotFound:
                return None
            except (StatusError, Disconnected) as error:
                raise self._unreadable(resource, "get", error) from None

        return await self.once((resource.qualified_name, namespace, name), read)

    async def find(self, resource: Resource, name: str, namespace: str = "") -> Object | None:
        """Like `get`, but None also if it cannot be read. So None does not show that the object is missing."""
        with suppress(Unreadable):
            return await self.get(resource, name, namespace)
        return None

    async def all(self, resource: Resource, namespace: str = "", *, labels: str = "", fields: str = "") -> list[Object]:
        """Without a namespace, those of the cluster; none if the kind is not served. Raises Unreadable."""
        namespace, name = namespace if resource.namespaced else "", resource.qualified_name
        if labels or fields:
            key = (name, namespace, labels, fields)
            return await self.once(key, lambda: self._list(resource, namespace, labels, fields))
        if (name, namespace) not in self._lists:
            if (name, "") in self._lists:
                return (await self.index(resource, "", _by_namespace)).get(namespace, [])
            self._lists[name, namespace] = await self.once((name, namespace), lambda: self._list(resource, namespace))
        return self._lists[name, namespace]

    async def some(self, resource: Resource, namespace: str = "", *, fields: str = "") -> list[Object]:
        """Like `all`, for suggestions: none without the permission."""
        with suppress(Unreadable):
            return await self.all(resource, namespace, fields=fields)
        return []

    async def if_allowed(self, resource: Resource, namespace: str = "", labels: str = "") -> list[Object] | None:
        """Like `all`, but None and a note without the permission."""
        try:
            return await self.all(resource, namespace, labels=labels)
        except Unreadable as error:
            self.note_denial(error)
            return None

    async def visible(self, resource: Resource, namespace: str) -> list[Object]:
        """The objects of all namespaces, or with fewer permissions those of one."""
        with self.noting(Noted()):
            if (found := await self.if_allowed(resource)) is not None:
                return found
        self.note(Message(t"{resource.plural} of other namespaces were not checked: you may not list them"))
        return await self.if_allowed(resource, namespace) or [] if namespace else []

    def has_listed(self, resource: Resource, namespace: str) -> bool:
        return (resource.qualified_name, namespace) in self._lists or (resource.qualified_name, "") in self._lists

    async def index(
        self, resource: Resource, namespace: str, keys_of: Callable[[Object], Iterable[Hashable]]
    ) -> Mapping[Hashable, list[Object]]:
        """All objects by their keys. The index is kept for each function. Raises Unreadable."""
        key = (resource.qualified_name, namespace, keys_of)
        if key not in self._indexes:
            index = defaultdict(list)
            for each in await self.all(resource, namespace):
                for value in keys_of(each):
                    index[value].append(each)
            self._indexes[key] = dict(index)
        return self._indexes[key]

    async def labeled(self, resource: Resource, namespace: str, labels: Mapping[str, str]) -> list[Object]:
        selector = from_label_set(labels)
        if not labels or not self.has_listed(resource, namespace):
            return await self.all(resource, namespace, labels=str(selector))
        index = await self.index(resource, namespace, _by_label)
        fewest = min((index.get(pair, []) for pair in labels.items()), key=len)
        return selected(fewest, selector)

    async def owned(self, resource: Resource, owner: Object, labels: Mapping[str, str] | None = None) -> list[Object]:
        """`labels` only narrow the request."""
        if labels and not self.has_listed(resource, namespace_of(owner)):
            found = await self.labeled(resource, namespace_of(owner), labels)
            return [each for each in found if uid_of(owner) in owner_uids(each)]
        return (await self.index(resource, namespace_of(owner), owner_uids)).get(uid_of(owner), [])

    async def pods_on(self, node: str) -> list[Object]:
        if self.has_listed(core.POD, ""):
            return (await self.index(core.POD, "", _by_node)).get(node, [])
        return await self.all(core.POD, fields=f"spec.nodeName={node}")

    async def owners(self, obj: Object) -> list[Object]:
        """The object and the built-in workloads that control it, as far as they are readable; the topmost last."""
        found = [obj]
        while (owner := controller_of(found[-1])) and len(found) < _OWNERS_MAX:
            wanted = owner["apiVersion"], owner["kind"]
            resource = next((each for each in WORKLOADS if (each.api_version, each.kind) == wanted), None)
            if not resource or not (parent := await self.find(resource, owner["name"], namespace_of(obj))):
                break
            found.append(parent)
        return found

    async def workload_of(self, obj: Object) -> Object:
        """The topmost of its `owners`, which may be the object itself."""
        return (await self.owners(obj))[-1]

    async def events(self, obj: Object) -> list[Object]:
        """The object's events of all types, the latest first; none without the permission."""
        events = await self.some(core.EVENT, namespace_of(obj), fields=f"involvedObject.uid={uid_of(obj)}")
        return sorted(events, key=last_seen)[::-1]

    async def warnings(self, obj: Object) -> list[Object]:
        """The object's Warning events, the latest first; none, and a gap, without the permission."""
        by_uid = await self.or_gap(self._warnings(namespace_of(obj))) or {}
        # A kubelet gives the name of its node as the uid.
        return by_uid.get(uid_of(obj)) or (by_uid.get(name_of(obj), []) if obj["kind"] == "Node" else [])

    async def warned(self, namespace: str) -> Mapping[str, list[Object]]:
        """The same for all objects of at least this namespace, by uid. A missing permission is no gap."""
        with suppress(Unreadable):
            return await self._warnings(namespace)
        return {}

    async def _warnings(self, namespace: str) -> Mapping[str, list[Object]]:
        scope = "" if self.has_listed(core.POD, "") else namespace or "default"

        async def read() -> Mapping[str, list[Object]]:
            found = defaultdict(list)
            for event in sorted(await self.all(core.EVENT, scope, fields="type=Warning"), key=last_seen)[::-1]:
                found[event["involvedObject"].get("uid", "")].append(event)
            return dict(found)

        return await self.once(("warnings", scope), read)

    async def _list(self, resource: Resource, namespace: str, labels: str = "", fields: str = "") -> list[Object]:
        try:
            return await list_all(self.client, resource, namespace, label_selector=labels, field_selector=fields)
        except (NotFound, MethodNotAllowed) as error:
            if resource.api_version in _ALWAYS_SERVED and "list" in resource.verbs:  # a proxy has responded
                raise self._unreadable(resource, "list", error) from None
            return []
        except (StatusError, Disconnected) as error:
            raise self._unreadable(resource, "list", error) from None

    def _unreadable(self, resource: Resource, verb: str, error: Exception) -> Exception:
        if isinstance(error, Unauthorized):
            return error
        if isinstance(error, NotInDump):
            return NotDumped(describe_denial(resource, verb, error))
        if isinstance(error, Forbidden):
            return Unreadable(describe_denial(resource, verb, error))
        return self.record_failure(Message(t"{resource.plural} could not be read: {error}"))


async def read_each[T](items: Iterable[T], read: Callable[[T], Awaitable[object]]) -> None:
    """Overlaps reads whose results a view remembers, within a limit that is polite to a production server."""
    remaining = iter(items)

    async def work() -> None:
        for each in remaining:
            await read(each)

    for result in await asyncio.gather(*(work() for _ in range(READS_MAX)), return_exceptions=True):
        if result is not None:
            raise result


def describe_denial(resource: Resource, verb: str, error: Forbidden) -> str:
    if isinstance(error, NotInDump):
        return Message(t"{resource.plural} were not checked: {error.message}")
    return Message(t"{resource.plural} were not checked: this needs the permission to {verb} {resource.plural}")


def last_seen(event: Object) -> str:
    observed = (event.get("series") or {}).get("lastObservedTime")
    return str(observed or event.get("lastTimestamp") or event.get("eventTime") or "")[:19]


def selected(objects: Iterable[Object], selector: LabelSelector) -> list[Object]:
    return [each for each in objects if selector.matches(labels_of(each))]


def _by_name(obj: Object) -> Iterable[Hashable]:
    return (name_of(obj),)


def _by_namespace(obj: Object) -> Iterable[Hashable]:
    return (namespace_of(obj),)


def _by_label(obj: Object) -> Iterable[Hashable]:
    return labels_of(obj).items()


def owner_uids(obj: Object) -> list[str]:
    return [each["uid"] for each in obj["metadata"].get("ownerReferences") or ()]


def _by_node(pod: Object) -> Iterable[Hashable]:
    return (pod["spec"].get("nodeName"),)
