"""The difference between a cluster's objects at two of its revisions (resourceVersions), without the data of
Secrets."""

import difflib
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode

from kajitori.api.kinds import journal
from kajitori.api.meta import without_managed_fields
from kajitori.api.redaction import redacted
from kajitori.api.yaml_documents import dump_yaml
from kajitori.app.commands.options import WhyOptions
from kajitori.client.blocking import ApiFailure, BlockingClient
from kajitori.client.kinds import Kind
from kajitori.client.kubeconfig import KubeconfigError
from kajitori.cluster.reports import ObjectChange
from kajitori.history.kinds import kind_of_crd, resource_of
from kajitori.kit.console import warn
from kajitori.kit.errors import CommandError

_NOISY = frozenset({"leases", "events", "componentstatuses"})
"""Kinds that are left out unless they are named: they change without a user's action, or only describe other
changes."""
_FORBIDDEN, _NOT_FOUND, _GONE = 403, 404, 410

Objects = Mapping[tuple[str, str], Mapping[str, Any]]
"""Objects of a kind by namespace and name."""


@dataclass(frozen=True, slots=True)
class Change:
    """An object that was created (`old` is None), changed or deleted (`new` is None)."""

    kind: Kind
    name: str
    old: Mapping[str, Any] | None
    new: Mapping[str, Any] | None

    @property
    def is_custom(self) -> bool:
        return _is_custom(self.kind.api_version)

    @property
    def is_derived(self) -> bool:
        """Whether a built-in object owns it."""
        owners = (self.new or self.old or {})["metadata"].get("ownerReferences") or ()
        return any(not _is_custom(owner["apiVersion"]) for owner in owners)

    def diff(self, hide: Callable[[Any, Any], Any] = redacted) -> str:
        """`hide` gets an object and its earlier state."""
        name = f"{self.kind.kind} {self.name}"
        labels = (name if self.old else "absent", name if self.new else "absent")
        old, new = self._shown(self.old), self._shown(self.new)
        return "".join(difflib.unified_diff(_lines(hide(old, None)), _lines(hide(new, old)), *labels, n=2))

    def _shown(self, obj: Mapping[str, Any] | None) -> dict[str, Any] | None:
        """With its kind, which the items of a list lack, and without managedFields."""
        if obj is None:
            return None
        return {"apiVersion": self.kind.api_version, "kind": self.kind.kind, **without_managed_fields(obj)}


def _is_custom(api_version: str) -> bool:
    from kajitori.api.registry import BUILT_IN_GROUPS  # slow to import, and only the report of a failure needs it

    return api_version.rpartition("/")[0] not in ("", *BUILT_IN_GROUPS)


def object_changes(client: BlockingClient, since: str, until: str = "", kinds: Iterable[str] = ()) -> Iterator[Change]:
    """Raises ApiFailure for compacted revisions."""
    names, removed = tuple(kinds), _removed_kinds(client, since, until)
    served = _chosen(
        client,
        tuple(name for name in names if not any(kind.is_named(name) for kind in removed.values())),
        every=not names,
    )
    chosen = [kind for kind in served if resource_of(kind) not in removed]
    chosen += (kind for kind in removed.values() if not names or any(map(kind.is_named, names)))
    for kind in chosen:
        if resource_of(kind) in removed:
            before, after = _from_journal(client, kind, since, until)
        else:
            before, after = _at(client, kind, since), _at(client, kind, until)
        for key in sorted(before.keys() | after.keys()):
            old, new = before.get(key), after.get(key)
            if old is None or new is None or _revision(old) != _revision(new):
                yield Change(kind, "/".join(filter(None, key)), old, new)


def _chosen(client: BlockingClient, names: tuple[str, ...], *, every: bool) -> list[Kind]:
    if not every:
        return [client.kind(name) for name in names]
    stored: dict[str, Kind] = {}
    for kind in client.kinds():
        if {"list", "watch"} <= kind.verbs and kind.plural not in _NOISY:
            stored.setdefault(resource_of(kind), kind)
    return list(stored.values())


def _removed_kinds(client: BlockingClient, since: str, until: str) -> dict[str, Kind]:
    """The kinds whose CRD existed at one of the revisions, and has been deleted since. The API no longer lists them."""
    try:
        definitions = client.kind("customresourcedefinitions.apiextensions.k8s.io")
        current = {each["metadata"]["uid"] for each in _at(client, definitions, "").values()}
        earlier = [
            each for revision in filter(None, (since, until)) for each in _at(client, definitions, revision).values()
        ]
    except ApiFailure as error:
        if error.code != _FORBIDDEN:
            raise
        return {}
    return {
        each["metadata"]["name"]: kind_of_crd(each["spec"])
        for each in earlier
        if each["metadata"]["uid"] not in current
    }


def _from_journal(client: BlockingClient, kind: Kind, since: str, until: str) -> tuple[Objects, Objects]:
    """The objects that changed, at both revisions. Warns if some may be missing."""
    first, last = int(since), int(until or sys.maxsize - 1)
    low, high = sorted((first, last))
    states: dict[tuple[str, str], list[Any]] = {}
    query = {"resource": resource_of(kind), "before": high + 1 if until else "", "order": "oldest", "detail": "states"}
    path, is_complete, more = f"/apis/{journal.CHANGE.api_version}/{journal.CHANGE.plural}", True, True
    while more:
        try:
            page = client.request("GET", f"{path}?{urlencode({k: v for k, v in query.items() if v} | {'after': low})}")
        except ApiFailure as error:
            if error.code not in (_FORBIDDEN, _NOT_FOUND):
                raise
            page = {"items": [], "gaps": [error], "more": False}
        is_complete, more = is_complete and not page["gaps"], page["more"] and bool(page["items"])
        for item in page["items"]:
            states.setdefault((item["namespace"], item["name"]), [item["before"], None])[1] = item["after"]
            low = item["revision"]
    if not is_complete:
        warn(
            f"the CRD {resource_of(kind)} was deleted and the journal lacks its changes, so its objects may be missing"
        )
    older, newer = ({key: pair[side] for key, pair in states.items() if pair[side]} for side in (0, 1))
    return (older, newer) if first <= last else (newer, older)


def _at(client: BlockingClient, kind: Kind, revision: str) -> Objects:
    query = f"?resourceVersion={revision}&resourceVersionMatch=Exact" if revision else ""
    items = client.request("GET", kind.path() + query)["items"]
    return {(item["metadata"].get("namespace", ""), item["metadata"]["name"]): item for item in items}


def _revision(obj: Mapping[str, Any]) -> str:
    return str(obj["metadata"].get("resourceVersion", ""))


def _lines(obj: Mapping[str, Any] | None) -> list[str]:
    return [] if obj is None else dump_yaml(obj).decode().splitlines(keepends=True)


def current_revision(options: WhyOptions) -> str:
    """Raises CommandError."""
    with _client(options, "") as client:
        return str(client.request("GET", "/api/v1/namespaces?limit=1")["metadata"]["resourceVersion"])


def history(options: WhyOptions, since: str, until: str, kinds: Iterable[str]) -> Iterator[ObjectChange]:
    """Raises CommandError."""
    with _client(options, since) as client:
        for change in object_changes(client, since, until, kinds):
            verb = "created" if change.old is None else "deleted" if change.new is None else "changed"
            yield ObjectChange(change.kind.kind, change.name, verb, change.diff())


@contextmanager
def _client(options: WhyOptions, since: str) -> Iterator[BlockingClient]:
    from kajitori.app.commands.why import user_access  # slow to import, and test reports do not need it

    try:
        yield BlockingClient(user_access(options))
    except KubeconfigError as error:
        raise CommandError(str(error)) from error
    except LookupError as error:
        raise CommandError(f"{error.args[0]}: see `kajitori kubectl api-resources`") from error
    except ApiFailure as error:
        if error.code == _GONE:
            raise CommandError(
                f"revision {since} has been compacted, which happens after a few minutes: use a newer one"
            ) from error
        raise CommandError(str(error)) from error
    except OSError as error:
        raise CommandError(f"the API server does not respond ({error}): see `kajitori status`") from error
