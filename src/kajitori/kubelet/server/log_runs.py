"""Selects the current or previous run of a container for a log request."""

from http import HTTPStatus

from kajitori.api.meta import name_of
from kajitori.kit.http_messages import Failure
from kajitori.kubelet.pods.state import PodState, container_named, reported_containers
from kajitori.kubelet.pods.status import known_status
from kajitori.kubelet.pods.worker import PodWorker
from kajitori.kubelet.runtime.interface import ContainerRecord, ContainerState

_PULLS = {"ErrImagePull": "image can't be pulled", "ImagePullBackOff": "trying and failing to pull image"}


def log_record(worker: PodWorker, name: str, *, previous: bool) -> ContainerRecord:
    """The run of a container whose log is wanted. With `previous`, the last one that ended, other than the one shown
    now."""
    pod = worker.state.pod
    if container_named(pod["spec"], name) is None:
        raise Failure(HTTPStatus.BAD_REQUEST, f"container {name} is not valid for pod {name_of(pod)}")
    records = worker.state.containers.get(name) or []
    waiting = worker.state.waiting.get(name)
    if previous:
        ended = [r for r in records if r.state is ContainerState.EXITED]
        if records and records[0].state is ContainerState.EXITED and waiting is None:
            ended = ended[1:]
        if not ended:
            message = f'previous terminated container "{name}" in pod "{name_of(pod)}" not found'
            raise Failure(HTTPStatus.BAD_REQUEST, message)
        return ended[0]
    begun = [r for r in records if r.state is not ContainerState.CREATED]
    if not begun:
        message = f'container "{name}" in pod "{name_of(pod)}" {_why_it_has_no_log(worker.state, name)}'
        raise Failure(HTTPStatus.BAD_REQUEST, message)
    return begun[0]


def _why_it_has_no_log(state: PodState, name: str) -> str:
    shown = {s["name"]: s["state"] for s in reported_containers({"status": known_status(state)})}
    if name not in shown:
        return "is not available"
    if "waiting" not in shown[name]:
        return "is terminated"
    reason = shown[name]["waiting"]["reason"]
    return f"is waiting to start: {_PULLS.get(reason, reason)}"
