"""Adopts matching objects without a controller, releases those that no longer match (upstream's rules)."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from kajitori.api.errors import Conflict, Invalid, NotFound
from kajitori.api.meta import (
    Object,
    ObjectKey,
    controller_of,
    is_deleting,
    key_of,
    labels_of,
    namespace_of,
    owner_reference,
    uid_of,
)
from kajitori.api.resource import Resource
from kajitori.api.selectors import LabelSelector
from kajitori.controllers.context import BY_CONTROLLER, Context, orphans_of
from kajitori.controllers.label_matches import Selectors

Test = Callable[[Object], bool]


@dataclass(frozen=True, slots=True)
class Claim:
    """The objects that an owner keeps, adopts, and releases."""

    owned: list[Object]
    adopt: list[Object]
    release: list[Object]


def plan_claim(owner: Object, belongs: Test, candidates: Iterable[Object]) -> Claim:
    """Sort the candidates into those to keep, adopt and release. An owner that is being deleted changes nothing."""
    claim = Claim([], [], [])
    owner_uid, is_owner_deleting = uid_of(owner), is_deleting(owner)
    for obj in candidates:
        controller = controller_of(obj)
        if controller is not None:
            if controller["uid"] != owner_uid:
                continue
            if belongs(obj):
                claim.owned.append(obj)
            elif not is_owner_deleting:
                claim.release.append(obj)
        elif not is_owner_deleting and not is_deleting(obj) and belongs(obj):
            claim.adopt.append(obj)
    return claim


async def claim(
    context: Context,
    owner_resource: Resource,
    owner: Object,
    selector: LabelSelector,
    resource: Resource,
    *,
    among: Test = lambda _: True,
) -> list[Object]:
    """Adopt and release objects of `resource` by the selector, and return those that `owner` then controls.

    Objects for which `among` is false are ignored. The informer of `resource` must have the index BY_CONTROLLER.
    """
    informer = context.informer(resource)
    controlled = informer.by_index(BY_CONTROLLER, uid_of(owner))
    orphans = informer.by_index(BY_CONTROLLER, orphans_of(namespace_of(owner)))
    candidates = filter(among, [*controlled, *orphans])
    return await claim_among(
        context, owner_resource, owner, lambda obj: selector.matches(labels_of(obj)), resource, candidates
    )


async def claim_among(
    context: Context,
    owner_resource: Resource,
    owner: Object,
    belongs: Test,
    resource: Resource,
    candidates: Iterable[Object],
    *,
    finalizer: str = "",
) -> list[Object]:
    """Adopt and release `candidates`, and return those that `owner` then controls.

    `belongs` says whether the owner should have an object. Adopted objects get the `finalizer`, and released ones lose
    it.
    """
    todo = plan_claim(owner, belongs, candidates)
    for stray in todo.release:
        finalizers = [each for each in _finalizers(stray) if each != finalizer]
        await _set_owners(context, resource, stray, _other_owners(stray, owner), finalizers)
    if not todo.adopt:
        return todo.owned
    await _check_not_deleted(context, owner_resource, owner)
    adopted = []
    for orphan in todo.adopt:
        finalizers = _finalizers(orphan)
        if finalizer and finalizer not in finalizers:
            finalizers.append(finalizer)
        owners = [*_other_owners(orphan, owner), owner_reference(owner)]
        result = await _set_owners(context, resource, orphan, owners, finalizers)
        if result is not None:
            adopted.append(result)
    return [*todo.owned, *adopted]


def adopters(owners: Selectors, obj: Object) -> list[ObjectKey]:
    """The owners that may adopt the object; none if it has a controller."""
    return [] if controller_of(obj) else owners.matching(obj)


def _other_owners(obj: Object, owner: Object) -> list[Object]:
    return [each for each in obj["metadata"].get("ownerReferences") or () if each["uid"] != uid_of(owner)]


def _finalizers(obj: Object) -> list[str]:
    return list(obj["metadata"].get("finalizers") or ())


async def _set_owners(
    context: Context, resource: Resource, obj: Object, owners: list[Object], finalizers: list[str]
) -> Object | None:
    """Write an object's owners and finalizers. Returns the changed object; None when it is gone.

    The resourceVersion makes this a compare-and-swap, so that two owners cannot both adopt the object.
    """
    meta = obj["metadata"]
    changes: Object = {
        "uid": meta["uid"],
        "resourceVersion": meta["resourceVersion"],
        "ownerReferences": owners or None,
    }
    if finalizers != _finalizers(obj):
        changes["finalizers"] = finalizers or None
    try:
        return await context.writes.patch(resource, obj, {"metadata": changes})
    except NotFound, Invalid:
        return None


async def _check_not_deleted(context: Context, resource: Resource, owner: Object) -> None:
    """Raise Conflict if the server, which may know more than the cache, is deleting the owner. Such an owner must
    neither adopt objects, which would be deleted with it, nor replace those that were just released.
    """
    key = key_of(owner)
    newest = await context.client.get(resource, key.name, key.namespace or None)
    if uid_of(newest) != uid_of(owner) or is_deleting(newest):
        raise Conflict.of(
            resource.group, resource.plural, key.name, "it has just been deleted and cannot adopt objects"
        )
