"""What a ResourceQuota promises: no write exceeds it, and its status follows the objects."""

from collections.abc import Iterable, Iterator
from fractions import Fraction

from kajitori.api.meta import Object, is_deleting, name_of, namespace_of, uid_of
from kajitori.api.objects.pods import is_terminal
from tools.chaos.controllers.meaning import amount, at, requests_of
from tools.chaos.controllers.scenario import PLAY
from tools.chaos.controllers.world import PROMPT_S, State, World, Write

_KINDS = {
    "pods": "Pod",
    "requests.cpu": "Pod",
    "persistentvolumeclaims": "PersistentVolumeClaim",
    "count/jobs.batch": "Job",
    "count/replicasets.apps": "ReplicaSet",
}


def _checked_names(quota: Object) -> list[str]:
    has_other_scopes = set(at(quota, "spec", "scopes")) - {"Terminating", "NotTerminating"}
    if has_other_scopes or at(quota, "spec", "scopeSelector"):
        return []
    return [name for name in at(quota, "spec", "hard") if name in _KINDS]


def _usage(quota: Object, name: str, objects: Iterable[Object], *, with_deleted: bool = False) -> Fraction:
    """A deleted pod counts only until its grace period ends, so `with_deleted` gives an upper bound."""
    total, scopes = Fraction(), set(at(quota, "spec", "scopes"))
    for obj in objects:
        if obj["kind"] != "Pod":
            total += not scopes
        elif not is_terminal(obj) and (with_deleted or not is_deleting(obj)):
            scope = "Terminating" if "activeDeadlineSeconds" in obj["spec"] else "NotTerminating"
            if scopes <= {scope}:
                total += 1 if name == "pods" else requests_of(obj["spec"])["cpu"]
    return total


def quota_holds(world: World, write: Write) -> Iterator[str]:
    for quota in world.in_play("ResourceQuota") if namespace_of(write.obj) == PLAY else ():
        recent = [each for each in world.history[uid_of(quota)] if each.at_s > world.now_s - PROMPT_S]
        if any(at(each.old, "spec") != at(quota, "spec") for each in recent):
            continue  # the write may have been admitted before
        for name in _checked_names(quota):
            if _KINDS[name] != write.kind:
                continue
            grows = _usage(quota, name, [write.obj]) > _usage(quota, name, filter(None, [write.old]))
            if grows and _usage(quota, name, world.in_play(write.kind)) > amount(quota["spec"]["hard"][name]):
                yield f"it exceeds the {name} of quota {name_of(quota)}"


def quota_counts_its_objects(world: World, quota: Object) -> Iterator[str]:
    def miscounts(state: State, version: Object) -> Iterator[str]:
        for name in _checked_names(version):
            objects, used = state.in_play(_KINDS[name]), amount(at(version, "status", "used").get(name, "-1"))
            if not _usage(version, name, objects) <= used <= _usage(version, name, objects, with_deleted=True):
                yield f"its status has the wrong usage of {name}"

    return world.overdue(quota, miscounts)
