"""The nodes' devices, and what is promised about them. A drawn claim has one request, for any model or for one."""

from collections.abc import Iterator

from kajitori.api.meta import Object, name_of, namespace_of, uid_of
from kajitori.api.objects.pods import is_terminal, node_name
from tools.chaos.controllers.meaning import at
from tools.chaos.controllers.scenario import NODES
from tools.chaos.controllers.world import State, World, Write

MODELS = ("small", "large")
"""Each node has one device of each model, and of that name."""


def published_devices() -> Iterator[Object]:
    yield {"kind": "DeviceClass", "metadata": {"name": "gpu"}, "spec": {}}
    devices = [{"name": model, "attributes": {"model": {"string": model}}} for model in MODELS]
    for node in NODES:
        pool = {"name": node, "generation": 1, "resourceSliceCount": 1}
        spec = {"driver": "gpu.example.com", "nodeName": node, "pool": pool, "devices": devices}
        yield {"kind": "ResourceSlice", "metadata": {"name": node}, "spec": spec}


def device_claims_of(state: State, pod: Object) -> Iterator[Object | None]:
    generated = {each["name"]: each.get("resourceClaimName") for each in at(pod, "status", "resourceClaimStatuses")}
    for entry in at(pod, "spec", "resourceClaims"):
        name = entry.get("resourceClaimName") or generated.get(entry["name"]) or ""
        yield state.get("ResourceClaim", name, namespace_of(pod))


def _allocated(claim: Object | None) -> list[tuple[str, str]]:
    return [(each["pool"], each["device"]) for each in at(claim, "status", "allocation", "devices", "results")]


def free_devices(state: State, node: str, claim: Object) -> set[str]:
    """The node's devices that no other claim has."""
    others = [each for each in state.everywhere("ResourceClaim") if uid_of(each) != uid_of(claim)]
    return {model for model in MODELS if all((node, model) not in _allocated(each) for each in others)}


def suits(claim: Object, devices: set[str]) -> bool:
    """Whether enough of these devices are of the model that the claim asks for."""
    (request,) = claim["spec"]["devices"]["requests"]
    expressions = [each["cel"]["expression"] for each in at(request, "exactly", "selectors")]
    return bool(sum(all(model in text for text in expressions) for model in devices) >= request["exactly"]["count"])


def allocation_suits_its_claim(world: World, write: Write) -> Iterator[str]:
    allocated = _allocated(write.obj)
    if allocated and allocated != _allocated(write.old):
        free = {device for node, device in allocated if device in free_devices(world, node, write.obj)}
        if not suits(write.obj, free):
            yield f"{allocated} are taken, too few, or of the wrong model"


def devices_stay_with_their_pod(world: World, write: Write) -> Iterator[str]:
    if uid_of(write.obj) not in world.tampered and (write.is_removal or not _allocated(write.obj)):
        for consumer in at(write.old, "status", "reservedFor"):
            if (pod := world.by_uid(consumer["uid"])) and node_name(pod) and not is_terminal(pod):
                yield f"pod {name_of(pod)} still uses its devices"


CHECKS = (allocation_suits_its_claim, devices_stay_with_their_pod)
