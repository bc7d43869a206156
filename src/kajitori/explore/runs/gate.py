"""Follows the operator's connections, and cuts them off from the moment at which its process is to be killed."""

import asyncio
from collections.abc import Coroutine
from typing import Any
from weakref import WeakSet

from kajitori.apiserver.http.disruption import drop_connection
from kajitori.apiserver.http.protocol import Application, HttpConnection
from kajitori.apiserver.requests.info import request_info
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import Request
from kajitori.explore.runs.writes import identify


class Gate:
    """`certificate` identifies the operator, in DER. Every other client is the test."""

    def __init__(self, certificate: bytes) -> None:
        self.has_connected = False
        self.leases: set[tuple[str, str]] = set()
        """The name and namespace of each Lease that the operator has written."""
        self.requested: set[tuple[str, str]] = set()
        """The verbs and paths that are no longer new for the current process."""
        self._certificate = certificate
        self._connections: WeakSet[HttpConnection] = WeakSet()
        self._killed: asyncio.Future[int] = asyncio.Future()
        """Done from the fault point until the next process starts. No request of the operator is served meanwhile."""

    def is_operator(self, request: Request) -> bool:
        return request.certificate == self._certificate

    def kill(self) -> None:
        if not self._killed.done():
            self._killed.set_result(0)

    def expect_new_process(self) -> asyncio.Future[int]:
        """Returns a future that is done when the new process is to be killed."""
        self.abort_connections()
        self.requested.clear()
        self._killed = asyncio.Future()
        return self._killed

    def abort_connections(self) -> None:
        for connection in list(self._connections):
            connection.abort()

    def around(self, application: Application) -> Application:
        def respond(request: Request) -> Coroutine[Any, Any, Response]:
            if not self.is_operator(request):
                return application(request)
            if isinstance(request.connection, HttpConnection):
                self._connections.add(request.connection)
            self.has_connected = True
            if self._killed.done():
                return drop_connection(request)
            if request.method != "GET":
                info = request_info(request.method, request.path, request.query)
                if info.resource == "leases":
                    self.leases.add((identify(request, info)[0].name, info.namespace))
            return application(request)

        return respond
