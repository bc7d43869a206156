"""What a check reports: which of its cases it has seen, with the evidence, the time, and the call or port concerned.

An observation has no field for certainty or rank. Its case, in `cases`, says what was seen and what links that to a
failure, and `decision` says what that amounts to.
"""

import math
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import NamedTuple

from kajitori.api.times import parse_timestamp
from kajitori.why.explanation import Category, Evidence, Ref
from kajitori.why.facts.rbac import Request
from kajitori.why.facts.status import GRACE_S
from kajitori.why.gate.risks import Risk
from kajitori.why.repairs import Command


@dataclass(frozen=True, slots=True)
class Period:
    """When something has failed. `usual_s` is how long the same state may last in a healthy cluster."""

    since_s: float | None = None
    until_s: float | None = None
    usual_s: float = 0.0


ONGOING = Period()
"""It fails now, and a healthy cluster is never in this state."""
UNDER_WAY = Period(usual_s=math.inf)
"""A step that ends by itself, however long it takes."""


def since(time: str | None, usual_s: float = GRACE_S) -> Period:
    """Return the period of a step that began at this time, and has not ended."""
    return Period(parse_timestamp(time) if time else None, usual_s=usual_s)


class Witness(Enum):
    """The best evidence that a call fails."""

    ATTEMPT = auto()
    """The caller's node has recorded an attempt."""
    REPETITION = auto()
    """The node keeps recording attempts, at an address from the caller's settings."""
    CHANGE = auto()
    """The attempts began to fail with a change to the address, its Service, or a policy on the way."""
    PASSING_LINE = auto()
    """A ready caller has logged the failure, and has gone on to other things."""
    LOG = auto()
    """The caller itself keeps reporting the failure, or has ended with it."""


@dataclass(frozen=True, slots=True)
class Call:
    """A connection or a lookup that fails. `container` is empty if the caller is no pod.

    `server` is the Service or the pod that it is for, if that exists. A `port` of 0 and an empty `protocol` are
    unknown."""

    container: str
    server: Ref | None
    port: int = 0
    protocol: str = ""
    host: str = ""
    witness: Witness = Witness.ATTEMPT
    is_optional: bool = False
    """Programs work without calls of this sort: telemetry, and UDP beside TCP."""


class Part(NamedTuple):
    """Something that only some requests pass: a port of a Service, a rule of an Ingress, or a certificate."""

    object: Ref
    name: str = ""
    port: int = 0
    protocol: str = ""

    @classmethod
    def of_port(cls, service: Ref, port: int, protocol: str = "TCP") -> Part:
        return cls(service, port=port, protocol=protocol)

    @classmethod
    def of_endpoints(cls, service: Ref) -> Part:
        return cls(service, "endpoints")

    @classmethod
    def of_requests(cls, backend: Ref) -> Part:
        """Those that the proxy sends to a Service or a pod."""
        return cls(backend, "requests")

    @classmethod
    def of_rule(cls, ingress: Ref, path: str) -> Part:
        return cls(ingress, f"rule {path.rstrip('/*')}")

    @classmethod
    def below_rule(cls, ingress: Ref, path: str) -> Part:
        """The paths that a rule matches besides its own."""
        return cls(ingress, f"below {path.rstrip('/*')}")


@dataclass(frozen=True, slots=True)
class Observation:
    """`case` names one of the check's cases, and `parameters` fill its words. The parameter `container` also says
    which container it is about.

    `root` is the object to change; it defaults to the examined object, or to its workload. `reason`, `category` and
    `risk` replace those of the case. `commands` are only proposed to the gate. They may grant the `denied` request."""

    case: str
    parameters: Mapping[str, object] = field(default_factory=dict)
    evidence: Sequence[Evidence] = ()
    commands: Sequence[Command] = ()
    root: Ref | None = None
    reason: str = ""
    category: Category | None = None
    risk: Risk | None = None
    denied: Request | None = None
    period: Period = ONGOING
    call: Call | None = None
    """The failing call that it is about."""
    is_slow: bool = False
    """The requests that it is about take long."""
    parts: Sequence[Part] = ()
    """It concerns only the requests that pass one of these. Without any, it is not about the way of a request."""
    signature: str = ""
    """What the same failure in another workload has in common with this one, such as the image and the error."""
    rests_on: Sequence[Ref] = ()
    """The objects that it is about besides the examined one and the `root`. One without a name stands for its kind."""
    missing: Ref | None = None
    """The object that is referred to and does not exist, if that is not the `root`."""
    unmet: Mapping[str, str] = field(default_factory=dict)
    """The labels of a selector that no pod has. If no pod comes near, a pod without a name is `missing` too."""
    check: str = ""
    """The id of the check that has the case. `inspection` sets it."""

    @property
    def container(self) -> str:
        """Empty if it is about the whole object."""
        return self.call.container if self.call else str(self.parameters.get("container", ""))


Observations = AsyncIterator[Observation]
