"""A StatefulSet does not replace a pod that is not ready, even if its template has been corrected."""

from kajitori.api.kinds import apps, core
from kajitori.api.meta import Object, labels_of, name_of, namespace_of, status_of
from kajitori.api.well_known import LABEL_CONTROLLER_REVISION_HASH
from kajitori.why.check import check
from kajitori.why.facts.status import is_healthy, partition_of
from kajitori.why.kinds import is_a
from kajitori.why.observations import Observation, Observations
from kajitori.why.repairs import delete
from kajitori.why.view import View


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    if is_healthy(pod) or not is_a(owner := await view.workload_of(pod), apps.STATEFUL_SET):
        return
    revision, ordinal = status_of(owner).get("updateRevision"), name_of(pod).rpartition("-")[2]
    is_outdated = revision and labels_of(pod).get(LABEL_CONTROLLER_REVISION_HASH) != revision and ordinal.isdecimal()
    if is_outdated and int(ordinal) - (owner["spec"].get("ordinals") or {}).get("start", 0) >= partition_of(owner):
        about = {"owner": name_of(owner), "namespace": namespace_of(pod), "pod": name_of(pod)}
        yield Observation("outdated", about, commands=delete(pod))
