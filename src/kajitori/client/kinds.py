"""The kinds that discovery documents list, and their names on a command line. No I/O, and quick to import."""

from collections.abc import Container, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote

from kajitori.api.resource import Resource, Subresource

AGGREGATED = "APIGroupDiscoveryList"
DISCOVERY = f"application/json;g=apidiscovery.k8s.io;v=v2;as={AGGREGATED}"
"""The media type of aggregated discovery."""


@dataclass(frozen=True, slots=True)
class Kind:
    """A kind from discovery. `names` are its singular, plural and short names, in lower case."""

    api_version: str
    kind: str
    plural: str
    namespaced: bool
    names: frozenset[str]
    verbs: frozenset[str]

    def is_named(self, word: str) -> bool:
        """Whether a word like `deploy`, `deployments.apps` or `deployments.v1.apps` means this kind."""
        return _matches(word, self.names, self.api_version)

    def path(self, namespace: str = "", name: str = "") -> str:
        """The URL path of the collection, or of one object."""
        root = "/apis/" if "/" in self.api_version else "/api/"  # the core group's apiVersion is just `v1`
        within = f"/namespaces/{quote(namespace)}" if self.namespaced and namespace else ""
        return f"{root}{self.api_version}{within}/{self.plural}" + (f"/{quote(name)}" if name else "")


def to_kind(resource: Resource) -> Kind:
    names = _names_of(resource)
    return Kind(
        resource.api_version, resource.kind, resource.plural, resource.namespaced, names, frozenset(resource.verbs)
    )


def named(word: str, resources: Iterable[Resource]) -> Resource | None:
    """Return the kind that a word such as `deploy.apps` names, as in kubectl; None if there is none.

    The group may be abbreviated (`networking` for `networking.k8s.io`), but an exact match of the group wins.
    """
    candidates = [each for each in resources if _matches(word, _names_of(each), each.api_version)]
    group = word.lower().partition(".")[2]
    # False sorts before True, so this is the first candidate with exactly that group, or else the first of all.
    return min(candidates, key=lambda each: each.group != group, default=None)


def _names_of(resource: Resource) -> frozenset[str]:
    return frozenset(filter(None, (resource.kind.lower(), resource.plural, resource.singular, *resource.short_names)))


def _matches(word: str, names: Container[str], api_version: str) -> bool:
    """Whether a word such as `deploy`, `deploy.apps` or `deploy.v1.apps` names a kind with these `names`."""
    name, _, qualifier = word.lower().partition(".")
    group, _, version = api_version.rpartition("/")
    if name not in names:
        return False
    is_group_prefix = f"{group}.".startswith(f"{qualifier}.")  # `networking` for `networking.k8s.io`
    return qualifier in ("", f"{version}.{group}") or is_group_prefix


def parse_group(group: Mapping[str, Any]) -> Iterator[Resource]:
    """The kinds of an item of aggregated discovery, the preferred version first."""
    for version in group.get("versions") or ():
        for each in version.get("resources") or ():
            if kind := (each.get("responseKind") or {}).get("kind"):
                yield Resource(
                    group=(group.get("metadata") or {}).get("name", ""),
                    version=version["version"],
                    kind=kind,
                    plural=each["resource"],
                    singular=each.get("singularResource") or "",
                    namespaced=each.get("scope") == "Namespaced",
                    short_names=tuple(each.get("shortNames") or ()),
                    categories=tuple(each.get("categories") or ()),
                    verbs=tuple(each.get("verbs") or ()),
                    subresources=tuple(
                        Subresource(name=one["subresource"], verbs=()) for one in each.get("subresources") or ()
                    ),
                )


def parse_resource_list(api_version: str, document: Mapping[str, Any]) -> Iterator[Resource]:
    """The kinds of an APIResourceList."""
    group, _, version = api_version.rpartition("/")
    rows = document.get("resources") or ()
    # A subresource has a row of its own, with a name such as `pods/status`.
    subresources: dict[str, list[Subresource]] = {}
    for row in rows:
        plural, _, subresource = row["name"].partition("/")
        if subresource:
            subresources.setdefault(plural, []).append(Subresource(name=subresource, verbs=()))
    for row in rows:
        if "/" not in row["name"]:
            yield Resource(
                group=group,
                version=version,
                kind=row["kind"],
                plural=row["name"],
                singular=row.get("singularName") or "",
                namespaced=bool(row.get("namespaced")),
                short_names=tuple(row.get("shortNames") or ()),
                categories=tuple(row.get("categories") or ()),
                verbs=tuple(row.get("verbs") or ()),
                subresources=tuple(subresources.get(row["name"], ())),
            )
