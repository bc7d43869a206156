"""Whether the pods of a changed template can replace those of a workload without a loss. All raises Unreadable."""

from collections import Counter

from kajitori.api.errors import StatusError
from kajitori.api.kinds import apps, core
from kajitori.api.meta import Object, labels_of, name_of, namespace_of, status_of, uid_of
from kajitori.api.objects.pods import containers_of, is_active, is_ready, is_terminal, node_name, phase, pod_requests
from kajitori.api.values import quantity
from kajitori.api.well_known import LABEL_POD_TEMPLATE_HASH
from kajitori.client.interface import Disconnected
from kajitori.kit.clock import within
from kajitori.kit.translations import Message
from kajitori.why.admission import QuotaBudget, is_unauthorized
from kajitori.why.facts.creation import max_unavailable, owned_by, pods_of_workload, pods_wanted
from kajitori.why.facts.scheduling import would_fit
from kajitori.why.gate.risks import Risk
from kajitori.why.kinds import is_a, workload_kind
from kajitori.why.queries import send, try_creating
from kajitori.why.repairs import json_patch, template_of
from kajitori.why.view import Unreadable, View

_TRIALS_MAX, _TIMEOUT_S = 50, 5.0


async def is_return_to_ready_pods(before: Object, after: Object, view: View) -> bool:
    """Whether the change only calls off a rollout: all pods that serve have the template to which it returns."""
    if not is_a(before, apps.DEPLOYMENT) or after["spec"] | {"template": template_of(before)} != before["spec"]:
        return False
    serving = [each for each in await owned_by(before, view) if status_of(each).get("readyReplicas")]
    return [_identify_template(each) for each in serving] == [_identify_template(after)]


def _identify_template(workload: Object) -> Object:
    template = template_of(workload)
    labels = {**labels_of(template), LABEL_POD_TEMPLATE_HASH: ""}
    return template | {"metadata": template["metadata"] | {"labels": labels}}


async def judge_rollout(before: Object, after: Object, view: View) -> Risk | None:
    pods = list(filter(is_active, await pods_of_workload(before, view)))
    keeps_ready = await is_return_to_ready_pods(before, after, view)
    replaced = [each for each in pods if not (keeps_ready and is_ready(each))]
    if any(map(_has_files, replaced)):
        return Risk.DATA
    if any(map(is_ready, replaced)) and not _keeps_serving(before):
        return Risk.RESTART
    patch = json_patch(before, after)
    pod = await view.once(("trial", uid_of(before), str(patch)), lambda: _admit(after, patch, view))
    if pod is None:
        return Risk.ADMISSION
    budget = QuotaBudget(await view.all(core.RESOURCE_QUOTA, namespace_of(before)))
    for each in pods:
        budget.release(each)
    if budget.charge(pod, pods_wanted(before))[1]:
        return Risk.ADMISSION
    if not await _fits_nodes(pod, replaced, view):
        return Risk.CAPACITY
    # The pods that serve stay until a new one is ready, so that has to fit beside them.
    idle = [each for each in replaced if node_name(each) and not is_ready(each)]
    is_stuck = not keeps_ready and await would_fit(pod, view, without=idle) is False
    return Risk.UNSCHEDULABLE if is_stuck else None


def _has_files(pod: Object) -> bool:
    volumes = pod["spec"].get("volumes") or ()
    return phase(pod) != "Pending" and any(each.keys() & {"emptyDir", "ephemeral"} for each in volumes)


def _keeps_serving(workload: Object) -> bool:
    return is_a(workload, apps.DEPLOYMENT) and max_unavailable(workload) < pods_wanted(workload)


async def _admit(workload: Object, patch: list[Object], view: View) -> Object | None:
    """The new pod as admission leaves it. None if admission rejects it or the patch."""
    view.spend(Message("results of dry runs"), _TRIALS_MAX)
    resource, namespace, template = workload_kind(workload), namespace_of(workload), template_of(workload)
    assert resource is not None
    metadata = template["metadata"] | {"name": "", "generateName": f"{name_of(workload)}-", "namespace": namespace}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": template["spec"]}
    try:
        path = f"{resource.path(namespace, name_of(workload))}?dryRun=All"
        await within(view.clock, _TIMEOUT_S, send(view.client, "PATCH", path, patch))
        return await within(view.clock, _TIMEOUT_S, try_creating(view.client, core.POD, pod))
    except (StatusError, Disconnected, TimeoutError) as error:
        if isinstance(error, StatusError) and error.status_code in (400, 403, 422) and not is_unauthorized(error):
            return None
        raise Unreadable(Message(t"a dry run failed: {error}")) from None


async def _fits_nodes(new: Object, replaced: list[Object], view: View) -> bool:
    """Whether nobody has requested the memory that the pods may use in addition, on the nodes where they are."""
    growing = [each for each in replaced if _memory_bytes(new) > _memory_bytes(each)]
    needed_bytes = Counter[str]()
    for each in growing:
        needed_bytes[node_name(each)] += _memory_bytes(new) - pod_requests(each).get("memory", 0)
    for name, size_bytes in needed_bytes.items():
        if (node := await view.get(core.NODE, name)) is None:
            return False
        taken = (pod_requests(each).get("memory", 0) for each in await view.pods_on(name) if not is_terminal(each))
        if sum(taken) + size_bytes > quantity.value((status_of(node).get("allocatable") or {}).get("memory", 0)):
            return False
    return True


def _memory_bytes(pod: Object) -> int:
    """The sum of the limits, or the request if that is more."""
    limits = ((each.get("resources") or {}).get("limits") or {} for each in containers_of(pod["spec"]))
    return max(sum(quantity.value(each.get("memory", 0)) for each in limits), pod_requests(pod).get("memory", 0))
