"""Status fields belong to the controllers: these functions set the first status and protect it from ordinary
updates."""

from collections.abc import Callable
from copy import deepcopy

from kajitori.api.meta import Object, status_of
from kajitori.api.objects.resource_claims import allocated_devices, allocation_of, device_identity
from kajitori.upstream.features import is_at_least


def begin_with(status: Object) -> Callable[[Object], None]:
    """A `prepare_create` that replaces the client's status with the initial one."""

    def prepare(obj: Object) -> None:
        obj["status"] = deepcopy(status)

    return prepare


def keep_status(new: Object, old: Object) -> None:
    """A `prepare_update` for the main endpoint: it keeps the stored status."""
    if "status" in old:
        new["status"] = old["status"]
    else:
        new.pop("status", None)


def keep_request(new: Object, old: Object) -> None:
    """A `prepare_update` for CertificateSigningRequests, whose spec cannot change."""
    new["spec"] = old["spec"]
    keep_status(new, old)


def keep_decisions(new: Object, old: Object, now: str) -> None:
    """Restores the decisions in a CertificateSigningRequest's status, which this endpoint cannot change, and dates new
    conditions. Added or removed decisions are rejected later, by validation."""
    conditions, before = _conditions(new), _conditions(old)
    for type in ("Approved", "Denied"):
        known = [condition for condition in before if condition.get("type") == type]
        places = [index for index, condition in enumerate(conditions) if condition.get("type") == type]
        if len(known) == len(places):
            for index, condition in zip(places, known, strict=True):
                conditions[index] = condition
    date_conditions(new, old, now)


def date_conditions(new: Object, old: Object, now: str) -> None:
    """Sets the times of conditions that have none: the last update, and the last change of their status."""
    for condition in _conditions(new):
        since = (
            known.get("lastTransitionTime")
            for known in _conditions(old)
            if all(known.get(key) == condition.get(key) for key in ("type", "status"))
        )
        condition["lastUpdateTime"] = condition.get("lastUpdateTime") or now
        condition["lastTransitionTime"] = condition.get("lastTransitionTime") or next(filter(None, since), now)


def _conditions(request: Object) -> list[Object]:
    return status_of(request).get("conditions") or []


def keep_quality_of_service(new: Object, old: Object, now: str) -> None:
    """Keeps fields of a pod's status that the writer left out: the quality-of-service class, the observed
    generations, and since 1.37 the names of its claims."""
    status, before = new.setdefault("status", {}), status_of(old)
    of_claims = ("resourceClaimStatuses", "extendedResourceClaimStatus") if is_at_least(37) else ()
    for field in ("qosClass", "observedGeneration", *of_claims):
        if not status.get(field) and before.get(field):
            status[field] = before[field]
    _settle_pod_ips(status)
    seen: dict[str, list[int]] = {}
    for condition in before.get("conditions") or ():
        seen.setdefault(condition.get("type") or "", []).append(condition.get("observedGeneration") or 0)
    for condition in status.get("conditions") or ():
        # Upstream always writes both times, and a merge patch cannot set them to null.
        condition.setdefault("lastProbeTime", None)
        condition.setdefault("lastTransitionTime", None)
        known = seen.get(condition.get("type") or "")
        generation = known.pop(0) if known else 0
        if generation and not condition.get("observedGeneration"):
            condition["observedGeneration"] = generation


def _settle_pod_ips(status: Object) -> None:
    """`podIP` is the first of `podIPs`, and wins if the two disagree."""
    address, addresses = status.get("podIP"), status.get("podIPs")
    if address and (not addresses or addresses[0].get("ip") != address):
        status["podIPs"] = [{"ip": address}]
    elif addresses and addresses[0].get("ip"):
        status["podIP"] = addresses[0]["ip"]


def stamp_phase(new: Object, old: Object, now: str) -> None:
    """Sets the time at which the phase of a persistent volume changed."""
    status, before = new.setdefault("status", {}), status_of(old)
    given, known = status.get("lastPhaseTransitionTime"), before.get("lastPhaseTransitionTime")
    if (status.get("phase") or "") == (before.get("phase") or ""):
        if not given and known:
            status["lastPhaseTransitionTime"] = known
    elif not given or given == known:
        status["lastPhaseTransitionTime"] = now


def drop_deallocated_devices(new: Object, old: Object, now: str) -> None:
    """Removes what drivers have reported about the devices that a ResourceClaim releases."""
    if reported := status_of(new).get("devices"):
        after, before = (set(map(device_identity, allocated_devices(allocation_of(each)))) for each in (new, old))
        released = before - after
        new["status"]["devices"] = [each for each in reported if device_identity(each) not in released]
        if not new["status"]["devices"]:
            del new["status"]["devices"]


def drop_node_config(new: Object, old: Object, now: str) -> None:
    """Dynamic kubelet configuration was removed."""
    if "config" not in status_of(old):
        status_of(new).pop("config", None)
