"""Creates that equal an earlier one: the pods of a ReplicaSet differ in name, uid and time alone.

A create with a generated name is remembered by its body, together with the bytes that all defaults, plugins and checks
made of it. The next equal request of the same user gets these bytes with a name, a uid and a time of its own, as long
as no stored object has changed that had influenced an admission plugin.
"""

from collections.abc import Sequence
from operator import attrgetter
from typing import NamedTuple, TypeGuard

from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.apiserver.requests.interfaces import AdmissionPlugin, AdmissionRequest, RepeatingPlugin, User
from kajitori.apiserver.requests.types import RequestContext
from kajitori.apiserver.store.documents import encode
from kajitori.apiserver.watch_cache.cache import WatchCache
from kajitori.apiserver.watch_cache.kind_cache import KindCache
from kajitori.kit import shortcuts
from kajitori.kit.cache import BoundedCache

_last_change = attrgetter("revision")
_ENTRIES_MAX, _BYTES_MAX = 512, 8192

_Key = tuple[Resource | None, str, str, str, str, bytes]


def _key(context: RequestContext) -> _Key | None:
    """Return the cache key of a create request: every input that determines the object and its field manager.

    Returns None for a request that must not be copied, because it is audited or too large.
    """
    if context.request.trail is not None:
        return None
    headers = context.headers
    agent, content_type = headers.get("user-agent", ""), headers.get("content-type", "")
    query, body = context.query.text, context.body
    if len(body) + len(query) + len(agent) + len(content_type) > _BYTES_MAX:
        return None
    return context.resource, context.namespace, query, agent, content_type, body


class Original(NamedTuple):
    """The result of a create, from which the objects of identical requests are copied.

    `template` is the stored JSON with placeholders for the name, uid and time, and `object` is its decoded form.
    `rests_on` has the caches of the kinds that admission has read. The result is valid until one of them changes after
    revision `since`.
    """

    template: bytes
    object: Object
    user: User
    plugins: tuple[RepeatingPlugin, ...]
    rests_on: tuple[KindCache, ...]
    since: int

    def holds_for(self, user: User) -> bool:
        """Whether this user may get a copy: it is the same user, and no kind that admission read has changed."""
        if self.user is not user and self.user != user:
            return False
        newest_change = max(map(_last_change, self.rests_on), default=0)  # a revision, as `since` is
        return newest_change <= self.since

    def value(self, name: str, uid: str, now: str) -> bytes:
        """The bytes to store for a copy."""
        return self.template % {b"name": name.encode(), b"uid": uid.encode(), b"now": now.encode()}

    def copy(self, name: str, uid: str, now: str) -> Object:
        """Return the decoded object with another name, uid and time. It shares parts, so do not modify it."""
        metadata = {**self.object["metadata"], "name": name, "uid": uid, "creationTimestamp": now}
        if owned := metadata.get("managedFields"):
            metadata["managedFields"] = [{**entry, "time": now} for entry in owned]
        return {**self.object, "metadata": metadata}


class Copies:
    """The outcomes of recent creates. Audited requests get no copy, because the audit log shows each step."""

    def __init__(self) -> None:
        self._originals: BoundedCache[_Key, Original] = BoundedCache(
            shortcuts.cache_size("copied-creates", _ENTRIES_MAX)
        )

    def __len__(self) -> int:
        return len(self._originals)

    def original(self, context: RequestContext) -> Original | None:
        """Return the remembered result of an identical create; None if there is none, or it is no longer valid."""
        if (key := _key(context)) is None:
            return None
        remembered = self._originals.get(key)
        return remembered if remembered is not None and remembered.holds_for(context.user) else None

    def learn(
        self,
        context: RequestContext,
        request: AdmissionRequest,
        admission: Sequence[AdmissionPlugin],
        cache: WatchCache,
        since: int,
    ) -> None:
        """Remember the result of a create (`request.object`), if later identical requests can safely get a copy of it.

        That requires every admission plugin to name the kinds that its decision depends on. Custom resources are never
        remembered, because their CRDs change; nor are kinds that are stored in another version or have raw
        extensions.
        """
        created, resource = request.object, request.resource
        if (
            created is None
            or resource.schema is not None
            or resource.stored_as is not None
            or resource.has_raw_extensions
        ):
            return
        # A copy is always stored and gets no warnings, so a dry run or a request with warnings must not be copied.
        if request.dry_run or context.warnings or (key := _key(context)) is None:
            return
        value = encode(resource, created)
        if len(value) > _BYTES_MAX or (template := _template(value, created["metadata"])) is None:
            return
        # A single plugin that cannot repeat its decision for a copy rules copies out.
        plugins = tuple([plugin for plugin in admission if _can_repeat(plugin)])
        if len(plugins) != len(admission):
            return
        kinds = set[Resource]()
        for plugin in plugins:
            if (kinds_read := plugin.rests_on(request)) is None:
                return
            kinds.update(kinds_read)
        # The original is valid only until an object of one of these kinds changes.
        rests_on = tuple([cache.kind(kind) for kind in kinds])
        self._originals[key] = Original(template, created, context.user, plugins, rests_on, since)


def _can_repeat(plugin: AdmissionPlugin) -> TypeGuard[RepeatingPlugin]:
    """Whether the plugin is a RepeatingPlugin. Unlike `isinstance`, `issubclass` caches a negative result too."""
    return issubclass(type(plugin), RepeatingPlugin)


def _template(value: bytes, metadata: Object) -> bytes | None:
    """The document as a `%` template with placeholders for the name, the uid and the time.

    None if one of these values also occurs elsewhere in it, where a copy must not replace it.
    """
    name, uid, now = (metadata[field].encode() for field in ("name", "uid", "creationTimestamp"))
    owned = metadata.get("managedFields") or ()
    if not all(entry.get("time") == metadata["creationTimestamp"] for entry in owned):
        return None
    # The time occurs once as the creationTimestamp, and once in each entry of managedFields.
    if (value.count(name), value.count(uid), value.count(now)) != (1, 1, 1 + len(owned)):
        return None
    template = value.replace(b"%", b"%%")
    return template.replace(name, b"%(name)b").replace(uid, b"%(uid)b").replace(now, b"%(now)b")
