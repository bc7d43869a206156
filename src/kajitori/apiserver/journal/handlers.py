"""Serves the journal below /apis/journal.kajitori.io/v1."""

import re
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from functools import partial

import orjson

from kajitori.api.errors import BadRequest, TooManyRequests
from kajitori.api.kinds.journal import ACTOR_TYPES, CHANGE, ERASURE, GROUP, LIMIT_MAX, SNAPSHOT, VERSION
from kajitori.api.times import parse_timestamp
from kajitori.apiserver.journal import erasing, lookup
from kajitori.apiserver.journal.access import Access
from kajitori.apiserver.journal.blocks import Scope, kind_of
from kajitori.apiserver.journal.erasures import Erasure, request_erasure
from kajitori.apiserver.journal.reader import Detail, JournalReader, Window
from kajitori.apiserver.journal.recorder import Journal
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.rejections import method_not_allowed, no_such_resource
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import Handler, HandlerKey, RequestContext
from kajitori.apiserver.rest.backend import Backend
from kajitori.apiserver.store.documents import ROOT
from kajitori.kit.clock import Clock

QUERIES_MAX, QUERIES_OF_A_USER_MAX = 32, 8
"""Queries in progress. They share one thread with the recorder."""
_RESOURCE = re.compile(r"[a-z0-9][a-z0-9.-]{0,316}")
_NAME_MAX = 1024
_DETAILS: tuple[Detail, ...] = ("changes", "none", "states")


class JournalHandlers:
    def __init__(self, journal: Journal, backend: Backend) -> None:
        self._journal = journal
        self._backend = backend
        self._reader = JournalReader(journal, backend.cache)
        self._users: list[str] = []

    def handlers(self) -> Mapping[HandlerKey, Handler]:
        return {
            (GROUP, CHANGE.plural, ""): partial(self._serve, "list", self._changes),
            (GROUP, SNAPSHOT.plural, ""): partial(self._serve, "list", self._snapshot),
            (GROUP, ERASURE.plural, ""): partial(self._serve, "create", self._erase),
        }

    async def _serve(
        self, verb: str, respond: Callable[[RequestContext], Awaitable[bytes]], context: RequestContext
    ) -> Response:
        if context.attributes.version != VERSION:
            raise no_such_resource()
        if context.attributes.verb != verb:
            raise method_not_allowed()
        user = context.user.name
        if len(self._users) >= QUERIES_MAX or self._users.count(user) >= QUERIES_OF_A_USER_MAX:
            raise TooManyRequests("too many queries of the journal are under way: try again")
        self._users.append(user)
        try:
            return Response(200, await respond(context))
        finally:
            self._users.remove(user)

    async def _changes(self, context: RequestContext) -> bytes:
        selection = ("resource", "name", "after", "before", "sinceTime", "untilTime", "actor")
        query = _known(context.query, *selection, "limit", "order", "detail")
        since_s, until_s = _time_s(query, "sinceTime"), _time_s(query, "untilTime")
        window = Window(
            after=_number(query, "after", 0, lookup.NEWEST) or 0,
            before=_number(query, "before", 0, lookup.NEWEST) or lookup.NEWEST,
            limit=_number(query, "limit", 1, LIMIT_MAX) or 100,
            oldest_first=_choice(query, "order", ("newest", "oldest")) == "oldest",
            detail=_choice(query, "detail", _DETAILS),
            actor=_choice(query, "actor", ACTOR_TYPES) if query.get("actor") else "",
        )
        access = Access(self._backend, context)
        scope, revision = await self._scope(context, access, with_current=False)
        if since_s is not None:
            window = replace(window, after=max(window.after, await self._revision_at(since_s)))
        if until_s is not None:
            window = replace(window, before=min(window.before, await self._revision_at(until_s) + 1))
        return await self._reader.changes(scope, window, revision, access)

    async def _snapshot(self, context: RequestContext) -> bytes:
        query = _known(context.query, "resource", "revision", "time")
        revision, time_s = _number(query, "revision", 1, lookup.NEWEST), _time_s(query, "time")
        if not context.namespace or (revision is None) == (time_s is None):
            raise BadRequest("a snapshot needs a namespace, and either `revision` or `time`")
        access = Access(self._backend, context)
        scope, newest = await self._scope(context, access, with_current=True)
        if revision is None:
            revision = min(await self._revision_at(time_s or 0.0), newest)
        elif revision > newest:
            raise BadRequest(f"revision {revision} is ahead of the current one, {newest}")
        return await self._reader.snapshot(scope, revision, newest, access)

    async def _revision_at(self, time_s: float) -> int:
        return await self._journal.call(lookup.revision_at, self._journal.file, time_s)

    async def _erase(self, context: RequestContext) -> bytes:
        """The object is in the query, which the audit log records."""
        resource, name = _object_to_erase(context, self._backend)
        storage, now_s = self._backend.storage, self._journal.now_s()
        await self._backend.cache.caught_up()
        wanted = Erasure(await self._journal.flush(), now_s, context.namespace, kind_of(resource), name)
        has_match = await self._journal.call(erasing.has_match, self._journal.file, wanted)
        # It is requested also without a match, because the journal of another server may reach further back.
        until = await request_erasure(storage, context.namespace, kind_of(resource), name, now_s)
        await self._backend.cache.caught_up()
        await self._journal.flush()
        about = {"resource": resource, "namespace": context.namespace, "name": name}
        return orjson.dumps({**about, "revision": until, "matched": has_match})

    async def _scope(self, context: RequestContext, access: Access, *, with_current: bool) -> tuple[Scope, int]:
        """The query's objects that the user may see, and the newest revision. `with_current` includes the kinds of
        existing objects that have no entries."""
        (resource, name), namespace = _object(context.query), context.namespace
        cache = self._backend.cache
        await cache.caught_up()
        revision = await self._journal.flush()
        if resource:
            return await access.of_kind(kind_of(resource), name), revision
        kinds = await self._journal.call(lookup.kinds, self._journal.file, namespace or None)
        if with_current:
            kinds |= {each.prefix[len(ROOT) : -1] for each in cache.kinds() if each.count(namespace)}
        return await access.of_kinds(kinds), revision


def handlers_without_journal(backend: Backend, clock: Clock) -> Mapping[HandlerKey, Handler]:
    """Such a server still accepts erasures, because nodes keep logs, and other servers may have a journal."""

    async def erase(context: RequestContext) -> Response:
        if context.attributes.verb != "create":
            raise method_not_allowed()
        resource, name = _object_to_erase(context, backend)
        until = await request_erasure(backend.storage, context.namespace, kind_of(resource), name, clock.now())
        about = {"resource": resource, "namespace": context.namespace, "name": name}
        return Response(200, orjson.dumps({**about, "revision": until, "matched": False}))

    return {(GROUP, ERASURE.plural, ""): erase}


def _object_to_erase(context: RequestContext, backend: Backend) -> tuple[str, str]:
    resource, name = _object(_known(context.query, "resource", "name"))
    if not resource:
        raise BadRequest("an erasure needs the parameter `resource`, like configmaps or deployments.apps")
    for each in backend.registry:
        # Such a request would match no write, and still report success.
        if each.qualified_name == resource and each.namespaced != bool(context.namespace):
            raise BadRequest(f"an erasure of {resource} needs {'a' if each.namespaced else 'no'} namespace")
    return resource, name


def _known(query: Query, *names: str) -> Query:
    for name in query.values.keys() - {*names, "timeout", "pretty"}:
        raise BadRequest(f"unknown parameter {name!r}: choose from {', '.join(names)}")
    return query


def _object(query: Query) -> tuple[str, str]:
    resource, name = query.get("resource"), query.get("name")
    if (resource or name) and not _RESOURCE.fullmatch(resource):
        raise BadRequest(f"resource {resource!r}: must be a plural with its group, like pods or deployments.apps")
    if "/" in name or len(name) > _NAME_MAX:
        raise BadRequest(f"name {name[:_NAME_MAX]!r}: may not contain '/', or be longer than {_NAME_MAX} characters")
    return resource, name


def _time_s(query: Query, name: str) -> float | None:
    try:
        return parse_timestamp(text) if (text := query.get(name)) else None
    except ValueError:
        raise BadRequest(f"{name} {query.get(name)!r}: must be RFC 3339, like 2026-01-31T12:00:00Z") from None


def _number(query: Query, name: str, least: int, most: int) -> int | None:
    if not (text := query.get(name)):
        return None
    if not re.fullmatch(r"[0-9]{1,19}", text) or not least <= int(text) <= most:
        raise BadRequest(f"{name} {text!r}: must be a number from {least} to {most}")
    return int(text)


def _choice[T: str](query: Query, name: str, choices: tuple[T, ...]) -> T:
    """The first choice is the default."""
    text = query.get(name) or choices[0]
    for choice in choices:
        if choice == text:
            return choice
    raise BadRequest(f"{name} {text!r}: choose from {', '.join(choices)}")
