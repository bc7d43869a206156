"""A pod cannot start without a ConfigMap, a Secret or one of their keys. Values are never shown."""

from functools import partial

from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.api.objects.pods import node_name, phase
from kajitori.api.resource import Resource
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.containers import containers
from kajitori.why.facts.names import closest, listed, namespaces_with, similar_object
from kajitori.why.facts.references import Reference, references_of
from kajitori.why.observations import Observation, Observations
from kajitori.why.repairs import edit_pods
from kajitori.why.view import View

_OTHER = {"Secret": core.CONFIG_MAP, "ConfigMap": core.SECRET}


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    reasons, namespace = {each.waiting.get("reason") for each in containers(pod)}, namespace_of(pod)
    if not node_name(pod) or not (phase(pod) == "Pending" or "CreateContainerConfigError" in reasons):
        return
    for wanted in references_of(pod["spec"]):
        resource, name = core.SECRET if wanted.kind == "Secret" else core.CONFIG_MAP, wanted.name
        about = {"kind": wanted.kind, "name": name, "namespace": namespace}
        reason = "FailedMount" if wanted.is_volume else "CreateContainerConfigError"
        finding = partial(
            Observation,
            root=Ref.to(resource, name, namespace),
            reason=reason,
            category="volume" if wanted.is_volume else None,
        )
        if source := await view.get(resource, name, namespace):
            keys = [*(source.get("data") or ()), *(source.get("binaryData") or ())]
            for key in (each["key"] for each in wanted.keyed if each["key"] not in keys):
                if meant := closest(key, keys):
                    commands = await edit_pods(view, pod, partial(_rename_key, wanted, key, meant))
                    yield finding("misspelled_key", about | {"key": key, "similar": meant}, commands=commands)
                else:
                    yield finding("absent_key", about | {"key": key, "keys": listed(keys)})
        elif twins := await view.some(_OTHER[wanted.kind], namespace, fields=f"metadata.name={name}"):
            yield finding("other_kind", about | {"other": twins[0]["kind"]})
        elif similar := await similar_object(view, resource, name, namespace):
            commands = await edit_pods(view, pod, partial(_rename, wanted, name_of(similar)))
            yield finding("misspelled", about | {"similar": name_of(similar)}, commands=commands)
        elif others := await namespaces_with(view, resource, name):
            yield finding("elsewhere", about | {"other": listed(others)})
        else:
            # Many workloads of a namespace may fail, and the list depends on all its pods.
            list_unused = partial(_list_unused, resource, namespace, view)
            yield finding("absent", about, await view.once(("unused", resource.kind, namespace), list_unused))


async def _list_unused(resource: Resource, namespace: str, view: View) -> list[Evidence]:
    """List the ConfigMaps or Secrets that no pod uses, because one of them may have been meant."""
    used = {each.name for pod in await view.some(core.POD, namespace) for each in references_of(pod["spec"])}
    plain = (each for each in await view.some(resource, namespace) if each.get("type", "Opaque") == "Opaque")
    names = sorted(set(map(name_of, plain)) - used - {"kube-root-ca.crt"})
    return [Evidence(Message(t"{resource.kind}s that no pod uses"), listed(names))] if names else []


def _rename(wanted: Reference, name: str, spec: Object) -> None:
    for each in references_of(spec):
        if each[:2] == wanted[:2]:
            each.source["secretName" if "secretName" in each.source else "name"] = name


def _rename_key(wanted: Reference, old: str, new: str, spec: Object) -> None:
    for holder in (one for each in references_of(spec) if each[:2] == wanted[:2] for one in each.keyed):
        holder["key"] = new if holder["key"] == old else holder["key"]
