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
from kajitori.client.informer import Informer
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
    claim = Claim([], [], [])
    owner_uid, leaving = uid_of(owner), is_deleting(owner)
    for obj in candidates:
        controller = controller_of(obj)
        if controller is not None:
            if controller["uid"] != owner_uid:
                continue
            if belongs(obj):
                claim.owned.append(obj)
            elif not leaving:
                claim.release.append(obj)
        elif not leaving and not is_deleting(obj) and belongs(obj):
            claim.adopt.append(obj)
    return claim


async def claim(
    context: Context,
    owner_resource: Resource,
    owner: Object,
    selector: LabelSelector,
    resource: Resource,
    *,
    accepts: Test = lambda _: True,
    among: Test = lambda _: True,
    finalizer: str = "",
) -> list[Object]:
    """The objects of `resource` that `owner` controls, after it has adopted and released some.

    An object belongs to the owner when the selector matches and the owner `accepts` it. Objects that are not `among`
    those in question are left alone. Adopted objects get the `finalizer`; released ones lose it.
    """
    informer = context.informer(resource)
    found = plan_claim(
        owner, lambda obj: selector.matches(labels_of(obj)) and accepts(obj), filter(among, candidates(informer, owner))
    )
    for stray in found.release:
        owners = [o for o in _owners(stray) if o["uid"] != uid_of(owner)]
        await _set_owners(context, resource, stray, owners, [f for f in _finalizers(stray) if f != finalizer])
    if not found.adopt:
        return found.owned
    await _insist_on_life(context, owner_resource, owner)
    adopted = []
    for orphan in found.adopt:
        finalizers = _finalizers(orphan)
        if finalizer and finalizer not in finalizers:
            finalizers.append(finalizer)
        owners = [*(o for o in _owners(orphan) if o["uid"] != uid_of(owner)), owner_reference(owner)]
        result = await _set_owners(context, resource, orphan, owners, finalizers)
        if result is not None:
            adopted.append(result)
    return [*found.owned, *adopted]


def candidates(informer: Informer, owner: Object) -> list[Object]:
    """The objects that the owner controls, and its namespace's objects without a controller; needs that index."""
    return [
        *informer.by_index(BY_CONTROLLER, uid_of(owner)),
        *informer.by_index(BY_CONTROLLER, orphans_of(namespace_of(owner))),
    ]


def adopters(owners: Selectors, obj: Object) -> list[ObjectKey]:
    """The owners that may adopt the object; none if it has a controller."""
    return [] if controller_of(obj) else owners.matching(obj)


def _owners(obj: Object) -> list[Object]:
    return list(obj["metadata"].get("ownerReferences") or ())


def _finalizers(obj: Object) -> list[str]:
    return list(obj["metadata"].get("finalizers") or ())


async def _set_owners(
    context: Context, resource: Resource, obj: Object, owners: list[Object], finalizers: list[str]
) -> Object | None:
    """The changed object; None when it is gone. The resourceVersion makes this a compare-and-swap."""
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
    except (NotFound, Invalid):
        return None


async def _insist_on_life(context: Context, resource: Resource, owner: Object) -> None:
    """Ask the server, not the cache, whether the owner lives: one that is being deleted must neither adopt objects,
    which would be deleted with it, nor replace those that were just released.
    """
    key = key_of(owner)
    newest = await context.client.get(resource, key.name, key.namespace or None)
    if uid_of(newest) != uid_of(owner) or is_deleting(newest):
        raise Conflict.of(
            resource.group, resource.plural, key.name, "it has just been deleted and cannot adopt objects"
        )
