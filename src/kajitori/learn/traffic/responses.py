"""The outcomes of simulated requests. Pure."""

import random
from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Literal


class Fault(StrEnum):
    """Why there is no HTTP response. The values are shown in the page."""

    UNKNOWN_HOST = "UnknownHost"
    NO_CONNECTION = "ConnectionRefused"
    TIMEOUT = "Timeout"
    NOT_SIMULATED = "NotSimulated"


@dataclass(frozen=True, slots=True)
class Response:
    """With a `fault`, `status` is 0. `reason` explains an error in the cluster's terms, which a real client cannot."""

    status: int = 0
    body: str = ""
    pod: str = ""
    fault: Fault | None = None
    reason: str = ""


def failed(fault: Fault, reason: str) -> Response:
    return Response(fault=fault, reason=reason)


@dataclass(frozen=True, slots=True)
class Destination:
    """`responses` has one entry for each endpoint that a request may reach, or one for an error on the way."""

    responses: Sequence[Response]
    balancing: Literal["random", "round-robin", "sticky"] = "random"
    notes: Sequence[str] = ()

    def send(self, count: int, rng: random.Random) -> list[Response]:
        """A Service chooses at random, as its nftables rules do, and Envoy takes turns."""
        if self.balancing == "random":
            return rng.choices(self.responses, k=count)
        if self.balancing == "sticky":
            return [self.responses[0]] * count
        first = rng.randrange(len(self.responses))
        return [self.responses[(first + number) % len(self.responses)] for number in range(count)]
