"""Extended resources that a DeviceClass backs (KEP-5004). The scheduler creates one claim for all of a pod's."""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from kajitori.api.meta import Object, name_of, namespace_of, spec_of, uid_of
from kajitori.api.objects.pods import is_sidecar
from kajitori.api.objects.resource_claims import CLASS_RESOURCE_PREFIX, EXTENDED_CLAIM_ANNOTATION
from kajitori.api.values.quantity import value
from kajitori.upstream.features import enabled


class ExtendedClaim(NamedTuple):
    document: Object
    """Not yet created. Its UID is that of the pod."""
    mappings: list[Object]
    """The pod's `status.extendedResourceClaimStatus.requestMappings`."""


def classes_by_resource(classes: Iterable[Object]) -> dict[str, str]:
    """If several classes name one resource, the newest wins, then the first by name."""
    found = {}
    by_name = sorted(classes, key=name_of, reverse=True) if enabled("DRAExtendedResource") else []
    for each in sorted(by_name, key=lambda each: each["metadata"].get("creationTimestamp") or ""):
        found[CLASS_RESOURCE_PREFIX + name_of(each)] = name_of(each)
        if resource := spec_of(each).get("extendedResourceName"):
            found[resource] = name_of(each)
    return found


def extended_claim(pod: Object, classes: Mapping[str, str]) -> ExtendedClaim:
    """`classes` maps the resources to claim to their DeviceClasses."""
    requests: list[Object] = []
    mappings: list[Object] = []
    for resource in sorted(classes):
        counts, uses = _requests(pod["spec"], resource)
        exactly = {"deviceClassName": classes[resource], "allocationMode": "ExactCount"}
        requests += [{"name": name, "exactly": exactly | {"count": count}} for name, count in counts.items()]
        mappings += [{"containerName": user, "resourceName": resource, "requestName": name} for user, name in uses]
    owner = {"apiVersion": "v1", "kind": "Pod", "name": name_of(pod), "uid": uid_of(pod), "controller": True}
    metadata = {
        "name": f"{name_of(pod)}-extended-resources-",
        "namespace": namespace_of(pod),
        "uid": uid_of(pod),
        "ownerReferences": [owner],
        "annotations": {EXTENDED_CLAIM_ANNOTATION: "true"},
    }
    return ExtendedClaim(
        {"metadata": metadata, "spec": {"devices": {"requests": sorted(requests, key=lambda each: each["name"])}}},
        mappings,
    )


def _requests(spec: Object, resource: str) -> tuple[dict[str, int], list[tuple[str, str]]]:
    """The count of each request, and the pairs of container and request.

    An init container borrows the devices of containers that start after it. Devices that it still lacks form one more
    request, which all init containers share.
    """
    inits = spec.get("initContainers") or []
    lasting: dict[int, tuple[str, str, int]] = {}
    short: dict[int, tuple[str, str, int]] = {}
    for index, container in enumerate([*inits, *spec["containers"]]):
        asked = (container.get("resources") or {}).get("requests") or {}
        if count := value(asked.get(resource, 0)):
            name = f"container-{index}-request-{sorted(asked).index(resource)}"
            group = short if index < len(inits) and not is_sidecar(container) else lasting
            group[index] = container["name"], name, count
    counts = {name: count for _, name, count in lasting.values()}
    uses = [(user, name) for user, name, _ in lasting.values()]
    lacks = {
        name: count - sum(later for position, (_, _, later) in lasting.items() if position > index)
        for index, (_, name, count) in short.items()
    }
    extra = max(lacks, key=lacks.__getitem__, default="")
    for index, (user, _, count) in short.items():
        missing = count
        for position, (_, name, later) in lasting.items():
            if position > index and missing > 0:
                uses.append((user, name))
                missing -= later
        if missing > 0:
            uses.append((user, extra))
            counts[extra] = lacks[extra]
    return counts, uses
