"""Explains the release of a Deployment that has been rolled back. It is history, so a scan never mentions it."""

from kajitori.api.kinds import apps
from kajitori.api.meta import Object, annotations_of, name_of, namespace_of, uid_of
from kajitori.api.objects.pods import containers_of
from kajitori.api.redaction import HIDDEN
from kajitori.api.well_known import ANNOTATION_REVISION_HISTORY
from kajitori.kit.translations import Message
from kajitori.why.facts.credentials import mask_for
from kajitori.why.facts.kept_logs import KeptRun, kept_runs_of
from kajitori.why.facts.names import listed
from kajitori.why.facts.status import revision_of
from kajitori.why.repairs import template_of
from kajitori.why.view import View, last_seen, owner_uids


async def note_rollback(deployment: Object, view: View) -> None:
    """If the Deployment has returned to an earlier template, note how the pods of the abandoned one ended."""
    abandoned = await _find_abandoned(deployment, view)
    if abandoned is None:
        return
    # The abandoned template may have had other credentials than the present one.
    mask = await mask_for(abandoned, view)
    images = [each["image"] for each in containers_of(template_of(abandoned)["spec"])]
    text = Message(t"revision {revision_of(abandoned)} ({listed(images)}) was rolled back: ")

    runs = await kept_runs_of(abandoned, view)
    if not runs:  # its pods did not get as far as a container
        if event := await _find_last_warning(abandoned, view):
            error = mask.hide(event.get("message", ""))
            view.note(text + Message(t"at {last_seen(event)}Z, {error}"))
        return

    failed = [each for each in runs if each.has_failed]
    with_error = [each for each in runs if each.log.recent_errors()]
    run = (failed or with_error or runs)[-1]
    ending = _describe_end(run, mask.hide(run.facts["message"]), mask.hide(_last_words(run)))
    text += Message(t"at {run.facts['finished'][:19]}Z, {ending}")
    command = f"kajitori logs replicaset/{name_of(abandoned)} -n {namespace_of(deployment)}{view.cluster_option}"
    view.note(text + Message(t"; `{command}` prints its log") if run.lines else text)


async def _find_last_warning(replica_set: Object, view: View) -> Object | None:
    """Return the last Warning event of the ReplicaSet, or of one of its former pods."""
    name, namespace = name_of(replica_set), namespace_of(replica_set)
    own = []
    for events in (await view.warned(namespace)).values():
        about = events[0]["involvedObject"]
        is_of_pod = about.get("kind") == "Pod" and about.get("name", "").rpartition("-")[0] == name
        if about.get("uid") == uid_of(replica_set) or (is_of_pod and about.get("namespace") == namespace):
            own.append(events[0])
    return max(own, key=last_seen, default=None)


async def _find_abandoned(deployment: Object, view: View) -> Object | None:
    """Return the ReplicaSet before the current one, if the current one had an earlier revision too."""
    replica_sets = await view.some(apps.REPLICA_SET, namespace_of(deployment))
    own = sorted((each for each in replica_sets if uid_of(deployment) in owner_uids(each)), key=revision_of)
    if len(own) < 2 or ANNOTATION_REVISION_HISTORY not in annotations_of(own[-1]):
        return None
    return own[-2] if revision_of(own[-2]) == revision_of(own[-1]) - 1 else None


def _last_words(run: KeptRun) -> str:
    log = run.log
    if not run.may_be_quoted:
        return HIDDEN
    return log.continued(log.gist) if log.lines else ""


def _describe_end(run: KeptRun, message: str, line: str) -> Message:
    facts = run.facts
    container = facts["container"]
    if message or not facts["started"]:
        return Message(t"container {container} did not start: {message or facts['reason']}")
    if not run.has_failed:
        return Message(t'container {container} ran until it was stopped, and logged "{line}"')
    ending = Message(t"container {container} exited with code {facts['exitCode']} ({facts['reason']})")
    return ending + Message(t', after it logged "{line}"') if line else ending
