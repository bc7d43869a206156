"""The request pipeline: authentication, impersonation, authorization, priority and fairness, and dispatch."""

import asyncio
import base64
import itertools
import logging
import uuid
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from dataclasses import replace
from typing import Any

import orjson

from kajitori.api.errors import (
    BadRequest,
    InternalError,
    RequestEntityTooLarge,
    ServiceUnavailable,
    StatusError,
    Unauthorized,
)
from kajitori.api.protobuf.encoding import encode_protobuf
from kajitori.api.protobuf.numbers import message_of
from kajitori.api.registry import Registry
from kajitori.api.resource import Resource
from kajitori.api.values.go_durations import duration_ns
from kajitori.apiserver.authz.impersonation import asks_to_impersonate, impersonated
from kajitori.apiserver.extension import Extension
from kajitori.apiserver.flow.control import Flow, FlowControl
from kajitori.apiserver.flow.seated_stream import SEATED_FROM_BYTES, SeatedStream
from kajitori.apiserver.flow.write_turns import WriteTurns
from kajitori.apiserver.metrics.requests import ServerMetrics
from kajitori.apiserver.offload import NAMESPACE, Offloader
from kajitori.apiserver.requests.info import LONG_SUBRESOURCES, RequestInfo, attributes_of, request_info
from kajitori.apiserver.requests.interfaces import ANONYMOUS, Attributes, Credentials, User, Verdict, decided
from kajitori.apiserver.requests.negotiation import PROTOBUF, ProtobufWish, protobuf_wish
from kajitori.apiserver.requests.pretty_json import indented, read_by_people
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.rejections import forbidden
from kajitori.apiserver.requests.response import CONNECTION_TAKEN, JSON, Response
from kajitori.apiserver.requests.responses import status_response, with_warnings
from kajitori.apiserver.requests.types import Request, RequestContext
from kajitori.kit.clock import Clock
from kajitori.storage.interface import OutcomeUnknown, TooLarge, Unavailable

log = logging.getLogger(__name__)

Dispatch = Callable[[RequestInfo, RequestContext], Awaitable[Response]]
_MUTATING = frozenset(("create", "update", "patch", "delete", "deletecollection"))
_WIDE = frozenset(("list", "watch"))
_NAMES = f"Audit-Id: {str(uuid.uuid4())[:24]}".encode()
_numbers = itertools.count(1)
"""Names for requests that bring none: the beginning of a UUID, and the request's number in this process."""
_NOBODY: Mapping[str, str] = {}
_SOCKET_TOKEN = "base64url.bearer.authorization.k8s.io."


def credentials_of(request: Request, named: Mapping[str, str] = _NOBODY) -> Credentials:
    """The client certificate, and the bearer token of the header or, for browsers, of the WebSocket protocols. `named`
    are the headers by which an authenticating proxy names a user."""
    token = ""
    authorization = request.headers.get("authorization", "")
    if authorization[:7].lower() == "bearer ":
        token = authorization[7:].strip()
    elif protocols := request.headers.get("sec-websocket-protocol", ""):
        for protocol in protocols.split(","):
            if (text := protocol.strip()).startswith(_SOCKET_TOKEN):
                encoded = text[len(_SOCKET_TOKEN) :]
                try:
                    token = base64.urlsafe_b64decode(encoded + "=" * (-len(encoded) % 4)).decode("latin-1")
                except ValueError:
                    raise Unauthorized() from None
    if request.certificate is None:
        return Credentials(None, token)
    chain = request.connection.chain if request.connection is not None else ()
    return Credentials(request.certificate, token, chain, named)


class Pipeline:
    """Calling it serves a request; it raises nothing."""

    def __init__(
        self,
        registry: Registry,
        clock: Clock,
        metrics: ServerMetrics,
        flow: FlowControl,
        offloader: Offloader,
        dispatch: Dispatch,
    ) -> None:
        self._registry = registry
        self._clock = clock
        self._metrics = metrics
        self._flow = flow
        self._offloader = offloader
        self._turns = WriteTurns()
        self._dispatch = dispatch
        self.extension = Extension()
        self.header_lines = b""
        """For every response."""

    def __call__(self, request: Request) -> Coroutine[Any, Any, Response]:
        return self.respond(request, None)

    async def respond(self, request: Request, user: User | None) -> Response:  # noqa: C901
        """`user` is given for calls inside the process, which are authenticated already."""
        started_s = request.received_s = self._clock.monotonic()
        info = request_info(request.method, request.path, request.query)
        resource = self._registry.by_path(info.group, info.version, info.resource) if info.resource else None
        warnings: list[str] = []
        auditor = self.extension.auditor
        if auditor is not None and auditor.concerns(info):
            request.trail = auditor.begin(request)
        try:
            response = await self._serve(request, info, resource, user, warnings)
        except StatusError as error:
            response = status_response(error, request.headers.get("accept", ""))
        except TooLarge as error:
            response = status_response(RequestEntityTooLarge(str(error)))
        except Unavailable as error:
            # A write that may have been done already must not be repeated blindly.
            retry = None if isinstance(error, OutcomeUnknown) else {"retryAfterSeconds": 1}
            response = status_response(ServiceUnavailable(str(error), retry))
        except NotImplementedError as error:
            response = status_response(InternalError(f"Internal error occurred: {error}"))
        except asyncio.CancelledError:
            self._metrics.aborted(info, resource)
            raise
        except Exception as error:
            if _too_deep(error):
                response = status_response(BadRequest("the document is nested too deeply"))
            else:
                log.exception("%s %s failed", request.method, request.path)
                if request.trail is not None:
                    request.trail.panicked(error)
                response = status_response(InternalError("Internal error occurred: the server's log has the details"))
        trail, request.trail = request.trail, None  # as a cycle, they would keep the body until the next collection
        if trail is not None:
            response = trail.ended(response, info)
        if response is CONNECTION_TAKEN:
            return response
        needs_protobuf = response.protobuf or protobuf_wish(request.headers.get("accept", "")) is ProtobufWish.ONLY
        if needs_protobuf and info.subresource != "proxy":
            response = await self._offloader.run(len(response.body), in_protobuf, response)
        response.lines = request.response_lines + self.header_lines
        if trail is None and user is None:
            response.lines += _name_of(request)
        if warnings:
            response = with_warnings(response, warnings)
        if info.subresource != "proxy" and read_by_people(request):
            response = indented(response)
        self._metrics.observe(info, resource, response, self._clock.monotonic() - started_s)
        return response

    async def _serve(
        self, request: Request, info: RequestInfo, resource: Resource | None, user: User | None, warnings: list[str]
    ) -> Response:
        """Pass the request through the filters, each of which may reject it, and then to the handler of its verb."""
        _check_deadline(request, info)
        impersonates = user is None and asks_to_impersonate(request.headers)
        if user is None:
            user = await self._authenticate(request, warnings)
        _audit(request, info, user)  # before impersonation, so that the log names the real sender
        if impersonates:
            user = await self._impersonate(request, info, user)
        attributes = attributes_of(user, info, request.query)
        flow = self._classify(request, info, attributes)
        await self._authorize(request, attributes)
        context = RequestContext(request, user, attributes, resource, warnings)
        return await self._dispatch_with_fairness(info, context, flow)

    async def _authenticate(self, request: Request, warnings: list[str]) -> User:
        """Raises Unauthorized."""
        extension = self.extension
        named = {name: text for name, text in request.headers.items() if name.startswith(extension.user_headers)}
        credentials = credentials_of(request, named)
        user = extension.authenticator.known(credentials)
        if user is None:
            began_s = self._clock.monotonic()
            user = await extension.authenticator.authenticate(credentials)
            self._metrics.observe_authentication(self._clock.monotonic() - began_s)
            if user.warning:
                warnings.append(user.warning)
        if named:
            request.headers = {name: text for name, text in request.headers.items() if name not in named}
        paths = extension.anonymous_paths
        if paths is not None and user is ANONYMOUS and request.path not in paths:
            raise Unauthorized()
        return user

    async def _impersonate(self, request: Request, info: RequestInfo, sender: User) -> User:
        """The user that the sender acts as. Raises Forbidden."""
        attributes = attributes_of(sender, info, request.query)
        user, constraint = await impersonated(attributes, request.headers, self.extension.authorizer)
        if user is not sender:
            request.impersonator = sender
            if request.trail is not None:
                request.trail.log_impersonated_user(user, constraint)
        return user

    def _classify(self, request: Request, info: RequestInfo, attributes: Attributes) -> Flow:
        """The request's flow schema and priority level, which even a rejection names in its headers."""
        flow = self._flow.flow_of(attributes)
        if info.subresource not in LONG_SUBRESOURCES:
            request.response_lines = flow.lines
        return flow

    async def _authorize(self, request: Request, attributes: Attributes) -> None:
        """Raises Forbidden."""
        authorizer = self.extension.authorizer
        verdict, reason = authorizer.authorize(attributes)
        if verdict is Verdict.ASK:
            began_s = self._clock.monotonic()
            verdict, reason = await decided(authorizer, attributes)
            self._metrics.observe_authorization(self._clock.monotonic() - began_s)
        if request.trail is not None:
            request.trail.log_authorization(verdict, reason)
        if verdict is not Verdict.ALLOW:
            self._metrics.rejected("denied" if verdict is Verdict.DENY else "no-opinion")
            raise forbidden(attributes, reason)

    async def _dispatch_with_fairness(self, info: RequestInfo, context: RequestContext, flow: Flow) -> Response:
        """Wait for seats in the flow's priority level, and hold them while the handler runs. Streams take none."""
        if info.subresource in LONG_SUBRESOURCES:
            return await self._dispatch(info, context)
        resource, query = context.resource, context.request.query
        mutating = info.verb in _MUTATING
        width = self._flow.width_of(flow, resource, query) if info.verb in _WIDE and resource is not None else 1
        NAMESPACE.set(info.namespace)
        slots = flow.writes if mutating else None
        target = (info.namespace, info.resource)
        if slots and not slots.try_acquire(target, info.resource):
            await self._flow.wait_for_share(flow, target, info.resource)
        try:
            waited = None if self._flow.enter(flow, width, mutating) else await self._flow.wait(flow, width, mutating)
            try:
                if mutating and (turn := self._turns.wait()) is not None:
                    await turn
                response = await self._dispatch(info, context)
            except BaseException:
                self._flow.leave(flow, width, mutating, waited)
                raise
        finally:
            if slots:
                slots.release(target, info.resource)
        if response.document_bytes > SEATED_FROM_BYTES and response.stream is not None:
            response.stream = SeatedStream(self._flow, self._clock, flow, width, waited).over(response.stream)
        else:
            self._flow.leave(flow, width, mutating, waited, is_list=info.verb == "list")
        return response


def _check_deadline(request: Request, info: RequestInfo) -> None:
    """Watches and streams have none. Raises BadRequest."""
    if "timeout" in request.query.text and info.verb != "watch" and info.subresource not in LONG_SUBRESOURCES:
        _check_timeout(request.query)


def _audit(request: Request, info: RequestInfo, user: User) -> None:
    """Log the stage RequestReceived. The trail ends here if the audit policy omits the request."""
    if request.trail is not None and not request.trail.log_request_received(user, info):
        request.trail = None


def _name_of(request: Request) -> bytes:
    """Every request has a name that its client may choose, also where nothing is written down."""
    name = request.headers.get("audit-id")
    return f"Audit-Id: {name}\r\n".encode("latin-1", "replace") if name else b"%s%012x\r\n" % (_NAMES, next(_numbers))


def _too_deep(error: Exception) -> bool:
    """Python's own limit, or orjson's, which has no exception of its own for it."""
    return isinstance(error, RecursionError) or (isinstance(error, TypeError) and "Recursion limit" in str(error))


def _check_timeout(query: Query) -> None:
    """Rejects an invalid `?timeout=` before anything is done. Raises BadRequest in upstream's wording."""
    text = query.get("timeout")
    if not text:
        return
    try:
        duration_ns(text)
    except ValueError as error:
        raise BadRequest(f"invalid timeout specified in the request URL - {error}") from None


def in_protobuf(response: Response) -> Response:
    """A copy in protobuf. A document without such a form stays JSON: Go clients read what Content-Type says."""
    if response.protobuf:
        return replace(response, body=response.protobuf, content_type=PROTOBUF, end=b"")
    if response.content_type != JSON or not response.body:
        return response
    try:
        document = {"apiVersion": "v1", **orjson.loads(response.body)}  # the discovery of the core group names none
        if not message_of(document["apiVersion"], document["kind"]):
            return response
        return replace(response, body=encode_protobuf(document), content_type=PROTOBUF, end=b"")
    except ValueError, TypeError, KeyError, AttributeError:  # an aggregated server can respond with anything
        return response
