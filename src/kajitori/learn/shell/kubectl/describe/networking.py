"""The description of Services, EndpointSlices, Ingresses and NetworkPolicies."""

from collections.abc import Iterable

from kajitori.api.columns import cells
from kajitori.api.columns.cells import at
from kajitori.api.errors import StatusError
from kajitori.api.meta import Object, labels_of
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.describe.lines import NONE, UNSET, Lines, annotations, fields, head, labels, table


async def _slices(k: Kubectl, namespace: str, service: str) -> list[Object]:
    path = f"/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices"
    return await k.items(path, labelSelector=f"kubernetes.io/service-name={service}")


def _endpoints(slices: list[Object], port_name: str) -> str:
    found = []
    for each in slices:
        ready = [one["addresses"][0] for one in each.get("endpoints") or () if at(one, "conditions.ready", True)]
        ports = [port["port"] for port in each.get("ports") or () if port.get("name", "") == port_name]
        found += [f"[{host}]:{port}" if ":" in host else f"{host}:{port}" for port in ports for host in ready]
        found += [] if each.get("ports") else ready
    return cells.first_few(found, empty="" if slices else NONE)


async def service(k: Kubectl, target: Target) -> Iterable[str]:
    spec, slices = target.obj["spec"], await _slices(k, target.namespace, target.name)
    balancers = [
        each.get("ip", each.get("hostname", "")) + (f" ({each['ipMode']})" if "ipMode" in each else "")
        for each in at(target.obj, "status.loadBalancer.ingress", ())
    ]
    addresses = {
        "Selector": cells.labels(spec.get("selector")),
        "Type": spec["type"],
        "IP Family Policy": spec.get("ipFamilyPolicy"),
        "IP Families": cells.joined(spec.get("ipFamilies", ())),
        "IP": spec.get("clusterIP", ""),
        "IPs": cells.joined(spec.get("clusterIPs", ())),
        "External IPs": ",".join(spec.get("externalIPs", ())) or None,
        "Desired LoadBalancer IP": spec.get("loadBalancerIP"),
        "External Name": spec.get("externalName"),
        "LoadBalancer Ingress": ", ".join(balancers) or None,
    }
    lines = [*head(target.obj), *fields(addresses)]
    for port in spec.get("ports", ()):
        name, protocol = port.get("name", UNSET), port["protocol"]
        lines += fields(
            {
                "Port": f"{name}\t{port['port']}/{protocol}",
                "TargetPort": f"{port['targetPort']}/{protocol}",
                "AppProtocol": port.get("appProtocol"),
                "NodePort": f"{name}\t{port['nodePort']}/{protocol}" if "nodePort" in port else None,
                "Endpoints": _endpoints(slices, port.get("name", "")),
            }
        )
    policies = {
        "Session Affinity": spec.get("sessionAffinity", ""),
        "External Traffic Policy": spec.get("externalTrafficPolicy"),
        "Internal Traffic Policy": spec.get("internalTrafficPolicy"),
        "HealthCheck NodePort": spec.get("healthCheckNodePort"),
        "LoadBalancer Source Ranges": ",".join(spec.get("loadBalancerSourceRanges", ())) or None,
        "Traffic Distribution": spec.get("trafficDistribution"),
    }
    return *lines, *fields(policies)


async def endpoint_slice(_: Kubectl, target: Target) -> Iterable[str]:
    obj = target.obj
    lines = [*head(obj), f"AddressType:\t{obj['addressType']}\n"]
    ports = [(each.get("name") or UNSET, each.get("port", UNSET), each["protocol"]) for each in obj.get("ports") or ()]
    lines += ("Ports:\n", *table(("Name", "Port", "Protocol"), ports)) if ports else (f"Ports: {UNSET}\n",)
    lines.append("Endpoints:\n" if obj.get("endpoints") else f"Endpoints: {NONE}\n")
    for each in obj.get("endpoints") or ():
        lines.append(f"  - Addresses:\t{', '.join(each['addresses'])}\n    Conditions:\n")
        lines += fields({"Ready": at(each, "conditions.ready", UNSET)}, 3)
        pod = f"{at(each, 'targetRef.kind', '')}/{at(each, 'targetRef.name', '')}" if "targetRef" in each else None
        lines += fields({"Hostname": each.get("hostname", UNSET), "TargetRef": pod}, 2)
        lines += fields({"NodeName": each.get("nodeName", UNSET), "Zone": each.get("zone", UNSET)}, 2)
    return lines


async def ingress(k: Kubectl, target: Target) -> Iterable[str]:
    obj, spec = target.obj, target.obj["spec"]
    addresses = {each.get("ip") or each.get("hostname", "") for each in at(obj, "status.loadBalancer.ingress", ())}
    default = await _backend(k, target.namespace, spec["defaultBackend"]) if "defaultBackend" in spec else "<default>"
    summary = {"Namespace": target.namespace, "Address": ",".join(sorted(addresses))}
    summary |= {"Ingress Class": spec.get("ingressClassName", NONE), "Default backend": default}
    lines = [f"Name:\t{target.name}\n", labels("Labels", labels_of(obj)), *fields(summary), "TLS:\n" * ("tls" in spec)]
    for each in spec.get("tls", ()):
        subject = f"{each['secretName']} terminates" if "secretName" in each else "SNI routes"
        lines.append(f"  {subject} {','.join(each.get('hosts', ()))}\n")
    rows: list[tuple[str, ...]] = []
    for rule in spec.get("rules", ()):
        rows += [(rule.get("host", "*"), "")] * ("http" in rule)
        for path in at(rule, "http.paths", ()):
            rows.append(("  ", f"{path.get('path', '')} ", await _backend(k, target.namespace, path["backend"])))
    return *lines, "Rules:\n", *table(("Host", "Path", "Backends"), rows or [("*", "*", default)]), annotations(obj)


async def _backend(k: Kubectl, namespace: str, backend: Object) -> str:
    if resource := backend.get("resource"):
        return f"APIGroup: {resource.get('apiGroup', NONE)}, Kind: {resource['kind']}, Name: {resource['name']}"
    name, port = backend["service"]["name"], at(backend, "service.port.number") or at(backend, "service.port.name")
    try:
        ports = at(await k.read(f"/api/v1/namespaces/{namespace}/services/{name}"), "spec.ports", ())
        port_name = next((each.get("name", "") for each in ports if port in (each["port"], each.get("name"))), "")
        return f"{name}:{port} ({_endpoints(await _slices(k, namespace, name), port_name)})"
    except StatusError as error:
        return f"{name}:{port} (<error: {error}>)"


async def network_policy(_: Kubectl, target: Target) -> Iterable[str]:
    spec = target.obj["spec"]
    created = target.obj["metadata"]["creationTimestamp"].replace("T", " ").replace("Z", " +0000 UTC")
    if (selector := cells.selector(spec["podSelector"])) == NONE:
        selector += " (Allowing the specific traffic to all pods in this namespace)"
    lines = [*head(target.obj, {"Created on": created}), f"Spec:\n  PodSelector:     {selector}\n"]
    for direction, side in (("ingress", "from"), ("egress", "to")):
        if direction.title() not in spec["policyTypes"]:
            lines.append(f"  Not affecting {direction} traffic\n")
            continue
        rules = "    ----------\n".join("".join(_policy_rule(each, side)) for each in spec.get(direction, ()))
        lines.append(f"  Allowing {direction} traffic:\n")
        lines.append(rules or f"    {NONE} (Selected pods are isolated for {direction} connectivity)\n")
    return *lines, f"  Policy Types: {', '.join(spec['policyTypes'])}\n"


def _policy_rule(rule: Object, side: str) -> Lines:
    if not rule.get("ports"):
        yield "    To Port: <any> (traffic allowed to all ports)\n"
    for port in rule.get("ports", ()):
        numbers = f" Range: {port['port']}-{port['endPort']}" if "endPort" in port else f": {port.get('port', '<nil>')}"
        yield f"    To Port{numbers}/{port['protocol']}\n"
    if not rule.get(side):
        end = "source" if side == "from" else "destination"
        yield f"    {side.title()}: <any> (traffic not restricted by {end})\n"
    for peer in rule.get(side, ()):
        yield f"    {side.title()}:\n"
        for kind in ("namespace", "pod"):
            if f"{kind}Selector" in peer:
                yield f"      {kind.title()}Selector: {cells.selector(peer[f'{kind}Selector'])}\n"
        if block := peer.get("ipBlock"):
            yield f"      IPBlock:\n        CIDR: {block['cidr']}\n"
            yield f"        Except: {', '.join(block.get('except', ()))}\n"
