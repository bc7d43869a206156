"""ControllerRevisions: the past templates of a StatefulSet or DaemonSet, for `kubectl rollout history` and `undo`."""

import copy
from collections.abc import Iterable, Sequence

import orjson

from kajitori.api.errors import AlreadyExists
from kajitori.api.go_json import with_go_escapes
from kajitori.api.kinds.apps import CONTROLLER_REVISION
from kajitori.api.meta import (
    Object,
    ObjectKey,
    annotations_of,
    is_deleting,
    labels_of,
    name_of,
    namespace_of,
    owner_reference,
    status_of,
    uid_of,
)
from kajitori.api.resource import Resource
from kajitori.api.selectors import LabelSelector
from kajitori.api.well_known import LABEL_CONTROLLER_REVISION_HASH
from kajitori.controllers.context import BY_CONTROLLER, Context
from kajitori.controllers.hashing import template_hash
from kajitori.controllers.ownership import claim
from kajitori.controllers.templates import make_equal_pods

REVISION_HASH_LABEL = "controller.kubernetes.io/hash"
"""The label of a StatefulSet's revisions."""
_NAME_LENGTH_MAX = 223


def snapshot(owner: Object) -> Object:
    """The content of a revision: a strategic merge patch that restores the template.

    Keys are sorted, because clients (`kubectl rollout`) compare the bytes with those that they would write.
    """
    template = {**owner["spec"]["template"], "$patch": "replace"}
    patch: Object = orjson.loads(orjson.dumps({"spec": {"template": template}}, option=orjson.OPT_SORT_KEYS))
    return patch


def template_of(revision: Object) -> Object:
    """The pod template that a revision restores."""
    template = copy.deepcopy(revision["data"]["spec"]["template"])
    template.pop("$patch", None)
    return template  # type: ignore[no-any-return]


def pod_hash(revision: Object) -> str:
    """Return the revision's hash, which its pods carry in the label controller-revision-hash."""
    return labels_of(revision).get(LABEL_CONTROLLER_REVISION_HASH) or name_of(revision).rpartition("-")[2]


def named_owner(revision: Object) -> list[ObjectKey]:
    """The key of the owner after which a revision is named. It uses the revision even if it does not control it."""
    return [ObjectKey(namespace_of(revision), name_of(revision).rpartition("-")[0])]


def make_revision(owner: Object, number: int, collisions: int | None, hash_label: str) -> Object:
    """The revision with this number for the owner's present template."""
    data = snapshot(owner)
    digest = template_hash(data, collisions or None)  # a StatefulSet's count is unset at first, and then 0
    labels = (owner["spec"]["template"].get("metadata") or {}).get("labels") or {}
    return {
        "apiVersion": "apps/v1",
        "kind": "ControllerRevision",
        "metadata": {
            "name": f"{name_of(owner)[:_NAME_LENGTH_MAX]}-{digest}",
            "namespace": owner["metadata"]["namespace"],
            "labels": {**labels, hash_label: digest},
            "annotations": dict(annotations_of(owner)),
            "ownerReferences": [owner_reference(owner)],
        },
        "data": data,
        "revision": number,
    }


class History:
    """The revisions of one controller's owners. Revisions carry their hash in the label `hash_label`.

    Revisions whose labels no longer fit the selector are released, unless the controller `keeps_strays`.
    """

    def __init__(
        self, context: Context, owner_resource: Resource, hash_label: str, *, keeps_strays: bool = False
    ) -> None:
        self.context = context
        self.owner_resource = owner_resource
        self.hash_label = hash_label
        self.keeps_strays = keeps_strays
        self.writes = context.writes
        self.client = context.client
        self.revisions = context.index_by_controller(CONTROLLER_REVISION)

    def of(self, owner: Object) -> list[Object]:
        """The owner's revisions, the oldest first."""
        found = self.revisions.by_index(BY_CONTROLLER, uid_of(owner))
        return sorted(found, key=lambda r: (r["revision"], r["metadata"].get("creationTimestamp") or "", name_of(r)))

    async def current(self, owner: Object, selector: LabelSelector) -> tuple[Object, int | None]:
        """Return the ControllerRevision of the owner's present template, and the owner's new `collisionCount`.

        The revision is created if it is missing, and gets the highest number if it is an older one.

        Revisions that an earlier owner left are adopted first, because the pods that it left belong to them.
        """
        await claim(
            self.context,
            self.owner_resource,
            owner,
            selector,
            CONTROLLER_REVISION,
            among=lambda revision: not self.keeps_strays or selector.matches(labels_of(revision)),
        )
        status = status_of(owner)
        collisions = status.get("collisionCount")
        past = self.of(owner)
        highest = max((r["revision"] for r in past), default=0)
        number = highest + 1
        present = find_current(owner, past)
        if present is not None:
            if present["revision"] < highest:
                # After an undo the old template is the newest again.
                present = await self.writes.patch(CONTROLLER_REVISION, present, {"revision": number})
            return present, collisions
        wanted = snapshot(owner)
        while True:
            revision = make_revision(owner, number, collisions, self.hash_label)
            try:
                # `kubectl rollout undo` compares these bytes with those that Go writes.
                data = orjson.Fragment(with_go_escapes(orjson.dumps(revision["data"])))
                return await self.writes.create(CONTROLLER_REVISION, {**revision, "data": data}), collisions
            except AlreadyExists:
                meta = revision["metadata"]
                present = await self.client.get(CONTROLLER_REVISION, meta["name"], meta["namespace"])
                if present["data"] == wanted:
                    # The owner does not matter: if the revision is deleted with an earlier owner, the next one gets the
                    # same name.
                    return present, collisions
                # Otherwise the hashes collide, and a higher count gives another name.
                collisions = (collisions or 0) + 1

    async def truncate(self, owner: Object, live: Iterable[str]) -> None:
        """Delete the oldest revisions beyond `revisionHistoryLimit`.

        `live` names the revisions that are in use. They are kept, and do not count towards the limit.
        """
        limit = owner["spec"].get("revisionHistoryLimit")
        for revision in expired(self.of(owner), set(live), 10 if limit is None else limit):
            await self.writes.delete(CONTROLLER_REVISION, revision)


def find_current(owner: Object, past: Sequence[Object]) -> Object | None:
    """The revision of `past` (oldest first) that restores the owner's template.

    If several do, it is the one that the status names, because the pods carry its label.
    """
    wanted = snapshot(owner)
    equal = [revision for revision in past if revision["data"] == wanted]
    named = status_of(owner).get("updateRevision")
    if equal:
        return next((revision for revision in equal if name_of(revision) == named), equal[-1])
    # The newest revision may differ only in defaults, as after an upgrade, which must not restart the pods.
    if past and _has_template(past[-1]) and make_equal_pods(template_of(past[-1]), owner["spec"]["template"]):
        return past[-1]
    return None


def _has_template(revision: Object) -> bool:
    """Whether the revision holds a pod template. An adopted one can have any data."""
    match revision["data"]:
        case {"spec": {"template": {"spec": dict()}}}:
            return True
    return False


def expired(past: Sequence[Object], live: set[str], limit: int) -> list[Object]:
    """Return the revisions to delete: the oldest of `past`, so that at most `limit` unused ones remain.

    `live` names the revisions that are in use. A negative limit keeps all.
    """
    if limit < 0:
        return []
    dead = [r for r in past if name_of(r) not in live and not is_deleting(r)]
    return dead[: max(0, len(dead) - limit)]
