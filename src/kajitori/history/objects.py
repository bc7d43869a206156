"""The history of one object, as `kajitori history KIND/NAME` shows it."""

import re

import orjson

from kajitori.api.errors import StatusError
from kajitori.api.kinds.journal import LIMIT_MAX
from kajitori.api.meta import Object
from kajitori.client.blocking import DISCOVERY, Kind, kinds_of
from kajitori.client.interface import Client
from kajitori.history.reading import changes

_PAGES_MAX = 20


async def object_history(
    client: Client, kind: str, name: str, namespace: str, *, after: int, before: int, limit: int, with_status: bool
) -> Object:
    """The newest `limit` changes, the oldest of them first. `omitted` counts the status updates that were left out.

    `kind` is a word as kubectl accepts it. Raises LookupError for an unknown one, and the errors of `changes`.
    """
    found = await _kind(client, kind)
    resource = f"{found.plural}.{found.api_version.rpartition('/')[0]}".rstrip(".")
    namespace = namespace if found.namespaced else ""
    items, omitted, more = list[Object](), 0, False
    gaps: list[Object] | None = None
    for _ in range(_PAGES_MAX):
        page_limit = min(LIMIT_MAX, max(limit + 1, 200))
        page = await changes(client, namespace, resource, name, after=after, before=before, limit=page_limit)
        gaps, more = page["gaps"] if gaps is None else gaps, page["more"]
        for change in page["items"]:
            if len(items) == limit:
                more = True
                break
            before = change["revision"]
            if with_status or not _is_status_update(change):
                items.append(change)
            else:
                omitted += 1
        if len(items) == limit or not more:
            break
    # Nothing is missing from before the object was created, or from before the first change that is shown.
    floor = before if more or (items and items[-1]["type"] == "created") else 0
    about = {"kind": found.kind, "namespace": namespace, "name": name, "more": more, "omitted": omitted}
    return {**about, "gaps": [gap for gap in gaps or () if gap["toRevision"] >= floor], "items": items[::-1]}


def is_of_status(difference: Object) -> bool:
    return bool(re.match(r"status($|[.\[])", difference["path"]))


def _is_status_update(change: Object) -> bool:
    """A write to the status subresource can also change labels and annotations."""
    return change["subresource"] == "status" and all(map(is_of_status, change["changes"] or ()))


async def _kind(client: Client, word: str) -> Kind:
    for path in ("/api", "/apis"):
        code, _, body = await client.raw("GET", path, headers={"Accept": DISCOVERY})
        if code != 200:
            is_status = body.startswith(b"{")
            raise StatusError.from_status(orjson.loads(body) if is_status else {"message": f"GET {path}: {code}"})
        for group in orjson.loads(body).get("items") or ():
            for kind in kinds_of(group):
                if kind.is_named(word):
                    return kind
    raise LookupError(f"the server has no kind {word}: see `kajitori kubectl api-resources`")
