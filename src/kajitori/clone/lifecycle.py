"""Keeps the copy's controllers from deleting or starting anything because time passes or an object is missing, and from
waiting for controllers that run only in the source."""

from kajitori.api.defaults.extensions import CLEANUP_FINALIZER
from kajitori.api.kinds import pod_groups
from kajitori.api.kinds.batch import CRON_JOB, JOB
from kajitori.api.kinds.core import NAMESPACE
from kajitori.api.meta import condition_is, is_deleting, uid_of
from kajitori.api.objects import resource_claims
from kajitori.api.well_known import (
    ANNOTATION_ADMINISTRATORS_BOUND,
    FINALIZER_PV_PROTECTION,
    FINALIZER_PVC_PROTECTION,
    FINALIZER_SERVICE_CIDR,
    FINALIZER_VAC_PROTECTION,
)
from kajitori.clone.inventory import Inventory
from kajitori.controllers.garbage.graph import FOREGROUND, ORPHAN
from kajitori.controllers.job import pods as job_pods

NOT_COPIED = "not-copied.kajitori.dev/v1"
"""The apiVersion in references to owners that are not in the copy. The garbage collector never deletes the dependents
of a kind that is not served, and `kubectl drain` still sees that a pod has a controller."""
_HANDLED = frozenset(
    {
        *(
            FOREGROUND,
            ORPHAN,
            CLEANUP_FINALIZER,
            FINALIZER_VAC_PROTECTION,
            FINALIZER_PVC_PROTECTION,
            FINALIZER_PV_PROTECTION,
        ),
        *(job_pods.FINALIZER, pod_groups.FINALIZER, resource_claims.FINALIZER, FINALIZER_SERVICE_CIDR),
    }
)


def keep_dependents(inventory: Inventory) -> None:
    """Call it when no more objects are added or left out."""
    present = {uid_of(obj): obj["apiVersion"] for _, obj in inventory}
    for _, obj in inventory:
        for owner in obj["metadata"].get("ownerReferences") or ():
            if owner.get("uid") not in present:
                owner["apiVersion"] = NOT_COPIED
                reason = f"references to owners that are not in the copy have the apiVersion {NOT_COPIED}"
                inventory.changed(obj, reason, f"{owner.get('kind')} {owner.get('name')}")
            elif (owner["apiVersion"], owner["kind"]) not in inventory.served:
                owner["apiVersion"] = present[owner["uid"]]
                inventory.changed(obj, "references to owners name a version that is served", owner["apiVersion"])


def drop_finalizers(inventory: Inventory) -> None:
    """An object that is already being deleted keeps its finalizers, because they are why it still exists."""
    for _, obj in inventory:
        metadata = obj["metadata"]
        if not is_deleting(obj) and (foreign := sorted(set(metadata.get("finalizers") or ()) - _HANDLED)):
            if kept := [name for name in metadata.pop("finalizers") if name in _HANDLED]:
                metadata["finalizers"] = kept
            inventory.changed(obj, "finalizers whose controllers do not run here are removed", ", ".join(foreign))


def stop_timers(inventory: Inventory) -> None:
    for cronjob in inventory.of(CRON_JOB):
        if not cronjob["spec"].get("suspend"):
            cronjob["spec"]["suspend"] = True
            inventory.changed(cronjob, "CronJobs are suspended")
    for job in inventory.of(JOB):
        is_finished = condition_is(job, "Complete") or condition_is(job, "Failed")
        field = "ttlSecondsAfterFinished" if is_finished else "activeDeadlineSeconds"
        if job["spec"].pop(field, None) is not None:
            inventory.changed(job, "Jobs have no deadline, and finished ones no time to live", field)


def forget_bootstrap(inventory: Inventory) -> None:
    """In a copy of a Kajitori cluster, this annotation would keep the new administrator from getting permissions."""
    if system := inventory.get(NAMESPACE, "kube-system"):
        (system["metadata"].get("annotations") or {}).pop(ANNOTATION_ADMINISTRATORS_BOUND, None)
