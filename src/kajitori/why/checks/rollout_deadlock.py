"""A rolling update cannot start a new pod because of its own old pods, and may not remove one first."""

import re

from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of
from kajitori.api.objects.pods import phase, pod_requests
from kajitori.why.check import Text, check
from kajitori.why.facts.creation import find_kept_revision
from kajitori.why.facts.scheduling import rejection_evidence
from kajitori.why.facts.status import quoted
from kajitori.why.observations import Fault, Observations
from kajitori.why.repairs import patch, put, template_of
from kajitori.why.view import View

_IN_THE_WAY = re.compile("anti-affinity|free ports|ReadWriteOncePod|Multi-Attach")


@check(
    "scheduling",
    core.POD,
    surge=Text(
        "Unschedulable",
        "the new pod needs the place of an old pod of Deployment {deployment}, whose strategy removes none first",
        "set the strategy's maxUnavailable to 1",
    ),
)
async def find(pod: Object, view: View) -> Observations:
    if phase(pod) != "Pending" or not (old := await find_kept_revision(pod, view)):
        return
    top = (await view.owners(pod))[-1]
    evidence = [
        rejection_evidence(pod),
        *(quoted(e) for e in await view.warnings(pod) if e.get("reason") == "FailedAttachVolume"),
    ]
    text, before = " ".join(each.text for each in evidence), pod_requests(template_of(old))
    would_fit = "Insufficient" in text and all(each <= before.get(name, 0) for name, each in pod_requests(pod).items())
    if would_fit or _IN_THE_WAY.search(text):
        commands = patch(top, lambda each: put(each, "spec.strategy.rollingUpdate.maxUnavailable", 1))
        yield Fault("surge", {"deployment": name_of(top)}, evidence, commands)
