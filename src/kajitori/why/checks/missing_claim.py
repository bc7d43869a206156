"""A pod refers to a PersistentVolumeClaim, a ResourceClaim or a template of one that does not exist."""

from functools import partial

from kajitori.api.kinds import core, dynamic_resources
from kajitori.api.meta import Object, name_of, namespace_of, status_of
from kajitori.api.objects.pods import phase
from kajitori.why.check import check
from kajitori.why.explanation import Ref
from kajitori.why.facts.names import listed, namespaces_with, similar_object
from kajitori.why.observations import Observation, Observations
from kajitori.why.repairs import edit_pods
from kajitori.why.view import View


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    if phase(pod) != "Pending" and view.has_programs:
        return
    namespace, resource = namespace_of(pod), core.PERSISTENT_VOLUME_CLAIM
    for name in (each["claimName"] for each in _sources(pod["spec"])):
        if await view.get(resource, name, namespace) is None:
            similar = name_of(found) if (found := await similar_object(view, resource, name, namespace)) else ""
            commands = await edit_pods(view, pod, partial(_rename, name, similar)) if similar else []
            others = listed(await namespaces_with(view, resource, name))
            yield Observation(
                "misspelled" if similar else "absent",
                {"name": name, "similar": similar, "others": others},
                (),
                commands,
                Ref.to(resource, name, namespace),
            )
    created = {each["name"] for each in status_of(pod).get("resourceClaimStatuses") or ()}
    for entry in (each for each in pod["spec"].get("resourceClaims") or () if each["name"] not in created):
        name = entry.get("resourceClaimName") or entry["resourceClaimTemplateName"]
        resource = (
            dynamic_resources.RESOURCE_CLAIM
            if entry.get("resourceClaimName")
            else dynamic_resources.RESOURCE_CLAIM_TEMPLATE
        )
        if await view.get(resource, name, namespace) is None:
            yield Observation("device", {"kind": resource.kind, "name": name}, root=Ref.to(resource, name, namespace))


def _sources(spec: Object) -> list[Object]:
    return [each["persistentVolumeClaim"] for each in spec.get("volumes") or () if each.get("persistentVolumeClaim")]


def _rename(old: str, new: str, spec: Object) -> None:
    for each in _sources(spec):
        each["claimName"] = new if each["claimName"] == old else each["claimName"]
