"""The scheduler's messages and decisions about a pod."""

from collections.abc import Sequence

from kajitori.api.errors import StatusError
from kajitori.api.meta import Object, condition_of, labels_of, name_of, namespace_of, status_of, uid_of
from kajitori.api.objects.pods import amounts, is_terminal, node_name, pod_requests
from kajitori.kit.translations import Message, join
from kajitori.why.explanation import Evidence
from kajitori.why.queries import query_scheduler, without_scheduler
from kajitori.why.view import Unreadable, View

_QUERIES_MAX = 20


def is_unscheduled(pod: Object) -> bool:
    return not node_name(pod) and not is_terminal(pod) and not pod["spec"].get("schedulingGates")


def fits_when_empty(pod: Object, node: Object) -> bool:
    allocatable = amounts(status_of(node).get("allocatable"))
    return all(amount <= allocatable.get(name, 0) for name, amount in pod_requests(pod).items())


def rejection_of(pod: Object) -> str:
    """The scheduler's last message about a pod that it could not place."""
    return ((condition_of(pod, "PodScheduled") or {}).get("message") or "") if is_unscheduled(pod) else ""


def rejection_evidence(pod: Object) -> Evidence:
    return Evidence(Message("condition PodScheduled"), without_noise(rejection_of(pod)).partition(" preemption:")[0])


def without_noise(message: str) -> str:
    """Remove what the scheduler says about ResourceClaims for every pod, also for one that has none."""
    return message.replace(" no new claims to deallocate,", "")


async def ask_scheduler(pod: Object, view: View) -> Object | None:
    """None, with a note, if it cannot be asked."""

    async def read() -> Object:
        view.spend(Message("decisions of the scheduler"), _QUERIES_MAX)
        try:
            return await query_scheduler(view.client, namespace_of(pod), {"pod": name_of(pod)})
        except StatusError as error:
            what = Message("no scores") if node_name(pod) else Message("no details from the scheduler")
            raise Unreadable(what + ": " + without_scheduler(error)) from None

    return None if view.is_offline else await view.or_note(view.once(("scheduler", uid_of(pod)), read))


async def decision_of(pod: Object, view: View) -> Object | None:
    """For a bound pod the record made at the time, otherwise a current one if the pod does not fit."""
    if (response := await ask_scheduler(pod, view)) is None:
        return None
    if not node_name(pod):
        now: Object | None = response["now"]
        return now if now and now["result"] != "scheduled" else None
    record: Object | None = response["record"]
    if record and (record["result"], record["node"]) == ("scheduled", node_name(pod)):
        return record
    view.note(Message("no scores: the pod was assigned without this scheduler process, or its record has expired"))
    return None


async def would_fit(pod: Object, view: View, without: Sequence[Object] = ()) -> bool | None:
    """Whether a node would take one such pod once the others are gone; None if the scheduler cannot be asked."""
    metadata = {"name": name_of(pod) or "trial", "namespace": namespace_of(pod), "labels": dict(labels_of(pod))}
    question: Object = {"workloads": [{"pod": {"metadata": metadata, "spec": pod["spec"]}, "replicas": 1}]}
    if without:
        question["drain"] = {"nodes": [], "pods": list(map(uid_of, without))}
    if view.is_offline and view.has_programs:  # a dump has no scheduler
        return None
    try:
        view.spend(Message("decisions of the scheduler"), _QUERIES_MAX)
        (result,) = (await query_scheduler(view.client, namespace_of(pod), question))["workloads"]
    except StatusError, Unreadable:
        return None
    return bool(result["fitting"]) if result["complete"] else None


def smallest_change(decision: Object) -> str:
    """The change that would make the pod of a decision without a node fit."""
    if nearest := next(iter(decision["nearMisses"]), None):
        fixes = dict.fromkeys(each["fix"] for each in nearest["obstacles"] if each["fix"])
        return word_fixes(nearest["node"], list(fixes))
    return "" if decision["nodes"] else Message("add a node")


def word_fixes(node: str, fixes: Sequence[str]) -> str:
    """Return one sentence with all the changes that let a pod fit on a node; empty without any."""
    return Message(t"to fit on {node}, {join(Message('; and '), fixes)}") if fixes else ""
