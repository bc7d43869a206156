"""Would the replacement of an evicted pod be created, and find its configuration? All raises Unreadable."""

from collections.abc import Sequence
from dataclasses import dataclass

from kajitori.api.errors import Forbidden, StatusError, TooManyRequests
from kajitori.api.kinds import core
from kajitori.api.meta import Object, annotations_of, labels_of, name_of, namespace_of
from kajitori.api.objects.pods import is_ready
from kajitori.kit.translations import Message
from kajitori.machines.rolling.forecast import Fate, Remark
from kajitori.why.admission import QuotaBudget, is_unauthorized
from kajitori.why.facts.references import references_of
from kajitori.why.masking import Mask
from kajitori.why.queries import try_creating
from kajitori.why.repairs import template_of
from kajitori.why.view import Unreadable, View, read_each
from kajitori.why.wording import describe

_SET_LATER = ("nodeName", "ephemeralContainers")
_SET_BY_ADMISSION = ("priority", "preemptionPolicy", "overhead")


@dataclass(slots=True)
class Replacement:
    """`obstacle` is the reason why `new` would not be created, or not start."""

    old: Object
    new: Object
    is_from_template: bool
    obstacle: str = ""


async def admit_replacements(pods: Sequence[Object], view: View) -> tuple[list[Replacement], list[Remark]]:
    """The replacements as admission leaves them, and a remark for each pod that gets none."""
    found = [await _draft(pod, view) for pod in sorted(pods, key=is_ready, reverse=True)]
    await read_each(found, lambda each: _admit(each, view))
    quotas = {name: QuotaBudget(await view.all(core.RESOURCE_QUOTA, name)) for name in set(map(namespace_of, pods))}
    for pod in pods:
        quotas[namespace_of(pod)].release(pod)
    for each in (each for each in found if not each.obstacle):
        _, exceeded = quotas[namespace_of(each.old)].charge(each.new, 1)
        each.obstacle = describe(exceeded) if exceeded else await _find_missing_reference(each.new, view)
    lost = [Remark(each.old, Fate.LOST, f"cannot return: {each.obstacle}") for each in found if each.obstacle]
    return [each for each in found if not each.obstacle], lost


async def _draft(pod: Object, view: View) -> Replacement:
    """The pod that its controller would create. That of a custom controller is assumed to be like the old one."""
    owner = next(iter((await view.owners(pod))[1:]), None)
    if owner:
        template = template_of(owner)
        claimed = set(map(name_of, owner["spec"].get("volumeClaimTemplates") or ()))
        volumes = [each for each in pod["spec"].get("volumes") or () if each["name"] in claimed]
        volumes += [each for each in template["spec"].get("volumes") or () if each["name"] not in claimed]
        spec = template["spec"] | {"volumes": volumes}
    else:
        template = pod
        spec = {name: value for name, value in pod["spec"].items() if name not in _SET_LATER + _SET_BY_ADMISSION}
    metadata = {
        "generateName": pod["metadata"].get("generateName") or f"{name_of(pod)}-",
        "namespace": namespace_of(pod),
        "labels": {**labels_of(pod), **labels_of(template)},
        "annotations": dict(annotations_of(template)),
        "ownerReferences": pod["metadata"]["ownerReferences"],
    }
    return Replacement(pod, {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}, bool(owner))


async def _admit(replacement: Replacement, view: View) -> None:
    old, new = replacement.old, replacement.new
    try:
        replacement.new = await try_creating(view.client, core.POD, new)
    except StatusError as error:
        message = Mask().with_values_of(new).hide(error.message)
        if isinstance(error, TooManyRequests) or (error.status_code >= 500 and "webhook" not in message):
            raise
        if isinstance(error, Forbidden) and "exceeded quota" in message:
            # Quotas come last in admission, and still count the old pod. It has what admission would have added.
            new["spec"] |= {name: value for name, value in old["spec"].items() if name not in _SET_LATER}
        elif is_unauthorized(error) or not (replacement.is_from_template or isinstance(error, Forbidden)):
            # A webhook may well reject the copy of a pod that it has already changed.
            view.note(Message(t"admission was not checked: {message}"))
        else:
            replacement.obstacle = f"admission rejects it: {message.partition(' is forbidden: ')[2] or message}"


async def _find_missing_reference(pod: Object, view: View) -> str:
    for wanted in references_of(pod["spec"]):
        resource = core.SECRET if wanted.kind == "Secret" else core.CONFIG_MAP
        try:
            source = await view.get(resource, wanted.name, namespace_of(pod))
        except Unreadable as error:
            view.note(str(error))
            continue
        if source is None:
            return f"its {wanted.kind} {wanted.name} does not exist"
        keys = {*(source.get("data") or ()), *(source.get("binaryData") or ())}
        if missing := {each["key"] for each in wanted.keyed} - keys:
            return f"its {wanted.kind} {wanted.name} has no key {min(missing)}"
    return ""
