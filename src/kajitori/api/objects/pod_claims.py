"""The volumes of a pod that its containers use, and the PersistentVolumeClaims behind them."""

from collections.abc import Iterator

from kajitori.api.meta import Object
from kajitori.api.objects.pods import containers_of

CLAIMS = ("persistentVolumeClaim", "ephemeral")
"""The types of a pod's volumes that are backed by claims."""


def claim_name(pod: Object, volume: Object) -> str:
    """The name of the volume's claim; that of an ephemeral volume is made from the names of the pod and the volume."""
    if "ephemeral" in volume:
        return f"{pod['metadata']['name']}-{volume['name']}"
    return str(volume["persistentVolumeClaim"]["claimName"])


def claims_of(pod: Object) -> Iterator[tuple[Object, str]]:
    """The pod's volumes that are backed by claims, each with the claim's name."""
    for volume in pod["spec"].get("volumes") or ():
        if "persistentVolumeClaim" in volume or "ephemeral" in volume:
            yield volume, claim_name(pod, volume)


def used_volumes(pod: Object) -> tuple[set[str], set[str]]:
    """The names of the volumes that containers mount, and of those that they use as devices."""
    containers = list(containers_of(pod["spec"]))
    mounted = {mount["name"] for container in containers for mount in container.get("volumeMounts") or ()}
    return mounted, {device["name"] for container in containers for device in container.get("volumeDevices") or ()}
