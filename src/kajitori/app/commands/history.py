"""The difference between a cluster's objects at two of its revisions (resourceVersions), without the data of
Secrets."""

import difflib
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kajitori.api.redaction import redacted
from kajitori.api.yaml_documents import dump_yaml
from kajitori.app.state.layout import Layout
from kajitori.cli.interface import CommandError
from kajitori.cli.reports import ObjectChange
from kajitori.client.blocking import ApiFailure, BlockingClient, Kind
from kajitori.client.kubeconfig import KubeconfigError, read_kubeconfig

_NOISY = frozenset({"leases", "events", "componentstatuses"})
"""Kinds that are left out unless they are named: they change without anybody's doing, or tell of other changes."""
_GONE = 410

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

    def diff(self) -> str:
        name = f"{self.kind.kind} {self.name}"
        labels = (name if self.old else "absent", name if self.new else "absent")
        old, new = self._shown(self.old), self._shown(self.new)
        return "".join(difflib.unified_diff(_lines(redacted(old)), _lines(redacted(new, old)), *labels, n=2))

    def _shown(self, obj: Mapping[str, Any] | None) -> dict[str, Any] | None:
        """With its kind, which the items of a list lack, and without managedFields."""
        if obj is None:
            return None
        metadata = {name: value for name, value in obj["metadata"].items() if name != "managedFields"}
        return {"apiVersion": self.kind.api_version, "kind": self.kind.kind, **obj, "metadata": metadata}


def _is_custom(api_version: str) -> bool:
    from kajitori.api.registry import BUILT_IN_GROUPS  # slow to import, and only the report of a failure needs it

    return api_version.rpartition("/")[0] not in ("", *BUILT_IN_GROUPS)


def object_changes(client: BlockingClient, since: str, until: str = "", kinds: Iterable[str] = ()) -> Iterator[Change]:
    """Raises ApiFailure for compacted revisions."""
    for kind in _chosen(client, tuple(kinds)):
        before, after = _at(client, kind, since), _at(client, kind, until)
        for key in sorted(before.keys() | after.keys()):
            old, new = before.get(key), after.get(key)
            if old is None or new is None or _revision(old) != _revision(new):
                yield Change(kind, "/".join(filter(None, key)), old, new)


def _chosen(client: BlockingClient, names: tuple[str, ...]) -> list[Kind]:
    if names:
        return [client.kind(name) for name in names]
    stored: dict[str, Kind] = {}
    for kind in client.kinds():
        if {"list", "watch"} <= kind.verbs and kind.plural not in _NOISY:
            stored.setdefault(f"{kind.plural}.{kind.api_version.rpartition('/')[0]}", kind)
    return list(stored.values())


def _at(client: BlockingClient, kind: Kind, revision: str) -> Objects:
    query = f"?resourceVersion={revision}&resourceVersionMatch=Exact" if revision else ""
    items = client.request("GET", kind.path() + query)["items"]
    return {(item["metadata"].get("namespace", ""), item["metadata"]["name"]): item for item in items}


def _revision(obj: Mapping[str, Any]) -> str:
    return str(obj["metadata"].get("resourceVersion", ""))


def _lines(obj: Mapping[str, Any] | None) -> list[str]:
    return [] if obj is None else dump_yaml(obj).decode().splitlines(keepends=True)


def current_revision(data_dir: Path, kubeconfig: Path | None) -> str:
    """Raises CommandError."""
    with _client(data_dir, kubeconfig, "") as client:
        return str(client.request("GET", "/api/v1/namespaces?limit=1")["metadata"]["resourceVersion"])


def history(
    data_dir: Path, kubeconfig: Path | None, since: str, until: str, kinds: Iterable[str]
) -> Iterator[ObjectChange]:
    """Raises CommandError."""
    with _client(data_dir, kubeconfig, since) as client:
        for change in object_changes(client, since, until, kinds):
            verb = "created" if change.old is None else "deleted" if change.new is None else "changed"
            yield ObjectChange(change.kind.kind, change.name, verb, change.diff())


@contextmanager
def _client(data_dir: Path, kubeconfig: Path | None, since: str) -> Iterator[BlockingClient]:
    try:
        yield BlockingClient(read_kubeconfig(kubeconfig or Layout(data_dir).kubeconfig))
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
