"""Carries out a StatefulSet's plan."""

from collections.abc import Iterable, Sequence

from kajitori.api.errors import AlreadyExists, Conflict
from kajitori.api.kinds.apps import CONTROLLER_REVISION, STATEFUL_SET
from kajitori.api.kinds.core import PERSISTENT_VOLUME_CLAIM, POD
from kajitori.api.meta import Object, ObjectKey, is_deleting, key_of, labels_of, name_of
from kajitori.api.objects.pods import phase
from kajitori.api.well_known import LABEL_CONTROLLER_REVISION_HASH
from kajitori.controllers.batches import all_at_once, in_growing_batches
from kajitori.controllers.context import Context
from kajitori.controllers.controller import ORPHANS, Controller, Source, is_namespace_terminating, mapped, own, owned
from kajitori.controllers.history import REVISION_HASH_LABEL, History, template_of
from kajitori.controllers.label_matches import Selectors, selector_of
from kajitori.controllers.ownership import adopters, claim
from kajitori.controllers.pods import next_available_s
from kajitori.controllers.statefulset import identity
from kajitori.controllers.statefulset.plan import Action, Create, Delete, Plan, Revisions, plan, status_of


class StatefulSetController(Controller):
    name = "statefulset-controller"

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.sets = context.informer(STATEFUL_SET)
        self.pods = context.index_by_controller(POD)
        self.claims = context.informer(PERSISTENT_VOLUME_CLAIM)
        self.history = History(context, STATEFUL_SET, REVISION_HASH_LABEL, keeps_strays=True)
        self.events = context.recorder(self.name)
        self._selectors = Selectors(self.sets, selector_of)

    def sources(self) -> Iterable[Source]:
        return (
            own(STATEFUL_SET),
            owned(POD, "StatefulSet"),
            owned(CONTROLLER_REVISION, "StatefulSet"),
            mapped(POD, lambda pod: adopters(self._selectors, pod), only=ORPHANS),
            # A pod whose claim was being deleted can be created once that claim is gone.
            mapped(PERSISTENT_VOLUME_CLAIM, self._claiming, changed=lambda new, old: False),
        )

    def _claiming(self, claim_: Object) -> list[ObjectKey]:
        sets = map(self.sets.get, self._selectors.matching(claim_))
        return [key_of(each) for each in sets if each and identity.claim_templates(each)]

    async def reconcile(self, key: ObjectKey) -> float | None:
        statefulset = self.sets.get(key)
        if statefulset is None:
            return None
        pods, now_s = await self._claimed(statefulset), self.clock.now()
        if is_deleting(statefulset):
            await self._show(statefulset, pods, now_s)
            return None
        update, collisions = await self.history.current(statefulset, selector_of(statefulset))
        past = {name_of(r): r for r in self.history.of(statefulset)} | {name_of(update): update}
        current = (statefulset.get("status") or {}).get("currentRevision") or ""
        revisions = Revisions(current if current in past else name_of(update), name_of(update))
        todo = plan(statefulset, pods, revisions, now_s)
        await self._settle_claims(statefulset, pods, todo)
        error = await self._carry_out(statefulset, todo.actions, past)
        left = await self._claimed(statefulset)
        status = status_of(statefulset, left, revisions, collisions, now_s)
        await self.writes.update_status(STATEFUL_SET, statefulset, status)
        if error is not None:
            raise error
        used = {labels_of(p).get(LABEL_CONTROLLER_REVISION_HASH, "") for p in left}
        await self.history.truncate(
            statefulset, {revisions.current, revisions.update, status["currentRevision"], *used}
        )
        return next_available_s(left, statefulset["spec"].get("minReadySeconds") or 0, now_s)

    async def _show(self, statefulset: Object, pods: Sequence[Object], now_s: float) -> None:
        """Update the status of a set that is being deleted; its revisions may be gone already."""
        status = statefulset.get("status") or {}
        revisions = Revisions(status.get("currentRevision") or "", status.get("updateRevision") or "")
        counted = status_of(statefulset, pods, revisions, status.get("collisionCount"), now_s)
        await self.writes.update_status(STATEFUL_SET, statefulset, counted)

    async def _claimed(self, statefulset: Object) -> list[Object]:
        return await claim(
            self.context,
            STATEFUL_SET,
            statefulset,
            selector_of(statefulset),
            POD,
            accepts=lambda pod: identity.ordinal_of(statefulset, pod) is not None,
        )

    async def _carry_out(
        self, statefulset: Object, actions: Sequence[Action], past: dict[str, Object]
    ) -> Exception | None:
        creations = [action for action in actions if isinstance(action, Create)]
        deletions = [action for action in actions if isinstance(action, Delete)]
        _, failed = await in_growing_batches(
            len(creations), lambda i: self._create(statefulset, creations[i], template_of(past[creations[i].revision]))
        )
        return await all_at_once([self._delete(statefulset, deletion) for deletion in deletions]) or failed

    async def _create(self, statefulset: Object, action: Create, template: Object) -> None:
        name, owner = identity.pod_name(statefulset, action.ordinal), name_of(statefulset)
        try:
            await self._ensure_claims(statefulset, action.ordinal)
            await self.writes.create(POD, identity.make_pod(statefulset, template, action.revision, action.ordinal))
        except AlreadyExists:
            raise
        except Exception as error:
            if not is_namespace_terminating(error):
                message = f"Create Pod {name} in StatefulSet {owner} failed error: {error}"
                self.events.event(statefulset, "Warning", "FailedCreate", message)
            raise
        message = f"Create Pod {name} in StatefulSet {owner} successful"
        self.events.event(statefulset, "Normal", "SuccessfulCreate", message)

    async def _ensure_claims(self, statefulset: Object, ordinal: int) -> None:
        for wanted in identity.make_claims(statefulset, ordinal):
            present = self.claims.get(key_of(wanted))
            if present is None:
                await self._create_claim(statefulset, ordinal, wanted)
            elif is_deleting(present) or identity.belongs_to_earlier_pod(statefulset, present, ordinal):
                raise Conflict(f"pvc {name_of(present)} is being deleted")

    async def _create_claim(self, statefulset: Object, ordinal: int, wanted: Object) -> None:
        wanted["metadata"]["ownerReferences"] = identity.claim_owners(statefulset, wanted, None, condemned=False)
        claim, pod, owner = name_of(wanted), identity.pod_name(statefulset, ordinal), name_of(statefulset)
        try:
            await self.writes.create(PERSISTENT_VOLUME_CLAIM, wanted)
        except AlreadyExists:
            raise
        except Exception as error:
            if not is_namespace_terminating(error):
                message = f"Create Claim {claim} for Pod {pod} in StatefulSet {owner} failed error: {error}"
                self.events.event(statefulset, "Warning", "FailedCreate", message)
            raise
        message = f"Create Claim {claim} Pod {pod} in StatefulSet {owner} success"
        self.events.event(statefulset, "Normal", "SuccessfulCreate", message)

    async def _delete(self, statefulset: Object, action: Delete) -> None:
        pod, owner = action.pod, name_of(statefulset)
        try:
            await self.writes.delete(POD, pod)
        except Exception as error:
            message = f"Delete Pod {name_of(pod)} in StatefulSet {owner} failed error: {error}"
            self.events.event(statefulset, "Warning", "FailedDelete", message)
            raise
        message = f"Delete Pod {name_of(pod)} in StatefulSet {owner} successful"
        self.events.event(statefulset, "Normal", "SuccessfulDelete", message)

    async def _settle_claims(self, statefulset: Object, pods: Iterable[Object], todo: Plan) -> None:
        """Give adopted pods their labels, and claims the owners that the retention policy requires."""
        condemned = {name_of(pod) for pod in todo.condemned}
        for pod in pods:
            ordinal = identity.ordinal_of(statefulset, pod)
            if ordinal is None:
                continue
            patch = identity.identity_patch(statefulset, pod, ordinal)
            is_updated = patch is not None and not is_deleting(pod)
            if patch is not None and is_updated:
                await self.writes.patch(POD, pod, patch)
            for wanted in identity.make_claims(statefulset, ordinal):
                present = self.claims.get(key_of(wanted))
                if present is None:
                    if phase(pod) == "Pending" and not is_deleting(pod):
                        # Someone deleted the claim, and without it the pod could never start.
                        await self._create_claim(statefulset, ordinal, wanted)
                    continue
                owners = identity.claim_owners(statefulset, present, pod, condemned=name_of(pod) in condemned)
                if owners != list(present["metadata"].get("ownerReferences") or ()):
                    version = present["metadata"]["resourceVersion"]
                    metadata = {"resourceVersion": version, "ownerReferences": owners or None}
                    await self.writes.patch(PERSISTENT_VOLUME_CLAIM, present, {"metadata": metadata})
                    is_updated = True
            if is_updated and name_of(pod) not in condemned:
                message = f"Update Pod {name_of(pod)} in StatefulSet {name_of(statefulset)} successful"
                self.events.event(statefulset, "Normal", "SuccessfulUpdate", message)
