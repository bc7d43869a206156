"""The objects that an examination follows: those on which an object depends, and those that bring it traffic."""

from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import NamedTuple

from kajitori.api.gateway import kinds as gateway
from kajitori.api.kinds import apiregistration, apps, autoscaling, batch, core, discovery, networking, policy, rbac
from kajitori.api.meta import (
    Object,
    condition_is,
    controller_of,
    controller_uid_of,
    is_deleting,
    labels_of,
    name_of,
    namespace_of,
    status_of,
    uid_of,
)
from kajitori.api.objects.pods import is_active
from kajitori.api.selectors import from_label_selector
from kajitori.api.well_known import LABEL_SERVICE_NAME
from kajitori.why.explanation import Ref
from kajitori.why.facts.addresses import Address, addresses_of
from kajitori.why.facts.calls import all_addresses, call_of
from kajitori.why.facts.claims import users_of
from kajitori.why.facts.containers import RECENT_S
from kajitori.why.facts.context import SERVER_ERRORS
from kajitori.why.facts.creation import creation_error, failing_webhook, owned_by
from kajitori.why.facts.errors import failure_of
from kajitori.why.facts.names import closest
from kajitori.why.facts.operators import operators_of
from kajitori.why.facts.rbac import bindings_of_account, role_of
from kajitori.why.facts.recovery import mark_restarts
from kajitori.why.facts.servers import find_servers
from kajitori.why.facts.services import (
    FRONTS,
    ROUTES,
    backends_of,
    find_dns_service,
    healthy_pods_of,
    likeness,
    pods_of,
    selects,
)
from kajitori.why.facts.status import has_lasted, is_healthy, last_written
from kajitori.why.kinds import WORKLOADS, is_a, is_custom, owner_key, workload_kind
from kajitori.why.observations import Witness
from kajitori.why.repairs import template_of
from kajitori.why.view import Unreadable, View, owner_uids, selected

_OWNED = (core.POD, *WORKLOADS, core.SERVICE, core.PERSISTENT_VOLUME_CLAIM, networking.INGRESS)
"""The kinds among which the children of a custom resource are searched."""
_CLIENTS_MAX = 20
_METRICS_GROUPS = {
    "Resource": "metrics.k8s.io",
    "ContainerResource": "metrics.k8s.io",
    "Pods": "custom.metrics.k8s.io",
    "Object": "custom.metrics.k8s.io",
    "External": "external.metrics.k8s.io",
}
"""The API group from which an autoscaler reads each type of metric."""


class Lead(NamedTuple):
    """An examined object, with what decides where to look next."""

    obj: Object
    is_settled: bool
    has_symptoms: bool
    has_problem: bool
    """More than a weak sign was observed."""
    is_part: bool
    """It was reached from its owner, which already leads to the operator."""


async def dependencies(lead: Lead, view: View) -> list[Object]:
    """Return the objects whose failure is seen to affect this one. Raises Unreadable."""
    obj = lead.obj
    if is_a(obj, core.POD):
        return await _find_servers(obj, [], view)
    if workload_kind(obj):
        return await _of_workload(obj, view, is_settled=lead.is_settled)
    if is_a(obj, core.SERVICE):
        if pods := await pods_of(obj, view):
            return pods if lead.has_symptoms or not any(map(is_healthy, pods)) else []
        # Its clients fail because of whatever keeps these from creating pods.
        every = [e for kind in (apps.DEPLOYMENT, apps.STATEFUL_SET) for e in await view.some(kind, namespace_of(obj))]
        return [each for each in every if selects(obj, each)]
    if is_a(obj, *FRONTS):
        return [*await _services(obj, view), *await _gateways(obj, view)]
    if is_custom(Ref.of(obj).group) and namespace_of(obj):
        return [each for resource in _OWNED for each in await view.owned(resource, obj)]
    return []


async def surroundings(lead: Lead, view: View) -> list[Object]:
    """Return all objects that could affect this one, whether or not that has been seen. Raises Unreadable."""
    obj = lead.obj
    if is_a(obj, core.POD):
        return await _find_servers(obj, [] if is_deleting(obj) else await addresses_of(obj, view), view)
    if is_a(obj, core.SERVICE):
        return await pods_of(obj, view)

    found = await dependencies(lead, view)
    if is_a(obj, *FRONTS):
        return found
    if not is_custom(Ref.of(obj).group):
        return [*found, *await _of_others(obj, view), *await _failing_apis(obj, view)]
    operators = [] if lead.is_part else await operators_of(obj, view)
    # An object that works may keep failed parts, such as its earlier revisions.
    parts = await _find_parts(obj, view) if lead.has_problem else []
    return [*found, *operators, *parts]


def is_operator_of(dependency: Object, obj: Object) -> bool:
    """Whether one of the object's `dependencies` is its operator: a workload that a custom resource does not own."""
    is_owned = uid_of(obj) in owner_uids(dependency)
    return bool(is_custom(Ref.of(obj).group) and workload_kind(dependency) and not is_owned)


async def _find_parts(obj: Object, view: View) -> list[Object]:
    """The custom resources of its own API group that a custom resource controls, such as the runs of a pipeline's
    tasks."""
    group, namespace = Ref.of(obj).group, namespace_of(obj)
    if not namespace:
        return []
    kinds = [each for each in await view.kinds() if each.group == group and each.namespaced and "list" in each.verbs]
    owned: list[Object] = []
    for resource in kinds:
        with suppress(Unreadable):
            owned += await view.owned(resource, obj)
    return [each for each in owned if controller_uid_of(each) == uid_of(obj)]


async def can_do_without(obj: Object, view: View) -> bool:
    """Whether a dependency matters only if it has a finding, and not while it is in progress or cannot be read."""
    return is_a(obj, core.POD) or (is_a(obj, core.SERVICE) and bool(await healthy_pods_of(obj, view)))


async def _find_servers(pod: Object, configured: Sequence[Address], view: View) -> list[Object]:
    """Return the servers at these addresses, and those that the pod keeps failing to reach."""
    if is_deleting(pod) or view.is_past:
        return []
    calls = ((each, call_of(each, view.now_s)) for each in await all_addresses(pod, view))
    failing = [each for each, call in calls if call and call.witness is not Witness.PASSING_LINE]
    servers = [each.server for each in (*configured, *failing) if each.server]
    if any(each.is_failing for each in (*configured, *failing)) and (dns := await find_dns_service(view)):
        servers.append(dns)
    return [each for each in servers if not selects(each, pod)]


async def _of_workload(workload: Object, view: View, *, is_settled: bool) -> list[Object]:
    owned = [] if condition_is(workload, "Complete") else await owned_by(workload, view)
    if is_a(workload, batch.CRON_JOB):
        # While the newest Job runs, the one before shows how it will end, unless the template has changed.
        is_open = (
            len(owned) > 1
            and not status_of(owned[0]).get("failed")
            and not any(condition_is(owned[0], each) for each in ("Complete", "Failed"))
        )
        return owned[: 2 if is_open and template_of(owned[0])["spec"] == template_of(owned[1])["spec"] else 1]
    if is_a(workload, apps.DEPLOYMENT):
        return [each for each in owned if each["spec"].get("replicas") != 0]
    if is_settled:  # the pods that it has given up are no fault of it, unless that keeps happening
        return [pod for pod in owned if is_active(pod) or _was_just_evicted(pod, view.now_s)]
    error = await creation_error(workload, view)
    webhook = await failing_webhook(error.text, view) if error else None
    services = await _services(webhook, view) if webhook else []
    return [*owned, *(each for each in services if not selects(each, workload))]


def _was_just_evicted(pod: Object, now_s: float) -> bool:
    return status_of(pod).get("reason") == "Evicted" and not has_lasted(last_written(pod), now_s, RECENT_S)


async def _services(front: Object, view: View) -> list[Object]:
    return [one for each in backends_of(front) if (one := await view.get(core.SERVICE, each.name, each.namespace))]


async def _gateways(route: Object, view: View) -> list[Object]:
    found: list[Object | None] = []
    for each in route["spec"].get("parentRefs") or () if is_a(route, *ROUTES) else ():
        if each.get("kind", "Gateway") == "Gateway":
            found.append(await view.find(gateway.GATEWAY, each["name"], each.get("namespace") or namespace_of(route)))
    return list(filter(None, found))


async def _of_others(obj: Object, view: View) -> list[Object]:
    namespace, found = namespace_of(obj), None
    if is_a(obj, policy.POD_DISRUPTION_BUDGET):
        pods = selected(await view.all(core.POD, namespace), from_label_selector(obj["spec"].get("selector")))
        return [each for each in pods if is_active(each) and not is_healthy(each)]
    if is_a(obj, core.PERSISTENT_VOLUME_CLAIM) and status_of(obj).get("phase") == "Pending":
        return await users_of(obj, view)
    if is_a(obj, core.SERVICE_ACCOUNT):
        bindings = await bindings_of_account(name_of(obj), namespace, view)
        return [role for each in bindings if (role := await role_of(each, view))]
    if is_a(obj, rbac.ROLE_BINDING, rbac.CLUSTER_ROLE_BINDING):
        found = await role_of(obj, view)
    elif is_a(obj, autoscaling.HORIZONTAL_POD_AUTOSCALER):
        target = obj["spec"]["scaleTargetRef"]
        resource = await view.kind(target.get("apiVersion", "").rpartition("/")[0], target["kind"])
        found = await view.get(resource, target["name"], namespace) if resource else None
    elif is_a(obj, core.ENDPOINTS, discovery.ENDPOINT_SLICE):
        found = await view.get(core.SERVICE, labels_of(obj).get(LABEL_SERVICE_NAME, name_of(obj)), namespace)
    return [found] if found else []


async def _failing_apis(obj: Object, view: View) -> list[Object]:
    """The unavailable APIServices that keep a namespace from being deleted, or an autoscaler from reading metrics."""
    is_held = is_a(obj, core.NAMESPACE) and condition_is(obj, "NamespaceDeletionDiscoveryFailure")
    metrics = obj["spec"].get("metrics") or () if is_a(obj, autoscaling.HORIZONTAL_POD_AUTOSCALER) else ()
    groups = {_METRICS_GROUPS.get(each["type"]) for each in metrics}
    apis = await view.some(apiregistration.API_SERVICE) if is_held or groups else []
    failing = (each for each in apis if each["spec"].get("service") and not condition_is(each, "Available"))
    return [each for each in failing if is_held or each["spec"].get("group") in groups]


async def fronts(obj: Object, view: View) -> list[Object]:
    """The Services, Ingresses, routes and autoscalers that are meant for a workload, a bare pod or a Service."""
    namespace, found = namespace_of(obj), list[Object]()
    if is_a(obj, core.SERVICE):
        names = [name_of(obj)]
    elif not controller_of(obj) and is_a(obj, core.POD, apps.DEPLOYMENT, apps.STATEFUL_SET, apps.DAEMON_SET):
        for each in await view.some(core.SERVICE, namespace):
            with suppress(Unreadable):
                found += [each] if selects(each, obj) or (likeness(each, obj) and not await pods_of(each, view)) else []
        names = [name_of(each) for each in found]
        scalers = await view.some(autoscaling.HORIZONTAL_POD_AUTOSCALER, namespace)
        found += [each for each in scalers if each["spec"]["scaleTargetRef"]["name"] == name_of(obj)]
    else:
        return []
    for resource in (networking.INGRESS, *ROUTES) if names else ():
        for front in await view.some(resource, namespace):
            found += [front] if any(e.name in names or closest(e.name, names) for e in backends_of(front)) else []
    return found


async def failing_clients(namespace: str, services: Collection[str], view: View) -> list[Object]:
    """One pod of each workload of the namespace that fails on one of these Services."""
    pods = {owner_key(e): e for e in await view.some(core.POD, namespace) if is_active(e)}
    found = []
    for pod in sorted(pods.values(), key=is_healthy)[:_CLIENTS_MAX] if services else ():
        with suppress(Unreadable):
            addresses = await addresses_of(await mark_restarts(pod, view), view)
            own = (each for each in addresses if each.namespace == namespace and each.name in services)
            found += [pod] if any([await _fails_on(each, view) for each in own]) else []
    return found


async def _fails_on(address: Address, view: View) -> bool:
    failure = await failure_of(address.container, view)
    if address.is_failing or failure is None or failure.known not in SERVER_ERRORS:
        return address.is_failing
    servers = await find_servers(address.container, failure.line, view)
    return any(selects(address.service, each.pod) for each in servers if address.service)
