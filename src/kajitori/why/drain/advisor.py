"""The `Advisor` of a rolling run."""

from collections.abc import Sequence
from dataclasses import dataclass

from kajitori.api.errors import ServiceUnavailable
from kajitori.api.meta import annotations_of, controller_kind_of, controller_of, is_deleting, key_of, uid_of
from kajitori.api.objects.pods import is_ready, node_name
from kajitori.api.well_known import ANNOTATION_MIRROR_POD
from kajitori.client.interface import Client
from kajitori.kit.clock import Clock
from kajitori.kit.translations import Message
from kajitori.machines.rolling.drain import list_pods
from kajitori.machines.rolling.forecast import Fate, Forecast, Remark
from kajitori.machines.rolling.replicas import Workload
from kajitori.why.drain.evictions import check_evictions
from kajitori.why.drain.jobs import check_jobs
from kajitori.why.drain.local_data import check_host_paths, check_temporary_volumes
from kajitori.why.drain.placement import check_placement
from kajitori.why.drain.replacements import admit_replacements
from kajitori.why.explanation import WhyError
from kajitori.why.objects import explain
from kajitori.why.view import Unreadable, View


@dataclass(frozen=True, slots=True)
class DrainAdvisor:
    client: Client
    clock: Clock

    async def forecast(self, nodes: Sequence[str]) -> Forecast:
        view = View(self.client, self.clock)
        found = Forecast(gaps=view.notes)
        for pod in await list_pods(self.client, nodes):
            if ANNOTATION_MIRROR_POD not in annotations_of(pod) and controller_kind_of(pod) != "DaemonSet":
                (found.pods if controller_of(pod) else found.unmanaged).append(pod)
        # The replacement of a terminating pod may exist already.
        pods = [each for each in found.pods if not is_deleting(each)]
        try:
            found.remarks = await check_jobs(found.pods, view)
            finishing = {uid_of(each.pod) for each in found.remarks}
            pods = [each for each in pods if uid_of(each) not in finishing]
            replacements, lost = await admit_replacements(pods, view)
            found.remarks += lost
            found.remarks += await check_placement(replacements, found.pods, nodes, view)
            found.remarks += await check_evictions(pods, found.stranded(), view)
            pinned = {uid_of(each.old) for each in replacements if node_name(each.new)}
            found.remarks += await check_host_paths(pods, found.stranded() | pinned, view)
        except Unreadable as error:
            view.note(Message(t"the plan is incomplete: {error}"))
        if view.failures:
            raise ServiceUnavailable(view.failures[0])
        found.remarks += check_temporary_volumes(pods)
        found.remarks = sorted(map(_excuse_unready, found.remarks), key=lambda each: key_of(each.pod))
        return found

    async def explain(self, workload: Workload) -> list[str]:
        kind = f"{workload.kind.lower()}.{workload.group}".rstrip(".")
        try:
            found = await explain(self.client, kind, workload.name, workload.namespace, self.clock)
        except WhyError as error:
            return [str(error)]
        causes = (f"{each.message} (fix: {each.fix})" if each.fix else each.message for each in found.root_causes())
        return list(dict.fromkeys(causes))


def _excuse_unready(remark: Remark) -> Remark:
    """A pod that is failing already must not keep its machine from being patched."""
    if remark.fate is Fate.LOST and not is_ready(remark.pod):
        return Remark(remark.pod, Fate.HARMLESS, f"is not ready, and {remark.text}")
    return remark
