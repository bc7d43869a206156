"""Finds the kind that a user names, also after its CRD was deleted."""

from contextlib import suppress

from kajitori.api.errors import BadRequest, Forbidden
from kajitori.api.meta import Object
from kajitori.client.discovery import discover
from kajitori.client.interface import Client
from kajitori.client.kinds import Kind, named, to_kind
from kajitori.history.reading import changes

_CRDS = "customresourcedefinitions.apiextensions.k8s.io"


def resource_of(kind: Kind) -> str:
    """The journal's name for a kind, such as `deployments.apps`."""
    return f"{kind.plural}.{kind.api_version.rpartition('/')[0]}".rstrip(".")


def kind_of_crd(spec: Object) -> Kind:
    names, version = spec["names"], next(each["name"] for each in spec["versions"] if each["storage"])
    words = frozenset((names["kind"].lower(), names["plural"], names.get("singular", ""), *names.get("shortNames", ())))
    return Kind(
        f"{spec['group']}/{version}", names["kind"], names["plural"], spec["scope"] == "Namespaced", words, frozenset()
    )


async def find_kind(client: Client, word: str, namespace: str) -> Kind:
    """`word` is as kubectl accepts it. Raises LookupError, and the errors of `changes`."""
    found = await _served(client, word) or await _of_deleted_crd(client, word)
    if found := found or await _of_changes(client, word.lower(), namespace):
        return found
    raise LookupError(
        f"the server has no kind {word}: see `kajitori kubectl api-resources`; for a deleted CRD, give PLURAL.GROUP"
    )


async def _served(client: Client, word: str) -> Kind | None:
    found = named(word, (await discover(client)).resources)
    return to_kind(found) if found else None


async def _of_deleted_crd(client: Client, word: str) -> Kind | None:
    """Searches the newest changes of CRDs, if the user may list those."""
    with suppress(Forbidden):
        for change in (await changes(client, "", _CRDS, limit=200, detail="states"))["items"]:
            if change["before"] and (kind := kind_of_crd(change["before"]["spec"])).is_named(word):
                return kind
    return None


async def _of_changes(client: Client, resource: str, namespace: str) -> Kind | None:
    """The kind with this plural and group, if the journal has one of its objects."""
    plural, _, group = resource.partition(".")
    for place in dict.fromkeys((namespace, "")) if group else ():
        with suppress(Forbidden, BadRequest):
            for change in (await changes(client, place, resource, limit=1))["items"]:
                version, name = change["apiVersion"] or f"{group}/", change["kind"] or resource
                return Kind(version, name, plural, bool(change["namespace"]), frozenset({plural}), frozenset())
    return None
