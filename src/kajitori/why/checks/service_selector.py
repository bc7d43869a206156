"""A Service has no pods. The check compares its selector with the labels of the namespace's workloads and pods."""

from contextlib import suppress

from kajitori.api.kinds import apps, batch, core
from kajitori.api.meta import Object, controller_of, key_of, labels_of, namespace_of
from kajitori.why.check import Finding, Findings, Text, check
from kajitori.why.explanation import Ref
from kajitori.why.facts.names import listed, pairs
from kajitori.why.facts.services import likeness, pods_of, ready_endpoints, selector_of
from kajitori.why.kinds import is_a
from kajitori.why.repairs import address, kubectl, patch, put, template_of
from kajitori.why.view import Unreadable, View

_BUILT_IN = (("kube-system", "kube-dns"), ("default", "kubernetes"))
"""Kajitori's nodes respond for kube-dns themselves, and an API server on loopback publishes no endpoint."""
_NONE = "no pod has the labels {selector}"


@check(
    "network",
    core.SERVICE,
    scaled_to_zero=Text("NoPods", _NONE + ", because {workload} is scaled to zero", "scale it up"),
    not_created=Text("NoPods", _NONE + ", because {workload} has created none", "see `kajitori why` for that workload"),
    similar=Text("NoPods", _NONE + "; those of {workload} have {labels}", "set the Service's selector to {meant}"),
    partial=Text(
        "NoPods",
        _NONE + "; those of {workload} lack {unmet}",
        "remove that from the Service's selector or add it to the pods, if the Service is meant for them",
    ),
    elsewhere=Text(
        "NoPods", _NONE + " in this namespace, but in {namespace}", "create the Service in the namespace of its pods"
    ),
    no_pods=Text("NoPods", _NONE, "correct the Service's selector, or deploy its pods"),
    no_selector=Text("NoEndpoints", "it has no selector and no ready endpoint", "add a selector or an EndpointSlice"),
)
async def find(service: Object, view: View) -> Findings:  # noqa: C901
    selector, namespace = selector_of(service), namespace_of(service)
    if not selector:
        needs_none = service["spec"].get("type") == "ExternalName" or key_of(service) in _BUILT_IN
        if not needs_none and not await ready_endpoints(service, view):
            yield Finding("no_selector")
        return
    if await pods_of(service, view):
        return
    about, candidates, partial = {"selector": pairs(selector)}, [], list[dict[str, str]]()
    for resource in (apps.DEPLOYMENT, apps.STATEFUL_SET, apps.DAEMON_SET, batch.JOB, core.POD):
        for each in (e for e in await view.some(resource, namespace) if not is_a(e, core.POD) or not controller_of(e)):
            labels, own = labels_of(template_of(each)), about | {"workload": str(Ref.of(each))}
            if not is_a(each, core.POD) and selector.items() <= labels.items():
                if each["spec"].get("replicas") == 0:
                    yield Finding(
                        "scaled_to_zero",
                        own,
                        commands=kubectl("scale", *address(each), "--replicas=1"),
                        root=Ref.of(each),
                    )
                elif not is_a(each, batch.JOB):
                    yield Finding(
                        "not_created",
                        own,
                        root=Ref.of(each),
                        is_symptom=True,
                        state="progressing" if view.is_scan else "broken",
                    )
                return
            if labels and (score := likeness(service, each)):
                candidates.append((score, each))
            if unmet := {key: value for key, value in selector.items() if labels.get(key) != value}:
                partial += [own | {"unmet": pairs(unmet)}] if len(unmet) < len(selector) else []
    most = max((score for score, _ in candidates), default=0)
    best = [each for score, each in candidates if score == most]
    if len(best) == 1:
        labels = labels_of(template_of(best[0]))
        meant = (best[0]["spec"].get("selector") or {}).get("matchLabels") or dict(labels)
        about |= {"workload": str(Ref.of(best[0])), "labels": pairs(dict(labels)), "meant": pairs(meant)}
        yield Finding("similar", about, commands=patch(service, lambda each: put(each, "spec.selector", meant)))
        return
    with suppress(Unreadable):
        others = await view.labeled(core.POD, "", selector)
        if namespaces := sorted({namespace_of(each) for each in others} - {namespace}):
            yield Finding("elsewhere", about | {"namespace": listed(namespaces)})
            return
    yield Finding("partial", partial[0]) if len(partial) == 1 else Finding("no_pods", about)
