"""How a pod refers to its ResourceClaims, and when it may use them (KEP-4381). Shared by the scheduler, the
controllers and both kinds of node."""

from collections.abc import Iterator
from typing import NamedTuple

from kajitori.api.meta import (
    Object,
    annotations_of,
    controller_of,
    controller_uid_of,
    key_of,
    name_of,
    status_of,
    uid_of,
)

FINALIZER = "resource.kubernetes.io/delete-protection"
CONSUMERS_MAX = 256
CLASS_RESOURCE_PREFIX = "deviceclass.resource.kubernetes.io/"
"""Followed by the name of a DeviceClass, an extended resource for devices of that class."""
EXTENDED_CLAIM_ANNOTATION = "resource.kubernetes.io/extended-resource-claim"
FAILED_PREPARE = "FailedPrepareDynamicResources"


class ClaimProblem(Exception):
    """A pod cannot use one of its claims yet."""


class ClaimReference(NamedTuple):
    entry: str
    """The name in `spec.resourceClaims`; "" for the claim that backs extended resources."""
    name: str | None
    """None until the claim is created from its template."""
    is_generated: bool


def claim_references(pod: Object) -> Iterator[ClaimReference]:
    """All claims that a pod needs, including the one that the scheduler creates for extended resources."""
    status = status_of(pod)
    generated = {each["name"]: each.get("resourceClaimName") for each in status.get("resourceClaimStatuses") or ()}
    for entry in pod["spec"].get("resourceClaims") or ():
        if name := entry.get("resourceClaimName"):
            yield ClaimReference(entry["name"], name, is_generated=False)
        elif entry["name"] not in generated or generated[entry["name"]]:  # an empty name: no claim is needed
            yield ClaimReference(entry["name"], generated.get(entry["name"]), is_generated=True)
    if extended := status.get("extendedResourceClaimStatus"):
        yield ClaimReference("", extended["resourceClaimName"], is_generated=False)


def claimed_resources(pod: Object) -> set[str]:
    """The extended resources that the pod gets through a claim instead of from its node's allocatable resources."""
    extended = status_of(pod).get("extendedResourceClaimStatus") or {}
    return {mapping["resourceName"] for mapping in extended.get("requestMappings") or ()}


def extended_claim_owner(claim: Object) -> str:
    """The UID of the pod for whose extended resources the claim was created; "" for other claims."""
    owner = controller_of(claim) if annotations_of(claim).get(EXTENDED_CLAIM_ANNOTATION) == "true" else None
    return str(owner["uid"]) if owner and (owner["apiVersion"], owner["kind"]) == ("v1", "Pod") else ""


def owned_claim(pod: Object, reference: ClaimReference, claim: Object | None) -> Object:
    """Return the claim that was found for a reference, if it exists and is meant for this pod. Raises ClaimProblem."""
    if reference.name is None:
        raise ClaimProblem(f'pod "{key_of(pod)}": ResourceClaim not created yet')
    if claim is None:
        raise ClaimProblem(f'resourceclaim.resource.k8s.io "{reference.name}" not found')
    if reference.is_generated and controller_uid_of(claim) != uid_of(pod):
        raise ClaimProblem(f"ResourceClaim {key_of(claim)} was not created for Pod {key_of(pod)} (Pod is not owner)")
    return claim


def usable_claim(pod: Object, reference: ClaimReference, claim: Object | None) -> Object:
    """Like `owned_claim`, for a node: the claim must also be allocated, and reserved for the pod."""
    if claim is None and reference.name:
        missing = f'resourceclaims.resource.k8s.io "{reference.name}" not found'
        raise ClaimProblem(f"fetch ResourceClaim {reference.name}: {missing}")
    claim = owned_claim(pod, reference, claim)
    if not is_reserved_for(claim, uid_of(pod)):
        user, used = f"{name_of(pod)} ({uid_of(pod)})", f"{name_of(claim)} ({uid_of(claim)})"
        hint = "" if allocation_of(claim) is not None else ": it is not allocated, which only the scheduler does"
        raise ClaimProblem(f"pod {user} is not allowed to use ResourceClaim {used}{hint}")
    return claim


def failed_prepare_message(problem: Exception) -> str:
    return f"Failed to prepare dynamic resources: prepare dynamic resources: {problem}"


def allocation_of(claim: Object) -> Object | None:
    return status_of(claim).get("allocation")


def allocated_devices(allocation: Object | None) -> list[Object]:
    """The entries of `devices.results`."""
    return ((allocation or {}).get("devices") or {}).get("results") or []


def consumers_of(claim: Object) -> list[Object]:
    return status_of(claim).get("reservedFor") or []


def is_reserved_for(claim: Object, pod_uid: str) -> bool:
    return any(consumer["uid"] == pod_uid for consumer in consumers_of(claim))


def as_consumer(pod: Object) -> Object:
    """The pod as an entry of `status.reservedFor`."""
    return {"resource": "pods", "name": name_of(pod), "uid": uid_of(pod)}


def device_identity(entry: Object) -> tuple[str, ...]:
    """The driver, pool, device and share that an allocation result or a device's status names."""
    return tuple(entry.get(field) or "" for field in ("driver", "pool", "device", "shareID"))
