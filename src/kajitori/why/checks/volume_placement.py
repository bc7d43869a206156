"""A pod cannot be scheduled because of where its volume is, or because another pod has it."""

import re

from kajitori.api.kinds import core
from kajitori.api.meta import Object, controller_of, is_deleting, name_of, uid_of
from kajitori.api.objects.node_fit import matches_affinity, matches_terms
from kajitori.api.objects.pods import node_name
from kajitori.api.selectors.label_documents import describe_expression
from kajitori.machines.model import is_cordoned_by_rolling
from kajitori.why.check import check
from kajitori.why.facts.claims import claims_of, users_of
from kajitori.why.facts.names import listed
from kajitori.why.facts.scheduling import rejection_evidence, rejection_of
from kajitori.why.observations import Observation, Observations
from kajitori.why.view import View


@check(core.POD, rests_on=[core.NODE])
async def find(pod: Object, view: View) -> Observations:
    error, evidence = rejection_of(pod), [rejection_evidence(pod)]
    for claim in await claims_of(pod, view) if error else ():
        if "ReadWriteOncePod" in error and "ReadWriteOncePod" in claim["spec"]["accessModes"]:
            users = [each for each in await users_of(claim, view) if node_name(each) and not is_deleting(each)]
            # An old pod of the same Deployment is a matter of its strategy.
            top = uid_of(await view.workload_of(pod))
            for other in users[:1]:
                if controller_of(other) == controller_of(pod) or uid_of(await view.workload_of(other)) != top:
                    yield Observation("exclusive", {"claim": name_of(claim), "other": name_of(other)}, evidence)
        elif re.search("volume node affinity|PersistentVolume's node affinity|were unschedulable", error):
            volume = await view.get(core.PERSISTENT_VOLUME, claim["spec"].get("volumeName", ""))
            if volume and (finding := await _locate(pod, volume, view)):
                yield finding


async def _locate(pod: Object, volume: Object, view: View) -> Observation | None:
    """The reason why the pod can run on none of the volume's nodes."""
    if not (required := (volume["spec"].get("nodeAffinity") or {}).get("required")):
        return None
    about, evidence, terms = {"volume": name_of(volume)}, [rejection_evidence(pod)], required["nodeSelectorTerms"]
    nodes = [each for each in await view.all(core.NODE) if matches_terms(terms, each)]
    if not nodes:
        return Observation("no_node", about | {"terms": " or ".join(map(_describe_term, terms))}, evidence)
    allowed = [each for each in nodes if matches_affinity(pod["spec"], each)]
    if not allowed:
        return Observation("pinned", about | {"nodes": listed(map(name_of, nodes))}, evidence)
    if "were unschedulable" in rejection_of(pod) and all(each["spec"].get("unschedulable") for each in allowed):
        case = "rolling" if is_cordoned_by_rolling(allowed[0]) else "cordoned"
        return Observation(case, about | {"node": name_of(allowed[0])}, evidence)
    return None


def _describe_term(term: Object) -> str:
    rules = (*(term.get("matchExpressions") or ()), *(term.get("matchFields") or ()))
    return " and ".join(map(describe_expression, rules))
