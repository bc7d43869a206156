"""The terms of every explanation: objects, evidence, states and errors. `findings` has the results."""

from enum import IntEnum
from typing import Literal, NamedTuple, override

from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.api.resource import Resource
from kajitori.kit.translations import Message

Category = Literal[
    "scheduling",
    "image",
    "volume",
    "config",
    "probe",
    "device",
    "network",
    "crash",
    "node",
    "quota",
    "admission",
    "workload",
    "access",
    "deletion",
]
State = Literal["healthy", "progressing", "unknown", "broken"]
"""`progressing` may end by itself; `unknown` means that the evidence does not suffice."""
STATES: tuple[State, ...] = ("healthy", "progressing", "unknown", "broken")
"""From the best to the worst."""


class WhyError(Exception):
    """No explanation can be given; the message names the object, the reason and the fix."""


class BadArguments(Exception):
    """The arguments of `why` do not fit together. The message says what to give instead."""


class Ref(NamedTuple):
    """An object, which need not exist."""

    group: str
    kind: str
    namespace: str
    name: str

    @classmethod
    def of(cls, obj: Object) -> Ref:
        return cls(obj["apiVersion"].rpartition("/")[0], obj["kind"], namespace_of(obj), name_of(obj))

    @classmethod
    def to(cls, resource: Resource, name: str, namespace: str = "") -> Ref:
        return cls(resource.group, resource.kind, namespace if resource.namespaced else "", name)

    @override
    def __str__(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}" if self.namespace else f"{self.kind} {self.name}"


class LogLabel(Message):
    """The source of a quotation from a pod's log."""

    pod: str

    @classmethod
    def of(cls, pod: str, label: Message) -> LogLabel:
        found = cls.from_id(label.id, label.fields)
        found.pod = pod
        return found


class Evidence(NamedTuple):
    """A quotation. `source` is its label, for the reader alone. `text` may have several lines."""

    source: str
    text: str
    variable: str = ""
    """The name of the environment variable that it quotes, if any."""

    @property
    def logged_by(self) -> str:
        """The name of the pod whose log it quotes, if any."""
        return self.source.pod if isinstance(self.source, LogLabel) else ""


class Distance(IntEnum):
    """How far a finding is from the mistake."""

    SETTING = 0
    FAILURE = 1
    SYMPTOM = 2
