"""Tries a change in the scheduler, as `why -f` does, before anybody is advised to make it."""

from collections.abc import Sequence

from kajitori.api.errors import StatusError
from kajitori.api.meta import Object, labels_of, name_of, namespace_of, uid_of
from kajitori.kit.translations import Message
from kajitori.why.reader import Reader
from kajitori.why.view import Unreadable, View

_TRIALS_MAX = 20


async def would_fit(pod: Object, view: View, without: Sequence[Object] = ()) -> bool | None:
    """Whether a node would take one such pod once the others are gone; None if the scheduler cannot be asked."""
    metadata = {"name": name_of(pod) or "trial", "namespace": namespace_of(pod), "labels": dict(labels_of(pod))}
    question: Object = {"workloads": [{"pod": {"metadata": metadata, "spec": pod["spec"]}, "replicas": 1}]}
    if without:
        question["drain"] = {"nodes": [], "pods": list(map(uid_of, without))}
    if view.is_offline and view.has_programs:  # a dump has no scheduler
        return None
    try:
        view.spend(Message("decisions of the scheduler"), _TRIALS_MAX)
        (result,) = (await Reader(view.client, []).ask_scheduler(namespace_of(pod), question))["workloads"]
    except StatusError, Unreadable:
        return None
    return bool(result["fitting"]) if result["complete"] else None
