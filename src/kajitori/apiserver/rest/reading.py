"""Get, list and watch: from memory, at least as new as the request wants it."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import lru_cache

import orjson

from kajitori.api import selectable
from kajitori.api.errors import BadRequest, Timeout, TooManyRequests
from kajitori.api.kinds.core import NODE
from kajitori.api.kinds.networking import INGRESS_CLASS
from kajitori.api.meta import Object
from kajitori.api.objects.forwarded_ports import INGRESS_PORTS, HostAddresses
from kajitori.api.objects.ingresses import class_names
from kajitori.api.resource import Resource
from kajitori.api.selectors import parse_field_selector, parse_label_selector
from kajitori.apiserver.requests.negotiation import Accepted, Form, ProtobufWish, accepted, accepted_of_watch
from kajitori.apiserver.requests.pretty_json import INDENTED_BYTES_MAX, read_by_people
from kajitori.apiserver.requests.response import Response, Source
from kajitori.apiserver.requests.responses import stored_response
from kajitori.apiserver.requests.types import RequestContext
from kajitori.apiserver.rest import conversion, protobuf_watch
from kajitori.apiserver.rest.backend import Backend, not_found
from kajitori.apiserver.rest.conversion_watch import ConvertingWatch, framed
from kajitori.apiserver.rest.list_pages import ListPage, as_new_as, is_exact_by_limit, parse_revision, read_page
from kajitori.apiserver.rest.list_stream import STREAMED_FROM_BYTES, bodies_to_list, can_stream, streamed_list
from kajitori.apiserver.rest.options import ListOptions, list_options
from kajitori.apiserver.rest.protobuf_objects import (
    FRAME_BYTES_PER_TURN,
    ObjectFrames,
    notice_frame,
    protobuf_list,
    wish_for_objects,
)
from kajitori.apiserver.rest.protobuf_watch import ProtobufWatch
from kajitori.apiserver.rest.raw_bytes import response_with_raw_bytes
from kajitori.apiserver.rest.rendering import (
    bytes_to_render,
    entry_in_version,
    event_encoder,
    event_form,
    list_response,
    object_response,
)
from kajitori.apiserver.rest.working_memory import DECODED, is_budgeted, reserved
from kajitori.apiserver.store.documents import in_version, stored_resource
from kajitori.apiserver.watch_cache.broadcast import Line, plain_line
from kajitori.apiserver.watch_cache.entry import CachedEvent, Entry, event_line
from kajitori.apiserver.watch_cache.kind_cache import KindCache, TooOld
from kajitori.apiserver.watch_cache.selection import Selection
from kajitori.apiserver.watch_cache.stream import WatchStream
from kajitori.upstream.features import enabled

_YAML_MEMORY_FACTOR = 40
"""Bytes in memory for each stored byte while it is rendered as YAML."""
_REJECTION = "field label not supported: {}"
REJECTION_BY_NAME = '"{}" is not a known field selector: only "metadata.name", "metadata.namespace"'
"""The rejection by built-in kinds without selectable fields of their own."""
_SHOWN_ON_HOST = ("ingresses.networking.k8s.io", "gateways.gateway.networking.k8s.io")


async def get(backend: Backend, context: RequestContext) -> Response:
    """Handle a GET of one object, from the watch cache. Raises NotFound."""
    resource = context.resource
    assert resource is not None
    accept = accepted(context.headers.get("accept", ""))
    query = context.query
    if query.flag("export"):
        raise BadRequest("the export parameter, deprecated since v1.14, is no longer supported")
    wanted = query.get("resourceVersion")
    # Without a resourceVersion, a cache that has every committed write needs no wait.
    if wanted or not backend.cache.is_caught_up:
        await as_new_as(backend, wanted)
    name = context.name
    key = f"{context.namespace}/{name}" if resource.namespaced else name
    entry = backend.cache.kind(resource).get(key)
    if entry is None:
        raise not_found(resource, name)
    if resource.has_raw_extensions and accept.plain:
        header = context.headers.get("accept", "")
        return await backend.offloader.run(len(entry.body), response_with_raw_bytes, resource, entry.body, header)
    if resource.conversion is not None:
        (body,) = await conversion.entries_in_version(resource, [entry])
    else:
        body = entry_in_version(resource, entry)
    include = query.get("includeObject", "Metadata")
    if accept.plain:
        return stored_response(body)
    accept = _with_hosts(accept, resource, backend)
    now_s = backend.clock.now()
    return await backend.offloader.run(len(body), object_response, resource, body, accept, now_s, include=include)


def _with_hosts(accept: Accepted, resource: Resource, backend: Backend) -> Accepted:
    """Let a table of Ingresses or Gateways look up the host's addresses, which may change during a watch."""
    if accept.form is not Form.TABLE or resource.qualified_name not in _SHOWN_ON_HOST:
        return accept
    nodes = backend.cache.kind(NODE)
    keys = [each.name for each in nodes.range() if INGRESS_PORTS.encode() in each.body]
    classes = backend.cache.kind(INGRESS_CLASS).range() if resource.kind == "Ingress" else ()
    own_classes = class_names(orjson.loads(each.body) for each in classes)
    parse = lru_cache(1)(lambda *bodies: HostAddresses(map(orjson.loads, bodies), own_classes))
    return accept._replace(hosts=lambda: parse(*(each.body for each in map(nodes.get, keys) if each)))


async def read_object(backend: Backend, context: RequestContext) -> Object:
    """The newest state as an object. Raises NotFound."""
    resource = context.resource
    assert resource is not None
    await backend.cache.caught_up()
    key = f"{context.namespace}/{context.name}" if resource.namespaced else context.name
    entry = backend.cache.kind(resource).get(key)
    if entry is None:
        raise not_found(resource, context.name)
    if resource.conversion is not None:
        (body,) = await conversion.entries_in_version(resource, [entry])
        return orjson.loads(body)  # type: ignore[no-any-return]
    return in_version(resource, entry.copy())


def selection_of(resource: Resource, context: RequestContext, options: ListOptions) -> Selection:
    """The objects that a list or a watch asks for, by its path and its selectors.

    Raises BadRequest for a selector that is malformed or names a field that cannot be selected by.
    """
    labels, fields = parse_label_selector(options.label_selector), parse_field_selector(options.field_selector)
    if not fields.empty:
        stored_names = resource.stored_field_names
        is_custom = resource.schema is not None
        # A custom resource, or a version that renames fields, lists its own. Others have those of the stored version.
        lists_own_fields = stored_names or is_custom
        known = {"metadata.name", *(stored_names if lists_own_fields else stored_resource(resource).selectable_fields)}
        known -= selectable.too_new(resource.qualified_name)
        # A built-in kind without selectable fields gets upstream's default rule, which allows the namespace too.
        has_only_name = not is_custom and known == {"metadata.name"}
        if resource.namespaced or has_only_name:
            known |= {"metadata.namespace"}
        fields.check(known, resource.selector_refusal or (REJECTION_BY_NAME if has_only_name else _REJECTION))
        fields = fields.renamed(stored_names)
    # A selector that requires one namespace narrows the request just as a namespace in the path does.
    namespace = ""
    if resource.namespaced:
        namespace = context.namespace or fields.required("metadata.namespace") or ""
    # A watch can name one object in its path. If the field selector names it too, the selector alone is enough.
    name = context.name if context.attributes.verb == "watch" else ""
    if name and options.field_selector:
        selected_name = fields.required("metadata.name")
        if selected_name == name:
            name = ""
        elif selected_name is not None:
            raise BadRequest("fieldSelector metadata.name doesn't match requested name")
    return Selection(namespace, name, labels, fields)


async def list_objects(backend: Backend, context: RequestContext) -> Response:
    """Handle a GET of a collection: respond with one page of the selected objects."""
    resource = context.resource
    assert resource is not None
    accept = accepted(context.headers.get("accept", ""), lists=True)
    accept = _with_hosts(accept, resource, backend)
    options = list_options(context.query)
    selection = selection_of(resource, context, options)
    async with reserved(backend, context, _bytes_to_copy(backend, resource, options)):
        page = await shown_page(backend, resource, selection, options)
    include = context.query.get("includeObject", "Metadata")
    if wish_for_objects(context) is not ProtobufWish.NONE:
        backend.idle_encoder.note_read(resource, selection)
    return await respond_with_list(backend, context, page, accept, include)


def _bytes_to_copy(backend: Backend, resource: Resource, options: ListOptions) -> int:
    """Estimate the memory that a list needs for objects that it cannot share with the watch cache.

    Those are objects that a webhook converts, or that are read from the datastore at an exact revision. The estimate
    uses the average size of the kind's current objects.
    """
    is_exact = options.resource_version_match == "Exact" or options.continue_token or is_exact_by_limit(options)
    if resource.conversion is None and not is_exact:
        return 0
    kind = backend.cache.kind(resource)
    listed = min(options.limit or len(kind), len(kind))
    return kind.size_bytes * listed // max(len(kind), 1)


async def respond_with_list(
    backend: Backend, context: RequestContext, page: ListPage, accept: Accepted, include: str
) -> Response:
    """The response with these objects as a list, which is streamed if it is large.

    Raises TooManyRequests for a large list when the memory budget is exhausted. The response to a deletecollection is
    never rejected, because its objects have been deleted already.
    """
    resource = context.resource
    assert resource is not None
    now_s = backend.clock.now()
    metadata = page.metadata
    size = sum([len(entry.body) for entry in page.entries])
    is_read = context.attributes.verb == "list"
    if _is_list_in_protobuf(context, size):
        return await protobuf_list(backend, context, page, size)
    if size > STREAMED_FROM_BYTES and can_stream(resource, accept) and not _is_needed_whole(context, size):
        if is_read and is_budgeted(context):
            backend.budget.admit()
        response = streamed_list(backend.offloader, resource, page.entries, metadata, accept, now_s, include)
        # Objects that the watch cache holds too cost no extra memory until it replaces them. Others count in full.
        if not (page.is_cached and is_read):
            response.held_bytes = size
        else:
            response.retains = backend.cache.kind(resource).retention(size, len(page.entries))
        return response
    # Plain JSON is only copied. Any other form is decoded first, which takes several times the stored size.
    memory_factor = _YAML_MEMORY_FACTOR if accept.yaml else DECODED
    needed = size if accept.plain else size * memory_factor
    async with reserved(backend, context, needed if is_read else 0):
        bodies = await bodies_to_list(backend.offloader, resource, page.entries, accept)
        work = bytes_to_render(resource, bodies, accept)
        return await backend.offloader.run(work, list_response, resource, bodies, metadata, accept, now_s, include)


def _is_list_in_protobuf(context: RequestContext, size: int) -> bool:
    """Whether a list of `size` stored bytes is sent as whole objects in protobuf."""
    trail = context.request.trail
    if trail is not None and trail.shows_bodies and size <= INDENTED_BYTES_MAX:
        return False  # the audit log needs JSON, which the pipeline converts afterwards if it must
    return wish_for_objects(context) is not ProtobufWish.NONE


def _is_needed_whole(context: RequestContext, size: int) -> bool:
    """Whether the response cannot be streamed: it is for a HEAD request, or will be indented or audited."""
    request = context.request
    is_logged = request.trail is not None and request.trail.shows_bodies
    if context.method == "HEAD":
        return True
    # A very large list is streamed anyway: it is not indented, and its audit event lacks the body.
    return size <= INDENTED_BYTES_MAX and (is_logged or read_by_people(request))


async def shown_page(backend: Backend, resource: Resource, selection: Selection, options: ListOptions) -> ListPage:
    """Return the listed objects for `respond_with_list`.

    For a kind with a conversion webhook, the objects are converted. If the field selector can only be checked after
    that, `limit` is ignored, because it would count objects that are then filtered out.
    """
    if resource.conversion is None:
        return await read_page(backend, resource, selection, options)
    fields = conversion.own_fields(selection)
    if not fields.empty:
        options = replace(options, limit=0)
    page = await read_page(backend, resource, conversion.by_index(selection), options)
    shown = zip(page.entries, await conversion.entries_in_version(resource, page.entries), strict=True)
    entries = [entry.with_body(body) for entry, body in shown if conversion.matches(resource, fields, body)]
    return ListPage(entries, page.metadata, is_cached=False)


async def watch(backend: Backend, context: RequestContext) -> Response:
    """Handle a watch request: respond with a stream of events, in the form that the client accepts."""
    resource = context.resource
    assert resource is not None
    accept = accepted_of_watch(context.headers.get("accept", ""))
    accept = _with_hosts(accept, resource, backend)
    options = list_options(context.query, watch=True)
    include = context.query.get("includeObject", "Metadata")
    selection = selection_of(resource, context, options)
    if resource.conversion is not None:
        # The inner watch yields stored objects. The outer one converts them, and then applies the field selector.
        # `bytes` returns an object unchanged.
        show = bytes if accept.form is Form.OBJECT else event_form(resource, accept, backend.clock.now, include)
        find = backend.cache.kind(resource).get
        converted = ConvertingWatch(resource, conversion.own_fields(selection), show, find)
        inner = await open_watch(backend, resource, conversion.by_index(selection), options, framed)
        return _stream(backend, context, accept, inner, converted.over(inner))
    # A WebSocket carries the events as text.
    if wish_for_objects(context) is not ProtobufWish.NONE and "upgrade" not in context.headers:
        backend.idle_encoder.note_read(resource, selection)
        frames = ObjectFrames(resource)
        stream = await open_watch(backend, resource, selection, options, frames, notice_line=notice_frame)
        response = _stream(backend, context, Accepted(), stream, stream)
        return replace(response, content_type=protobuf_watch.CONTENT_TYPE, bytes_per_turn=FRAME_BYTES_PER_TURN)
    line, bookmark_line = event_encoder(resource, accept, backend.clock.now, include)
    stream = await open_watch(backend, resource, selection, options, line, bookmark_line)
    return _stream(backend, context, accept, stream, stream)


def _stream(
    backend: Backend, context: RequestContext, accept: Accepted, watch: WatchStream, source: Source
) -> Response:
    """The response that sends the events of `watch` through `source`. Raises TooManyRequests."""
    # A watch that begins with many objects is admitted like a large list.
    if watch.backlog_bytes > STREAMED_FROM_BYTES and is_budgeted(context):
        try:
            backend.budget.admit()
        except TooManyRequests:
            watch.stop()
            raise
    compresses = (
        watch.is_watch_list and "gzip" in context.headers.get("accept-encoding", "") and enabled("WatchListCompression")
    )
    return Response(
        content_type=protobuf_watch.CONTENT_TYPE if accept.protobuf else accept.content_type,
        source=ProtobufWatch(source) if accept.protobuf else source,
        retains=watch.retained,
        compresses_source=compresses,
    )


async def open_watch(
    backend: Backend,
    resource: Resource,
    selection: Selection,
    options: ListOptions,
    line: Line = plain_line,
    bookmark_line: Callable[[bytes], bytes] | None = None,
    notice_line: Callable[[str, bytes], bytes] = event_line,
) -> WatchStream:
    """Start a watch at the requested resourceVersion, and return its stream.

    If that revision is too old, the stream sends a 410 error event, as upstream does. It also does so if the revision
    is in the future and does not arrive in time, as after the store was replaced: the client then lists again, whereas
    upstream would leave it waiting.
    """
    kind = backend.cache.kind(resource)
    version = options.resource_version
    sends_existing = options.send_initial_events
    if sends_existing is None:
        sends_existing = version in ("", "0")
    if version not in ("", "0"):
        after = parse_revision(version)
    else:
        if version == "":
            await backend.cache.caught_up()
        after = backend.cache.revision
    expiry_message = ""
    backlog: Sequence[Entry | tuple[CachedEvent, str]] = ()
    try:
        if after > backend.cache.revision:
            await backend.cache.reached(after)
        if not sends_existing:
            await backend.cache.load_history(kind, after)
        backlog = _existing(kind, selection) if sends_existing else _missed(kind, selection, after)
    except (TooOld, Timeout) as error:
        expiry_message = str(error)
    if backend.cache.existing(kind.prefix) is not kind:
        expiry_message = "the CustomResourceDefinition was deleted"
    # Nothing may be awaited between taking the backlog and this, or the events in between would be lost.
    stream = WatchStream(
        backend.cache,
        kind,
        resource,
        selection,
        backend.clock,
        backlog=backlog,
        line=line,
        # The default is random, so that clients that connected together do not all reconnect together.
        timeout_s=float(options.timeout_s or backend.watch_timeout_s * (1 + backend.rng.random())),
        bookmarks=options.bookmarks,
        initial_end=bool(options.send_initial_events) and options.bookmarks,
        bookmark_line=bookmark_line,
        notice_line=notice_line,
    )
    if expiry_message:
        stream.expire(expiry_message)
    return stream


def _existing(kind: KindCache, selection: Selection) -> list[Entry]:
    return list(selection.among(kind.range(selection.namespace, labels=selection.labels)))


def _missed(kind: KindCache, selection: Selection, after: int) -> list[tuple[CachedEvent, str]]:
    """The events after a revision that concern the selection, each with its type for it. Raises TooOld."""
    return [(event, type) for event in kind.since(after) if (type := selection.classify(event))]
