"""A Service has no pods. The check compares its selector with the labels of the namespace's workloads and pods."""

from contextlib import suppress
from dataclasses import replace

from kajitori.api.kinds import apps, batch, core, discovery
from kajitori.api.meta import Object, controller_kind_of, controller_of, key_of, labels_of, name_of, namespace_of
from kajitori.why.check import check
from kajitori.why.explanation import Ref
from kajitori.why.facts.names import is_respelled_label, listed, namespaces_with, pairs
from kajitori.why.facts.services import likeness, pods_of, ready_endpoints, selector_of
from kajitori.why.facts.status import is_idle
from kajitori.why.kinds import is_a
from kajitori.why.observations import Observation, Observations
from kajitori.why.repairs import patch, put, template_of
from kajitori.why.view import Unreadable, View

_BUILT_IN = (("kube-system", "kube-dns"), ("default", "kubernetes"))
"""Kajitori's nodes respond for kube-dns themselves, and an API server on loopback publishes no endpoint."""
_SERVERS = (apps.DEPLOYMENT, apps.STATEFUL_SET, apps.DAEMON_SET, core.REPLICATION_CONTROLLER, batch.JOB, batch.CRON_JOB)


@check(core.SERVICE)
async def find(service: Object, view: View) -> Observations:
    if not (selector := selector_of(service)):
        needs_none = service["spec"].get("type") == "ExternalName" or key_of(service) in _BUILT_IN
        if not needs_none and not await ready_endpoints(service, view):
            yield Observation("no_selector", rests_on=[Ref.to(discovery.ENDPOINT_SLICE, "", namespace_of(service))])
        return
    if await pods_of(service, view):
        return
    workloads = [each for kind in _SERVERS for each in await view.some(kind, namespace_of(service))]
    # A custom workload, such as a Rollout, shows in its ReplicaSets.
    sets = await view.some(apps.REPLICA_SET, namespace_of(service))
    workloads += [each for each in sets if controller_kind_of(each) != "Deployment"]
    if own := [each for each in workloads if selector.items() <= labels_of(template_of(each)).items()]:
        found = _explain_absence(max(own, key=lambda each: each["spec"].get("replicas", 1)))
    else:
        bare = [each for each in await view.some(core.POD, namespace_of(service)) if not controller_of(each)]
        found = await _explain_mismatch(service, [*workloads, *bare], view)
        found = replace(found, unmet=found.unmet or selector)
    if found:
        yield replace(found, parameters={"selector": pairs(selector), **found.parameters})


def _explain_absence(workload: Object) -> Observation | None:
    root = Ref.of(workload)
    if workload["spec"].get("replicas") == 0:
        return Observation("scaled_to_zero", {"workload": root}, root=root)
    if is_a(workload, batch.JOB, batch.CRON_JOB):
        return None
    # Every new workload begins like this. If it stays so, its own finding says why.
    return Observation("not_created/idle" if is_idle(workload) else "not_created", {"workload": root}, root=root)


async def _explain_mismatch(service: Object, workloads: list[Object], view: View) -> Observation:
    selector = selector_of(service)
    scored = [(likeness(service, each), each) for each in workloads if labels_of(template_of(each))]
    most = max((score for score, _ in scored), default=0)
    if len(best := [each for score, each in scored if score == most > 0]) == 1:
        return _compare_labels(service, best[0])
    with suppress(Unreadable):
        others = await view.labeled(core.POD, "", selector)
        # Pods beside a Service of the same name belong to another installation.
        served = [namespace_of(service), *await namespaces_with(view, core.SERVICE, name_of(service))]
        if namespaces := sorted(set(map(namespace_of, others)) - set(served)):
            return Observation("elsewhere", {"namespace": listed(namespaces)})  # it may be unrelated
    sharing = [each for each in workloads if 0 < len(_find_unmet(service, each)) < len(selector)]
    if len(sharing) == 1:
        return _compare_labels(service, sharing[0])
    return Observation("no_pods", missing=Ref.to(core.POD, "", namespace_of(service)))


def _find_unmet(service: Object, workload: Object) -> dict[str, str]:
    labels = labels_of(template_of(workload))
    return {key: value for key, value in selector_of(service).items() if labels.get(key) != value}


def _compare_labels(service: Object, workload: Object) -> Observation:
    """A label is only respelled. One that the pods lack, such as role=primary in a failover, may be right."""
    labels = dict(labels_of(template_of(workload)))
    unmet = _find_unmet(service, workload)
    meant = {key: value for key, value in selector_of(service).items() if key not in unmet}
    for wrong in unmet.items():
        meant.update([each for each in labels.items() if is_respelled_label(wrong, each)][:1])
    about = {"workload": Ref.of(workload), "labels": pairs(labels)}
    if len(meant) < len(selector_of(service)):
        return Observation("partial", about | {"unmet": pairs(unmet)}, unmet=unmet)
    commands = patch(service, lambda each: put(each, "spec.selector", meant))
    return Observation("similar", about | {"meant": pairs(meant)}, commands=commands)
