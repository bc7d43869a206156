"""Reads the names that a pod could not resolve, and its failed connections, as Kajitori's nodes record them."""

from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass

import orjson

from kajitori.api.kinds import core
from kajitori.api.meta import Object, controller_uid_of, labels_of, name_of, namespace_of, status_of, uid_of
from kajitori.api.objects.machines import PLAYGROUND_IMAGE, SIMULATED
from kajitori.api.objects.network_failures import LOG_PART, FailureType, NetworkFailure, ResolvedName
from kajitori.api.objects.pods import is_ready, is_terminal, node_name, phase
from kajitori.api.objects.services import cluster_ips
from kajitori.api.times import parse_timestamp
from kajitori.client.interface import Disconnected
from kajitori.kit.addresses import with_port
from kajitori.kit.translations import Message
from kajitori.why.explanation import Evidence
from kajitori.why.facts.containers import containers
from kajitori.why.facts.credentials import mask_for
from kajitori.why.facts.log_text import REPEATED
from kajitori.why.facts.logs import ask_node
from kajitori.why.facts.status import GRACE_S
from kajitori.why.view import Unreadable, View, owner_uids

_REPLICAS_MAX = 3
_FAILURES_MAX = 20
_NOTES_MAX = 3
_CURRENT_S = 130
"""gRPC and TCP wait for up to two minutes between attempts."""
CLOCK_ERROR_S = 2
"""The times of a status and the ages of a record are whole seconds."""
_COUNTED = {
    FailureType.UNRESOLVED: "lookup{s} failed",
    FailureType.DENIED: "packet{s} denied",
    FailureType.REFUSED: "connection{s} refused",
    FailureType.UNSERVED: "packet{s} found no endpoint",
}


@dataclass(frozen=True, slots=True)
class RecordedFailure:
    """`target` is the Service or the pod that has the IP, if the user may list it; `host` is then its name."""

    pod: Object
    type: FailureType
    host: str
    port: int
    protocol: str
    count: int
    age_s: int
    last_s: float
    """The time of the latest attempt."""
    target: Object | None

    @property
    def is_current(self) -> bool:
        return self.age_s < _CURRENT_S

    def is_of_present_run(self, now_s: float) -> bool:
        """Whether it is current, or from the last run of a container that waits for its restart."""
        ends = (each.failure(now_s) for each in containers(self.pod) if not each.is_running)
        starts_s = [parse_timestamp(each["startedAt"]) if each.get("startedAt") else 0 for each in ends if each]
        return self.is_current or any(self.last_s >= each - CLOCK_ERROR_S for each in starts_s)

    def is_ongoing(self, now_s: float) -> bool:
        """Whether it is also repeated. A program that exits over it makes only one attempt in each run."""
        has_crashed = any(each.failure(now_s) for each in containers(self.pod))
        return self.count >= (2 if has_crashed else REPEATED) and self.is_of_present_run(now_s)

    @property
    def address(self) -> str:
        return with_port(self.host, self.port) + f"/{self.protocol}".removesuffix("/TCP") if self.port else self.host

    @property
    def evidence(self) -> Evidence:
        counted = f"{self.count} {_COUNTED[self.type].format(s='' if self.count == 1 else 's')}"
        return Evidence(
            Message("network log"), f"{name_of(self.pod)} -> {self.address}: {counted}, the last {self.age_s} s ago"
        )


async def with_replicas(pod: Object, view: View) -> list[RecordedFailure]:
    """Return the latest failure for each address. One pod is examined for its replicas, but with long-lived
    connections another may get all requests."""
    failures = None if phase(pod) == "Succeeded" else await failures_of(pod, view)
    if failures is not None and view.has_listed(core.POD, namespace_of(pod)):
        replicas = (await view.index(core.POD, namespace_of(pod), owner_uids)).get(controller_uid_of(pod), [])
        for other in [each for each in replicas if is_ready(each) and uid_of(each) != uid_of(pod)][:_REPLICAS_MAX]:
            failures += await failures_of(other, view) or []
    latest: dict[str, RecordedFailure] = {}
    for each in sorted(failures or (), key=lambda one: one.age_s):
        latest.setdefault(each.address, each)
    return list(latest.values())[:_FAILURES_MAX]


async def note_failures(pod: Object, quoted: Collection[str], view: View) -> None:
    """Note the current failures that are not `quoted` by a cause, such as an intended denial."""
    failures = (each for each in await with_replicas(pod, view) if each.is_current)
    texts = [(await mask_for(pod, view)).hide(each.evidence.text) for each in failures]
    for text in [each for each in texts if each not in quoted][:_NOTES_MAX]:
        view.note(text)


async def failures_of(pod: Object, view: View) -> list[RecordedFailure] | None:
    """Return the pod's failures of the last ten minutes, the latest first; None if it has no record to read. A note
    says if the record is incomplete."""
    record = await record_of(pod, view)
    if not record.get("recorded"):
        return None
    for reason in record["incomplete"]:
        view.note(Message(t"the network log of {name_of(pod)} is incomplete: {reason}"))
    return [await _identify(pod, each, record["readAt"], view) for each in record["items"] if each["type"] in _COUNTED]


async def resolved_names(pod: Object, view: View) -> list[ResolvedName]:
    """Return the names for which the pod has got an address, the latest first."""
    names: list[ResolvedName] = (await record_of(pod, view)).get("resolved") or []
    return sorted(names, key=lambda each: each["ageSeconds"])[:_FAILURES_MAX]


async def find_reconnections(pod: Object, view: View) -> list[str]:
    """Return the names that the pod keeps looking up, as a client does whose connections do not last."""
    names = await resolved_names(pod, view)
    return [each["host"] for each in names if each["count"] >= REPEATED and each["ageSeconds"] < GRACE_S]


async def record_of(pod: Object, view: View) -> Object:
    """Return what the pod's node reports; empty if that cannot be read."""
    return await view.read_log(("network log", uid_of(pod)), lambda: _read(pod, view)) or {}


async def _read(pod: Object, view: View) -> Object:
    if view.is_offline or not view.has_programs or not _own_ips(pod) or not await _may_record(pod, view):
        return {}
    path = f"{core.POD.path(namespace_of(pod), name_of(pod), 'log')}/{LOG_PART}"
    with suppress(TimeoutError, Disconnected, orjson.JSONDecodeError):
        code, _, body = await ask_node(pod, path, view)
        if code == 200:
            record = dict(orjson.loads(body))
            # Ages count from the response, and the view's time is that of its start.
            return record | {"readAt": view.clock.now()}
        # Other clusters lack the route, and a missing permission is reported for the pod's log.
        if code in (400, 403, 404):
            return {}
    raise Unreadable(Message(t"the network logs on {node_name(pod)} could not be read"))


async def _may_record(pod: Object, view: View) -> bool:
    """Whether the pod has containers in the playground or on a real node of Kajitori, or its node is unknown."""
    if any(each.status.get("imageID", "").startswith(PLAYGROUND_IMAGE) for each in containers(pod)):
        return True
    with suppress(Unreadable):
        node = await view.get(core.NODE, node_name(pod)) or {}
        return "kajitori" in str(status_of(node).get("nodeInfo")) and SIMULATED not in labels_of(node)
    return True


async def _identify(pod: Object, item: NetworkFailure, read_s: float, view: View) -> RecordedFailure:
    host = item["host"]
    target = await find_by_ip(host, namespace_of(pod), view) if item["port"] else None
    if target is not None:
        is_near = namespace_of(target) == namespace_of(pod)
        host = name_of(target) if is_near else f"{name_of(target)}.{namespace_of(target)}"
    kind = FailureType(item["type"])
    age_s = item["ageSeconds"]
    return RecordedFailure(
        pod, kind, host, item["port"], item["protocol"], item["count"], age_s, read_s - age_s, target
    )


async def find_by_ip(ip: str, namespace: str, view: View) -> Object | None:
    """Return the Service or the pod with this IP, preferably from one namespace."""
    for scope in (namespace, ""):
        for resource in (core.SERVICE, core.POD):
            with suppress(Unreadable):
                for each in (await view.index(resource, scope, _own_ips)).get(ip, ()):
                    if not is_terminal(each):  # a finished pod has given its IP back
                        return each
    return None


def _own_ips(obj: Object) -> list[str]:
    if obj["kind"] == "Service":
        return cluster_ips(obj["spec"])
    return [] if obj["spec"].get("hostNetwork") else [each["ip"] for each in status_of(obj).get("podIPs") or ()]
