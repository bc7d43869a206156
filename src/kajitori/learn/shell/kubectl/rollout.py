"""`kubectl rollout`."""

from kajitori.api.columns.cells import at
from kajitori.api.meta import Object, annotations_of, condition_of, status_of
from kajitori.api.times import timestamp
from kajitori.api.well_known import ANNOTATION_CHANGE_CAUSE, ANNOTATION_LAST_APPLIED, ANNOTATION_REVISION
from kajitori.learn.shell.kubectl.command import JSON_PATCH, STRATEGIC, Kubectl, Target
from kajitori.learn.shell.kubectl.describe.pods import pod_template
from kajitori.learn.shell.kubectl.edits import edit
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.revisions import Revision, revisions_of, without_hash
from kajitori.learn.shell.kubectl.tabs import tabbed
from kajitori.learn.shell.kubectl.targets import select

_WORKLOADS = ("deployments.apps", "daemonsets.apps", "statefulsets.apps")
_OWN_ANNOTATIONS = (
    ANNOTATION_LAST_APPLIED,
    ANNOTATION_REVISION,
    *(f"deployment.kubernetes.io/{each}" for each in ("revision-history", "desired-replicas", "max-replicas")),
    "deprecated.deployment.rollback.to",
)
"""A rollback takes all other annotations from the revision."""


async def _workloads(k: Kubectl, lacking: str = "") -> list[Target]:
    """`lacking` is the error for another kind."""
    if not k.flags.words and not k.has_manifests:
        raise Error("required resource not specified")
    targets = await select(k, k.flags.words, lists=True)
    for each in targets:
        if lacking and each.kind.qualified_name not in _WORKLOADS:
            raise Error(lacking.format(f"{each.kind.kind}.{each.kind.group}".rstrip(".")))
    if not targets and not k.errors and k.name == "rollout status":
        k.note_none()
    return targets


async def status(k: Kubectl) -> None:
    def is_done(obj: Object | None) -> bool:
        if obj is None:
            raise Error("object has been deleted")
        k.say(text := _PROGRESS[target.kind.kind](target.name, obj, _Counts(status_of(obj))))
        return not text.lower().startswith("waiting") or not k.flags.is_on("watch", default=True)

    for target in await _workloads(k, "no status viewer has been implemented for {}"):
        try:
            await k.in_time(k.until(target, is_done))
        except TimeoutError:
            raise Error("timed out waiting for the condition") from None


class _Counts(dict[str, int]):
    def __missing__(self, _key: str) -> int:
        return 0


def _of_deployment(name: str, obj: Object, now: _Counts) -> str:
    waiting = f'Waiting for deployment "{name}" rollout to finish:'
    wanted = obj["spec"]["replicas"]
    updated = now["updatedReplicas"]
    if obj["metadata"]["generation"] > now["observedGeneration"]:
        return "Waiting for deployment spec update to be observed..."
    if (condition_of(obj, "Progressing") or {}).get("reason") == "ProgressDeadlineExceeded":
        raise Error(f'deployment "{name}" exceeded its progress deadline')
    if updated < wanted:
        return f"{waiting} {updated} out of {wanted} new replicas have been updated..."
    if now["replicas"] > updated:
        return f"{waiting} {now['replicas'] - updated} old replicas are pending termination..."
    if now["availableReplicas"] < updated:
        return f"{waiting} {now['availableReplicas']} of {updated} updated replicas are available..."
    return f'deployment "{name}" successfully rolled out'


def _require_rolling_update(obj: Object) -> None:
    if at(obj, "spec.updateStrategy.type") != "RollingUpdate":
        raise Error("rollout status is only available for RollingUpdate strategy type")


def _of_daemon_set(name: str, obj: Object, now: _Counts) -> str:
    _require_rolling_update(obj)
    waiting = f'Waiting for daemon set "{name}" rollout to finish:'
    wanted = now["desiredNumberScheduled"]
    if obj["metadata"]["generation"] > now["observedGeneration"]:
        return "Waiting for daemon set spec update to be observed..."
    if now["updatedNumberScheduled"] < wanted:
        return f"{waiting} {now['updatedNumberScheduled']} out of {wanted} new pods have been updated..."
    if now["numberAvailable"] < wanted:
        return f"{waiting} {now['numberAvailable']} of {wanted} updated pods are available..."
    return f'daemon set "{name}" successfully rolled out'


def _of_stateful_set(_name: str, obj: Object, now: _Counts) -> str:
    _require_rolling_update(obj)
    wanted = obj["spec"]["replicas"]
    updated = now["updatedReplicas"]
    if obj["metadata"]["generation"] > now["observedGeneration"]:
        return "Waiting for statefulset spec update to be observed..."
    if now["readyReplicas"] < wanted:
        return f"Waiting for {wanted - now['readyReplicas']} pods to be ready..."
    if (rolling := at(obj, "spec.updateStrategy.rollingUpdate")) is not None:
        if updated < (wanted := wanted - rolling.get("partition", 0)):
            return (
                f"Waiting for partitioned roll out to finish: {updated} out of {wanted} new pods have been updated..."
            )
        return f"partitioned roll out complete: {updated} new pods have been updated..."
    if now["updateRevision"] != now["currentRevision"]:
        return (
            f"waiting for statefulset rolling update to complete {updated} pods at revision {now['updateRevision']}..."
        )
    return f"statefulset rolling update complete {now['currentReplicas']} pods at revision {now['currentRevision']}..."


_PROGRESS = {"Deployment": _of_deployment, "DaemonSet": _of_daemon_set, "StatefulSet": _of_stateful_set}


async def history(k: Kubectl) -> None:
    if (number := k.flags.number("revision")) < 0:
        raise Error(f"revision must be a positive integer: {number}")
    for target in await _workloads(k, 'no history viewer has been implemented for "{}"'):
        revisions = await revisions_of(k, target)
        causes = {at: annotations_of(each.holder).get(ANNOTATION_CHANGE_CAUSE) for at, each in revisions.items()}
        if not revisions:
            text = "No rollout history found."
        elif not number:
            text = tabbed(
                "REVISION\tCHANGE-CAUSE\n" + "".join(f"{at}\t{each or '<none>'}\n" for at, each in causes.items())
            )
        elif number not in revisions:
            raise Error("unable to find the specified revision")
        else:
            template = revisions[number].template
            if causes[number] and target.kind.kind == "Deployment":
                template["metadata"].setdefault("annotations", {})[ANNOTATION_CHANGE_CAUSE] = causes[number]
            text = "".join(pod_template(template))
        k.report(target, f"{f'with revision #{number}' if number else ''}\n{text}")


async def undo(k: Kubectl) -> None:
    number = k.flags.number("to-revision")
    k.manager = "kubectl"
    for target in await _workloads(k, 'no rollbacker has been implemented for "{}"'):
        if ANNOTATION_LAST_APPLIED in annotations_of(target.obj):
            k.note(
                f"Warning: resource {target.kind.plural}/{target.name} was previously managed with 'kubectl apply'. "
                f"Rolling back will not update the {ANNOTATION_LAST_APPLIED} annotation, "
                "which may cause unexpected behavior on "
                "future 'kubectl apply' operations. Consider using 'kubectl apply' with your previous configuration "
                "file instead."
            )
        with k.continuing():
            revisions = await revisions_of(k, target)
            is_deployment = target.kind.kind == "Deployment"
            if number and number not in revisions:
                raise Error(f"unable to find specified revision {number} in history")
            if not number and len(revisions) < 2:
                missing = f'no rollout history found for deployment "{target.name}"'
                raise Error(missing if is_deployment else "no last revision to roll back to")
            revision = revisions[number or list(revisions)[-2]]
            if k.dry_run == "client":
                template = "".join(pod_template(revision.template))
                k.report(target, template if is_deployment else f"will roll back to {template}")
            else:
                k.report(target, await _roll_back(k, target, revision, number))


async def _roll_back(k: Kubectl, target: Target, revision: Revision, number: int) -> str:
    if target.obj["spec"].get("paused"):
        raise Error(
            "you cannot rollback a paused deployment; resume it first with 'kubectl rollout resume' and try again"
        )
    if (template := without_hash(revision.template)) == without_hash(target.obj["spec"]["template"]):
        return f"skipped rollback (current template already matches revision {number})"
    if target.kind.kind == "Deployment":
        annotations = {key: value for key, value in annotations_of(target.obj).items() if key in _OWN_ANNOTATIONS}
        annotations |= {
            key: value for key, value in annotations_of(revision.holder).items() if key not in _OWN_ANNOTATIONS
        }
        values = {"/spec/template": template, "/metadata/annotations": annotations}
        patch = [{"op": "replace", "path": path, "value": value} for path, value in values.items()]
        target.obj = await k.write("PATCH", target.path(), patch, JSON_PATCH)
    else:
        target.obj = await k.write("PATCH", target.path(), revision.holder["data"], STRATEGIC)
    return "rolled back"


async def restart(k: Kubectl) -> None:
    def stamp_template(obj: Object) -> None:
        annotations = obj["spec"]["template"]["metadata"].setdefault("annotations", {})
        annotations["kubectl.kubernetes.io/restartedAt"] = timestamp(k.clock.now())

    for target in await _workloads(k):
        with k.continuing():
            if target.kind.qualified_name not in _WORKLOADS:
                raise _error_about(target, "restarting is not supported")
            if at(target.obj, "spec.paused"):
                raise _error_about(target, "can't restart paused deployment (run rollout resume first)")
            if not await edit(k, target, stamp_template, "failed to patch:"):
                raise Error(
                    f"failed to create patch for {target.name}: if restart has already been triggered within the past "
                    "second, please wait before attempting to trigger another"
                )
            k.report(target, "restarted")


async def pause(k: Kubectl) -> None:
    for target in await _workloads(k):
        with k.continuing():
            if target.kind.qualified_name != "deployments.apps":
                raise _error_about(target, "pausing is not supported")
            if at(target.obj, "spec.paused"):
                raise _error_about(target, "is already paused")
            await edit(k, target, lambda obj: obj["spec"].update(paused=True), "failed to patch:")
            k.report(target, "paused")


async def resume(k: Kubectl) -> None:
    for target in await _workloads(k):
        with k.continuing():
            if target.kind.qualified_name != "deployments.apps":
                raise _error_about(target, "resuming is not supported")
            if not at(target.obj, "spec.paused"):
                raise _error_about(target, "is not paused")
            await edit(k, target, lambda obj: obj["spec"].pop("paused"), "failed to patch:")
            k.report(target, "resumed")


def _error_about(target: Target, problem: str) -> Error:
    return Error(f'{target.kind.qualified_name} "{target.name}" {problem}')
