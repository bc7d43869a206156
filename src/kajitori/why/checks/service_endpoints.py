"""A Service has endpoints, but some requests reach none, or the wrong application."""

import re

from kajitori.api.kinds import core, discovery
from kajitori.api.meta import Object, controller_of, name_of, namespace_of
from kajitori.api.objects.pods import node_name
from kajitori.api.values.images import parse_image
from kajitori.api.well_known import LABEL_SERVICE_NAME
from kajitori.why.check import Finding, Findings, Rank, Text, check
from kajitori.why.explanation import Ref
from kajitori.why.facts.names import listed
from kajitori.why.facts.services import may_be_unused, pods_of, selector_of
from kajitori.why.facts.status import is_healthy
from kajitori.why.view import View

_WORKLOADS_MAX = 5


@check(
    "network",
    core.SERVICE,
    rank=Rank.GENERAL,
    port_name=Text(
        "NoPort",
        "its port {port} has the name {name}, but its EndpointSlices have ports with the names: {names}",
        "give the port the same name in the Service and in its endpoints",
    ),
    foreign=Text(
        "MixedEndpoints",
        "its selector matches different applications: {workloads}",
        "narrow the selector, unless all of them serve its requests",
    ),
    local=Text(
        "LocalTrafficPolicy",
        "externalTrafficPolicy is Local, so its node ports drop requests on {nodes}",
        "set it to Cluster, or send requests only to the nodes of its pods",
    ),
)
async def find(service: Object, view: View) -> Findings:
    spec, namespace = service["spec"], namespace_of(service)
    if not selector_of(service):
        slices = await view.labeled(discovery.ENDPOINT_SLICE, namespace, {LABEL_SERVICE_NAME: name_of(service)})
        names = {port.get("name") or "" for each in slices for port in each.get("ports") or ()}
        for port in (each for each in spec.get("ports") or () if names and each.get("name", "") not in names):
            about = {
                "port": port["port"],
                "name": repr(port.get("name", "")),
                "names": listed(map(repr, sorted(names))),
            }
            yield Finding("port_name", about, is_latent=may_be_unused(service))
    if view.is_scan or not (pods := [each for each in await pods_of(service, view) if is_healthy(each)]):
        return  # the other cases may be intended
    owned = list({(controller_of(each) or {}).get("uid") or name_of(each): each for each in pods}.values())
    images = {Ref.of((await view.owners(each))[-1]): _program(each) for each in owned[:_WORKLOADS_MAX]}
    if len(set(images.values())) > 1 and spec.get("clusterIP") != "None":
        workloads = listed(f"{ref.kind} {ref.name} ({image})" for ref, image in images.items())
        yield Finding("foreign", {"workloads": workloads}, state="unknown")
    if (spec.get("type"), spec.get("externalTrafficPolicy")) == ("NodePort", "Local") and (
        nodes := sorted(set(map(name_of, await view.some(core.NODE))) - set(map(node_name, pods)))
    ):
        yield Finding("local", {"nodes": listed(nodes)}, state="unknown")


def _program(pod: Object) -> str:
    """The same for all versions of an application."""
    image = parse_image(pod["spec"]["containers"][0].get("image", ""))
    return re.sub(r"[-_](v?\d+|canary|stable|blue|green)$", "", image.repository.rpartition("/")[2]) if image else ""
