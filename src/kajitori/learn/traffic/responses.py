"""Simulated requests and their outcomes. Pure."""

import random
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Literal, Protocol

from kajitori.api.objects.network_failures import FailureType
from kajitori.learn.traffic.sockets import Socket
from kajitori.why.http_request import HttpRequest

CONNECT = "CONNECT"
"""The method of a request that only opens a connection."""
Endpoint = tuple[str, int]


class Fault(StrEnum):
    """Why there is no HTTP response. The values are shown in the page."""

    UNKNOWN_HOST = "UnknownHost"
    NO_CONNECTION = "ConnectionRefused"
    TIMEOUT = "Timeout"
    EMPTY = "EmptyReply"
    NOT_SIMULATED = "NotSimulated"


@dataclass(frozen=True, slots=True)
class Response:
    """With a `fault`, `status` is 0. `reason` explains an error in the cluster's terms, which a real client cannot."""

    status: int = 0
    body: str = ""
    pod: str = ""
    fault: Fault | None = None
    reason: str = ""
    headers: tuple[tuple[str, str], ...] = ()
    handover: Handover | None = None
    """If set, this only stands for the response of a container in the playground."""
    server: str = ""
    """The pod or other container of the playground that has responded, as `KIND/NAME`."""
    failure: FailureType | None = None
    """How the client's node would record the fault, if it would."""

    def header(self, name: str) -> str:
        """For a name in lower case; empty if there is none."""
        return next((text for each, text in self.headers if each.lower() == name), "")


@dataclass(frozen=True, slots=True)
class Handover:
    namespace: str
    ip: str
    port: int
    is_proxied: bool
    path: str = ""
    """Only if an Ingress has rewritten it."""
    client: str = ""
    """Only if a node has replaced the source address with its own."""


@dataclass(frozen=True, slots=True)
class Request:
    """The names of `headers` are in lower case."""

    url: HttpRequest
    method: str = "GET"
    headers: Mapping[str, str] = field(default_factory=dict)
    body: str = ""
    client: str = "127.0.0.1"
    hops: int = 0
    """The number of servers that have passed it on."""
    socket: Socket | None = None
    """With `CONNECT`: the server's end, if the client has data to exchange."""
    is_untrusted: bool = False
    """Whether a page or a script sends it from the terminal's own computer."""

    @property
    def target(self) -> str:
        return self.url.path + (self.url.query and f"?{self.url.query}")


Listener = Callable[[Request], Awaitable[Response]]


class Network(Protocol):
    """The network as a terminal or a pod sees it."""

    @property
    def listeners(self) -> dict[int, Listener]:
        """The servers on localhost, by port."""

    def address_of(self, host: str) -> str:
        """Empty if it is unknown."""

    async def send(self, request: Request, count: int = 1) -> Destination:
        """Has `count` responses. Raises WhyError, StatusError and Disconnected."""


def failed(fault: Fault, reason: str, failure: FailureType | None = None) -> Response:
    return Response(fault=fault, reason=reason, failure=failure)


@dataclass(frozen=True, slots=True)
class Affinity:
    """The session affinity of a Service. `endpoints` has one entry for each response of its destination."""

    service_port: str
    timeout_s: int
    endpoints: Sequence[Endpoint]


@dataclass(frozen=True, slots=True)
class Destination:
    """`responses` has one entry for each endpoint that a request may reach, or one for an error on the way."""

    responses: Sequence[Response]
    balancing: Literal["random", "round-robin"] = "random"
    notes: Sequence[str] = ()
    affinity: Affinity | None = None
    """Only a `Balancer` applies it."""

    def send(self, count: int, rng: random.Random) -> list[Response]:
        """A Service chooses at random, as its nftables rules do, and Envoy takes turns."""
        if self.balancing == "random":
            return rng.choices(self.responses, k=count)
        first = rng.randrange(len(self.responses))
        return [self.responses[(first + number) % len(self.responses)] for number in range(count)]
