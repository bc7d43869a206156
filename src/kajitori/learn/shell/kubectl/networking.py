"""`kubectl expose`, `create service` and `create ingress`."""

import re

from kajitori.api.columns.cells import at
from kajitori.api.meta import Object, labels_of
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.edits import edit
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.generators import only_name, parse_labels, port_number, required, submit
from kajitori.learn.shell.kubectl.targets import select

_TYPES = {each.lower(): each for each in ("ClusterIP", "NodePort", "LoadBalancer", "ExternalName")}
_SELECTORS = {
    "Pod": "metadata.labels",
    "Service": "spec.selector",
    "ReplicationController": "spec.selector",
    "Deployment": "spec.selector.matchLabels",
    "ReplicaSet": "spec.selector.matchLabels",
}
_RULE = re.compile(r"([\w*.-]*)(/[^=]*)=([\w-]+:[\w-]+)(,tls(?:=([\w.-]*))?)?", re.ASCII)


def number_or_name(text: str) -> int | str:
    return int(text) if re.fullmatch("[0-9]{1,9}", text) else text


async def expose(k: Kubectl) -> None:
    flags = k.flags
    given = flags.given.pop("selector", [""])[-1]  # here it is that of the Service, and selects no target
    if (affinity := flags.text("session-affinity")) not in ("", "None", "ClientIP"):
        raise Error(f"unknown session affinity: {affinity}")
    for target in await select(k, flags.words):
        with k.continuing():
            if target.kind.kind not in _SELECTORS:
                raise Error(f"cannot expose a {target.kind.kind}.{target.kind.group}".rstrip("."))
            spec = {
                "selector": parse_labels(given) if given else _selector(target),
                "ports": _ports(k, target),
                "type": flags.text("type"),
                "clusterIP": flags.text("cluster-ip"),
                "sessionAffinity": affinity,
                "externalIPs": flags.every("external-ip"),
            }
            labels = parse_labels(flags.text("labels")) if "labels" in flags else labels_of(target.obj)
            metadata = {"name": flags.text("name") or target.name[:63], "labels": labels}
            await submit(k, "services", {"metadata": metadata, "spec": spec}, operation="exposed")


async def set_selector(k: Kubectl) -> None:
    if not k.flags.words:
        raise Error("one selector is required")
    *words, text = k.flags.words
    for target in await select(k, words):
        if target.kind.qualified_name != "services":
            raise Error("setting a selector is only supported for Services")
        await edit(k, target, lambda obj: obj["spec"].update(selector=parse_labels(text)))
        k.report(target, "selector updated")


def _selector(target: Target) -> Object:
    if expressions := at(target.obj, "spec.selector.matchExpressions"):
        reason = f'couldn\'t convert expressions - "{expressions}" to map-based selector format'
    elif selector := at(target.obj, _SELECTORS[target.kind.kind]):
        return dict(selector)
    else:
        lacks = (
            "pod has no labels and cannot be exposed"
            if target.kind.kind == "Pod"
            else "service has no pod selector set"
        )
        reason = f"the {lacks}"
    raise Error(f"couldn't retrieve selectors via --selector flag or introspection: {reason}")


def _ports(k: Kubectl, target: Target) -> list[Object]:
    spec, flags = at(target.obj, "spec.template.spec") or target.obj["spec"], k.flags
    declared = spec.get("ports") or [port for each in spec.get("containers", ()) for port in each.get("ports", ())]
    protocols: dict[int, list[str]] = {}
    for each in declared:
        protocols.setdefault(each.get("containerPort") or each["port"], []).append(each.get("protocol", "TCP"))
    numbers = [port_number(each) for each in flags.listed("port")] or list(protocols)
    if not numbers and flags.text("cluster-ip") != "None":
        raise Error("couldn't find port via --port flag or introspection")
    ports = []
    for position, number in enumerate(numbers, 1):
        wanted = flags.every("protocol")[-1:] or protocols.get(number, ["TCP"])
        for protocol in wanted:
            name = f"port-{position}-{protocol.lower()}" if wanted[1:] else f"port-{position}" * (len(numbers) > 1)
            to = number_or_name(flags.text("target-port") or str(number))
            ports.append({"name": name, "port": number, "protocol": protocol, "targetPort": to})
    return ports


async def service(k: Kubectl) -> None:
    flags, kind = k.flags, _TYPES[k.name.split()[-1]]
    required(k, *["external-name"] * (kind == "ExternalName"))
    name, ports = only_name(k), []
    if "tcp" not in flags and flags.text("clusterip") != "None" and kind != "ExternalName":
        raise Error("at least one tcp port specifier must be provided")
    for text in flags.listed("tcp"):
        port, _, to = text.partition(":")
        numbers = {
            "port": port_number(port),
            "targetPort": number_or_name(to or port),
            "nodePort": flags.number("node-port"),
        }
        ports.append({"name": text.replace(":", "-"), "protocol": "TCP", **numbers})
    spec = {"type": kind, "selector": {"app": name}, "ports": ports}
    spec |= {"clusterIP": flags.text("clusterip"), "externalName": flags.text("external-name")}
    obj = {"metadata": {"name": name, "labels": {"app": name}}, "spec": spec}
    await submit(k, "services", obj, f"failed to create {kind} service:")


async def ingress(k: Kubectl) -> None:
    flags, name, default = k.flags, only_name(k), k.flags.text("default-backend")
    if not default and "rule" not in flags:
        raise Error(
            "not enough information provided: every ingress has to either specify a default-backend (which catches "
            "all traffic) or a list of rules (which catch specific paths)"
        )
    paths: dict[str, list[Object]] = {}
    secrets: dict[str, str] = {}
    for rule in flags.every("rule"):
        if not (found := _RULE.fullmatch(rule)):
            raise Error(f"rule {rule} is invalid and should be in format host/path=svcname:svcport[,tls[=secret]]")
        host, path, backend, tls, secret = found.groups("")
        match = {"path": path.removesuffix("*"), "pathType": "Prefix" if path.endswith("*") else "Exact"}
        paths.setdefault(host, []).append({**match, "backend": _backend(backend)})
        if tls and (host or secret):
            secrets.setdefault(host, secret)
    for each in flags.every("annotation"):
        if "=" not in each:
            raise Error(f"annotation {each} is invalid and should be in format key=[value]")
    if default and default.count(":") != 1:
        raise Error("default-backend should be in format servicename:serviceport")
    spec = {
        "ingressClassName": flags.text("class") or None,
        "defaultBackend": _backend(default) if default else None,
        "rules": [{"host": host, "http": {"paths": each}} for host, each in paths.items()],
        "tls": [
            {"secretName": each, "hosts": [host for host, secret in secrets.items() if host and secret == each]}
            for each in dict.fromkeys(secrets.values())
        ],
    }
    metadata = {"name": name, "annotations": dict(each.split("=", 1) for each in flags.every("annotation"))}
    await submit(k, "ingresses.networking.k8s.io", {"metadata": metadata, "spec": spec}, "failed to create ingress:")


def _backend(text: str) -> Object:
    name, _, port = text.partition(":")
    return {"service": {"name": name, "port": {"number" if port.isdigit() else "name": number_or_name(port)}}}
