"""What a Service promises: only a pod that is ready, and not terminating, gets traffic."""

from collections.abc import Iterator
from functools import partial

from kajitori.api.meta import Object, controller_kind_of, controller_uid_of, uid_of
from tools.chaos.controllers.meaning import at
from tools.chaos.controllers.workloads import is_serving
from tools.chaos.controllers.world import State, World, Write


def _wrongly_ready(state: State, service: Object, endpoints: list[Object]) -> Iterator[str]:
    if at(service, "spec", "selector") and not at(service, "spec", "publishNotReadyAddresses"):
        for each in endpoints:
            pod = state.get("Pod", each["targetRef"]["name"])
            conditions = each["conditions"]
            if conditions["ready"] and (conditions.get("terminating") or pod is None or not is_serving(pod)):
                yield f"the endpoint of {each['targetRef']['name']} is ready, but that pod does not serve"


def ready_endpoint_serves(world: World, write: Write) -> Iterator[str]:
    if write.kind == "EndpointSlice" and controller_kind_of(write.obj) == "Service":
        written = [each for each in at(write.obj, "endpoints") if each not in list(at(write.old, "endpoints"))]
        yield from world.unjustified(controller_uid_of(write.obj), partial(_wrongly_ready, endpoints=written))


def endpoints_follow_their_pods(world: World, service: Object) -> Iterator[str]:
    def outdated(state: State, version: Object) -> Iterator[str]:
        if version["spec"]["type"] != "ExternalName":
            for each in state.controlled_by(version, "EndpointSlice"):
                if uid_of(each) not in world.tampered:
                    yield from _wrongly_ready(state, version, at(each, "endpoints"))

    return world.overdue(service, outdated)
