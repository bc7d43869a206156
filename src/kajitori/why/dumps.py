"""A view of a dump, at the time of the dump. A kind that it does not cover is not checked, and is never missing."""

import re
from collections import defaultdict
from collections.abc import AsyncIterator, Mapping
from contextlib import AbstractAsyncContextManager, suppress
from typing import Any, Protocol, override
from urllib.parse import parse_qsl, urlsplit

from kajitori.api.errors import InternalError, NotFound
from kajitori.api.kinds import apiextensions, core
from kajitori.api.meta import Object, labels_of, name_of, namespace_of, spec_of, value_at
from kajitori.api.registry import BUILTIN
from kajitori.api.resource import Resource
from kajitori.api.selectors import parse_field_selector, parse_label_selector
from kajitori.api.times import timestamp
from kajitori.client.discovery import Discovery
from kajitori.client.interface import Disconnected, ObjectList
from kajitori.client.verbs import WireClient
from kajitori.client.wire import WireResponse
from kajitori.kit.clock import SystemClock, VirtualClock
from kajitori.kit.translations import Message
from kajitori.why.explanation import Ref, WhyError
from kajitori.why.facts.containers import containers
from kajitori.why.facts.logs import CUT_HEADER
from kajitori.why.kinds import has_pod_spec, is_a
from kajitori.why.log_times import select_lines
from kajitori.why.view import NotDumped, NotInDump, Unreadable, View, describe_denial

_LOG = re.compile(r"/api/v1/namespaces/([^/]+)/pods/([^/]+)/log")
_LACKING = Message("the dump does not have them")
_NOT_FOUND = WireResponse(
    404, {}, b'{"kind":"Status","reason":"NotFound","code":404,"message":"it is not in the dump"}'
)

GroupKind = tuple[str, str]


class Dump(Protocol):
    """The result of `clone.files.read_dump`."""

    objects: list[Object]
    failed: dict[GroupKind, str]
    time_s: float | None
    cut_logs: set[tuple[str, str, str]]
    cut_files: list[str]

    def has_selection(self, kind: GroupKind, namespace: str = "") -> bool: ...

    def was_read(self, kind: GroupKind, namespace: str | None = "") -> bool: ...

    def log(self, namespace: str, pod: str, container: str, previous: bool = False) -> bytes | None: ...


class DumpView(View):
    """Its fixes have no commands, which would act on whatever cluster kubectl uses here."""

    def __init__(self, dump: Dump) -> None:
        now_s = dump.time_s or SystemClock().now()
        self._dump = dump
        self._kinds = _find_kinds(dump)
        super().__init__(_DumpClient(dump, self._kinds, now_s), VirtualClock(now_s), kubectl=())
        self.is_offline = True
        for name in dump.cut_files:
            self.record_failure(Message(t"{name} is truncated, because its list has no `kind: List`: write it again"))
        workloads = list(filter(has_pod_spec, dump.objects))
        self.manifests = [Ref.of(each) for each in workloads if "status" not in each]
        if workloads and len(self.manifests) == len(workloads) and not dump.cut_files:
            raise WhyError("these are manifests and no dump, because no workload has a status: give them to -f")

    def verify_scope(self, namespace: str) -> None:
        """Raises WhyError, because a scan without pods would be clean."""
        is_known = not namespace or any(namespace in (namespace_of(e), name_of(e)) for e in self._dump.objects)
        is_covered = is_known and self._dump.was_read(("", core.POD.kind), namespace)
        if not is_covered and not self._dump.failed:
            where = f" of the namespace {namespace}" if namespace else ""
            raise WhyError(f"the dump does not have the pods{where}: use a dump that does, or name an object")

    @override
    def note_gap(self, error: Unreadable) -> None:
        """No dump has every kind, so that does not make a result unknown."""
        if isinstance(error, NotDumped):
            self.note(str(error))
        else:
            super().note_gap(error)

    @override
    async def all(self, resource: Resource, namespace: str = "", *, labels: str = "", fields: str = "") -> list[Object]:
        """A list of the whole dump says nothing about a namespace that it leaves out."""
        found = await super().all(resource, namespace, labels=labels, fields=fields)
        if not self._dump.was_read((resource.group, resource.kind), namespace if resource.namespaced else ""):
            raise NotDumped(describe_denial(resource, "list", NotInDump(_LACKING)))
        return found or self._verify_absence(resource, namespace, found)

    @override
    async def get(self, resource: Resource, name: str, namespace: str = "") -> Object | None:
        return await super().get(resource, name, namespace) or self._verify_absence(resource, namespace, None)

    @override
    async def labeled(self, resource: Resource, namespace: str, labels: Mapping[str, str]) -> list[Object]:
        return await super().labeled(resource, namespace, labels) or self._verify_absence(resource, namespace, [])

    def _verify_absence[T](self, resource: Resource, namespace: str, nothing: T) -> T:
        if self._dump.has_selection((resource.group, resource.kind), namespace if resource.namespaced else ""):
            raise NotDumped(Message(t"further {describe_denial(resource, 'list', NotInDump(_LACKING))}"))
        return nothing

    @override
    async def _discover(self) -> Discovery:
        return Discovery(list(self._kinds.values()))


class _DumpClient(WireClient):
    def __init__(self, dump: Dump, kinds: Mapping[GroupKind, Resource], now_s: float) -> None:
        super().__init__(_LogWire(dump, now_s))
        self._dump = dump
        self._objects: defaultdict[tuple[GroupKind, str], dict[Ref, Object]] = defaultdict(dict)
        # A workload without a status is a manifest that lies beside the dump.
        for obj in (each for each in dump.objects if "status" in each or not has_pod_spec(each)):
            if kinds[Ref.of(obj)[:2]].namespaced:
                obj["metadata"]["namespace"] = namespace_of(obj) or "default"
            ref = Ref.of(obj)
            obj["metadata"]["uid"] = obj["metadata"].get("uid") or str(ref)
            obj["metadata"]["creationTimestamp"] = obj["metadata"].get("creationTimestamp") or timestamp(0)
            with suppress(LookupError, TypeError, AttributeError, ValueError):  # a value may be redacted
                if default := kinds[ref[:2]].default:
                    default(obj)
            for namespace in {"", ref.namespace}:
                self._objects[ref[:2], namespace][ref] = obj

    def _read(self, resource: Resource, namespace: str | None) -> Mapping[Ref, Object]:
        kind = (resource.group, resource.kind)
        namespace = namespace or "" if resource.namespaced else ""
        if kind in self._dump.failed:
            raise InternalError(self._dump.failed[kind])
        if not self._dump.was_read(kind, namespace):
            raise NotInDump(_LACKING)
        return self._objects[kind, namespace]

    @override
    async def get(self, resource: Resource, name: str, namespace: str | None = None, **_options: Any) -> Object:
        if found := self._read(resource, namespace).get(Ref.to(resource, name, namespace or "")):
            return found
        raise NotFound(f'{resource.plural} "{name}" not found')

    @override
    async def list(self, resource: Resource, namespace: str | None = None, **options: Any) -> ObjectList:
        labels = parse_label_selector(options.get("label_selector", ""))
        fields = parse_field_selector(options.get("field_selector", ""))
        paths = [each.field for each in fields.requirements]
        labeled = (each for each in self._read(resource, namespace).values() if labels.matches(labels_of(each)))
        return ObjectList([e for e in labeled if fields.matches({path: _text_at(e, path) for path in paths})], "", "")


class _LogWire:
    """Serves the logs, and nothing else."""

    address = "the dump"

    def __init__(self, dump: Dump, now_s: float) -> None:
        self._dump = dump
        self._now_s = now_s
        self._pods = {Ref.of(each)[2:]: each for each in dump.objects if is_a(each, core.POD)}

    async def request(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> WireResponse:
        url = urlsplit(target)
        query = dict(parse_qsl(url.query))
        if not (match := _LOG.fullmatch(url.path)):
            return _NOT_FOUND
        container = (match[1], match[2], query["container"])
        text = self._dump.log(*container, previous="previous" in query)
        if not text and not self._is_running(*container):
            # `cluster-info dump` has no previous logs, but that of a container in backoff is its last one.
            text = self._dump.log(*container)
        if text is None:
            return _NOT_FOUND
        since_s = self._now_s - float(query.get("sinceSeconds", "inf"))
        last = text.splitlines()[-int(query["tailLines"]) :]
        lines = select_lines(last, since_s, self._now_s)
        is_cut = container in self._dump.cut_logs and len(lines) == len(last)
        return WireResponse(200, {CUT_HEADER: ""} if is_cut else {}, b"\n".join(lines)[: int(query["limitBytes"])])

    def _is_running(self, namespace: str, pod: str, name: str) -> bool:
        found = self._pods.get((namespace, pod))
        return found is not None and any(each.name == name and each.is_running for each in containers(found))

    def stream(self, target: str, accept: str = "") -> AbstractAsyncContextManager[tuple[int, AsyncIterator[bytes]]]:
        raise Disconnected("a dump cannot be watched")

    async def close(self) -> None:
        """Nothing is open."""


def _find_kinds(dump: Dump) -> dict[GroupKind, Resource]:
    kinds = {(each.group, each.kind): each for each in reversed(BUILTIN)}
    specs = (spec_of(e) for e in dump.objects if is_a(e, apiextensions.CUSTOM_RESOURCE_DEFINITION))
    names = {(each.get("group"), each["names"].get("kind")): each["names"] for each in specs if each.get("names")}
    for obj in dump.objects:
        if (ref := Ref.of(obj))[:2] not in kinds:
            own = names.get(ref[:2], {})
            kinds[ref[:2]] = Resource(
                group=ref.group,
                version=obj["apiVersion"].rpartition("/")[2],
                kind=ref.kind,
                plural=own.get("plural") or f"{ref.kind.lower()}s",
                namespaced=bool(ref.namespace),
                short_names=tuple(own.get("shortNames") or ()),
            )
    return kinds


def _text_at(obj: Object, path: str) -> str:
    return str(value_at(obj, path.split(".")) or "")
