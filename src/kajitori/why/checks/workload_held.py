"""A workload is paused or suspended, or its strategy keeps pods at an old template.

A scan reports only a paused rollout that is incomplete."""

from kajitori.api.meta import Object
from kajitori.why.check import Finding, Findings, Text, check
from kajitori.why.facts.status import partition_of, status_of, summary_of
from kajitori.why.kinds import WORKLOADS
from kajitori.why.repairs import address, is_updated_on_delete, kubectl, patch, put
from kajitori.why.view import View


@check(
    "workload",
    *WORKLOADS,
    paused=Text("Paused", "the rollout is paused", "resume it"),
    suspended=Text("Suspended", "the {kind} is suspended", "set spec.suspend to false"),
)
async def find(workload: Object, view: View) -> Findings:
    spec, status = workload["spec"], status_of(workload)
    if view.is_scan and (not spec.get("paused") or summary_of(workload)[0]):
        return
    if spec.get("paused"):
        yield Finding("paused", commands=kubectl("rollout", "resume", *address(workload)))
    if spec.get("suspend"):
        yield Finding(
            "suspended",
            {"kind": workload["kind"]},
            commands=patch(workload, lambda each: put(each, "spec.suspend", False)),
        )
    if status.get("updateRevision") != status.get("currentRevision") and (
        is_updated_on_delete(workload) or partition_of(workload)
    ):
        view.note("some pods keep an old template, because the updateStrategy is OnDelete or has a partition")
