"""A rolling update cannot start a new pod because of its own old pods, and may not remove one first.

The scheduler tries whether the new pod would fit in the place of an old one."""

from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of
from kajitori.api.objects.pods import is_active, phase
from kajitori.why.check import check
from kajitori.why.explanation import Ref
from kajitori.why.facts.claims import claim_names
from kajitori.why.facts.creation import find_kept_revision, owned_by
from kajitori.why.facts.scheduling import is_unscheduled, rejection_evidence, rejection_of, would_fit
from kajitori.why.facts.status import quoted
from kajitori.why.gate.risks import Risk
from kajitori.why.observations import Observation, Observations
from kajitori.why.repairs import patch, put
from kajitori.why.view import View


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    if phase(pod) != "Pending" or not (revision := await find_kept_revision(pod, view)):
        return
    old = [each for each in await owned_by(revision, view) if is_active(each)]
    if is_unscheduled(pod):
        evidence = [rejection_evidence(pod)]
        would_help = await would_fit(pod, view, without=old[:1]) if rejection_of(pod) else False
    else:
        evidence = [quoted(each) for each in await view.warnings(pod) if each.get("reason") == "FailedAttachVolume"]
        would_help = bool(evidence) and any(set(claim_names(each)) & set(claim_names(pod)) for each in old)
    if would_help is False:
        return

    top = await view.workload_of(pod)
    yield Observation(
        "surge" if would_help else "surge/untried",
        {"deployment": name_of(top)},
        evidence,
        patch(top, lambda each: put(each, "spec.strategy.rollingUpdate.maxUnavailable", 1)),
        risk=Risk.RESTART,
        rests_on=[Ref.to(core.NODE, "")],
    )
