"""A Service has endpoints, but some requests reach none, or the wrong application."""

from dataclasses import replace

from kajitori.api.kinds import core
from kajitori.api.meta import Object, controller_kind_of, controller_uid_of, name_of
from kajitori.api.objects.pods import node_name
from kajitori.api.values.images import parse_image
from kajitori.why.check import check
from kajitori.why.explanation import Ref
from kajitori.why.facts.containers import containers, is_scraped
from kajitori.why.facts.names import listed
from kajitori.why.facts.servers import product_of
from kajitori.why.facts.services import healthy_pods_of, may_be_unused, selector_of, slices_of
from kajitori.why.facts.settings import find_settings
from kajitori.why.observations import Observation, Observations, Part
from kajitori.why.view import View

_WORKLOADS_MAX = 5
_UNCLUSTERED = ("PostgreSQL", "Redis", "MySQL")
_REPLICATION = r"replicaof|slaveof|cluster-enabled|primary_conninfo|REPLICATION_MODE=(slave|replica)"


@check(core.SERVICE)
async def find(service: Object, view: View) -> Observations:
    spec = service["spec"]
    if not selector_of(service):
        names = {port.get("name") or "" for each in await slices_of(service, view) for port in each.get("ports") or ()}
        for port in (each for each in spec.get("ports") or () if names and each.get("name", "") not in names):
            about = {
                "port": port["port"],
                "name": repr(port.get("name", "")),
                "names": listed(map(repr, sorted(names))),
            }
            yield Observation("port_name", about)
    if pods := await healthy_pods_of(service, view):
        async for seen in _examine_pods(service, pods, view):
            yield seen


async def _examine_pods(service: Object, pods: list[Object], view: View) -> Observations:
    spec, parts = service["spec"], [Part.of_endpoints(Ref.of(service))]
    owned = list({controller_uid_of(each) or name_of(each): each for each in pods}.values())
    images = {Ref.of(await view.workload_of(each)): _program(each) for each in owned[:_WORKLOADS_MAX]}
    if len(set(images.values())) > 1 and not _are_versions(owned) and spec.get("clusterIP") != "None":
        workloads = listed(f"{ref.kind} {ref.name} ({image})" for ref, image in images.items())
        yield Observation("foreign", {"workloads": workloads}, parts=parts)
    if spec.get("clusterIP") != "None" and not await may_be_unused(service, view):
        for finding in filter(None, (await _check_databases(pods, view), _check_auxiliary_port(spec, pods[0]))):
            yield replace(finding, parts=parts)
    if (spec.get("type"), spec.get("externalTrafficPolicy")) == ("NodePort", "Local") and (
        nodes := sorted(set(map(name_of, await view.some(core.NODE))) - set(map(node_name, pods)))
    ):
        yield Observation("local", {"nodes": listed(nodes)})


async def _check_databases(pods: list[Object], view: View) -> Observation | None:
    servers = [each for pod in pods[:_WORKLOADS_MAX] for each in containers(pod) if product_of(each) in _UNCLUSTERED]
    if len({name_of(each.pod) for each in servers}) < 2:
        return None
    replicas = [each for each in servers if await find_settings(each, "", "", _REPLICATION, view)]
    if replicas and len(replicas) < len(servers):
        return Observation("replica", {"replica": name_of(replicas[0].pod)})
    # The members of a StatefulSet may have their roles from a script or an operator.
    if not replicas and all(controller_kind_of(each) == "ReplicaSet" for each in pods):
        return Observation("independent", {"count": len(pods), "product": product_of(servers[0])})
    return None


def _check_auxiliary_port(spec: Object, pod: Object) -> Observation | None:
    ports = spec.get("ports") or []
    declared = [e for each in pod["spec"]["containers"] for e in each.get("ports") or ()]
    others = [each["containerPort"] for each in declared if not is_scraped(each["containerPort"], pod)]
    for each in declared if len(ports) == 1 and others else ():
        is_target = ports[0].get("targetPort") in (each["containerPort"], each.get("name"))
        if is_target and each["containerPort"] not in (*others, ports[0]["port"]):
            about = {
                "port": ports[0]["port"],
                "name": each.get("name", each["containerPort"]),
                "others": listed(others),
            }
            return Observation("auxiliary", about)
    return None


def _program(pod: Object) -> str:
    """The same for all versions of an application."""
    image = parse_image(pod["spec"]["containers"][0].get("image", ""))
    return image.repository.rpartition("/")[2] if image else ""


def _are_versions(pods: list[Object]) -> bool:
    """Whether they have the same containers with the same ports, as the tracks of one application do."""
    shapes = [[(each["name"], each.get("ports")) for each in pod["spec"]["containers"]] for pod in pods]
    return all(each == shapes[0] for each in shapes) and any(ports for _, ports in shapes[0])
