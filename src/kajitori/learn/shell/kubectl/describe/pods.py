"""The description of pods, pod templates and their containers."""

from typing import Any
from urllib.parse import quote

from kajitori.api.columns import cells
from kajitori.api.columns.cells import at
from kajitori.api.meta import Object, annotations_of, labels_of, name_of, namespace_of
from kajitori.api.objects.pods import is_terminal
from kajitori.api.values import quantity
from kajitori.api.values.durations import time_since
from kajitori.api.values.go_text import go_text, quoted
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.describe.lines import (
    NONE,
    UNSET,
    Lines,
    annotations,
    controller,
    date,
    fields,
    head,
    labels,
    listing,
    section,
)

_VOLUMES: dict[str, tuple[str, dict[str, tuple[str, object]]]] = {
    "hostPath": ("HostPath (bare host directory volume)", {"Path": ("path", ""), "HostPathType": ("type", NONE)}),
    "emptyDir": (
        "EmptyDir (a temporary directory that shares a pod's lifetime)",
        {"Medium": ("medium", ""), "SizeLimit": ("sizeLimit", UNSET)},
    ),
    "secret": (
        "Secret (a volume populated by a Secret)",
        {"SecretName": ("secretName", ""), "Optional": ("optional", False)},
    ),
    "configMap": (
        "ConfigMap (a volume populated by a ConfigMap)",
        {"Name": ("name", ""), "Optional": ("optional", False)},
    ),
    "persistentVolumeClaim": (
        "PersistentVolumeClaim (a reference to a PersistentVolumeClaim in the same namespace)",
        {"ClaimName": ("claimName", ""), "ReadOnly": ("readOnly", False)},
    ),
    "local": ("LocalVolume (a persistent volume backed by local storage on a node)", {"Path": ("path", "")}),
    "projected": ("Projected (a volume that contains injected data from multiple sources)", {}),
    "downwardAPI": ("DownwardAPI (a volume populated by information about the pod)", {}),
}
"""The text for a type of volume, and each line's title, field and default."""


async def pod(k: Kubectl, target: Target) -> Lines:
    return _pod(target.obj, k.clock.now())


def _pod(obj: Object, now_s: float) -> Lines:
    metadata, spec, status = obj["metadata"], obj["spec"], obj["status"]
    yield from head(
        obj,
        {
            "Priority": spec.get("priority"),
            "Priority Class Name": spec.get("priorityClassName"),
            "Runtime Class Name": spec.get("runtimeClassName"),
            "Service Account": spec.get("serviceAccountName"),
            "Node": f"{spec['nodeName']}/{status.get('hostIP', '')}" if "nodeName" in spec else NONE,
            "Start Time": date(status["startTime"]) if "startTime" in status else None,
        },
    )
    if "deletionTimestamp" in metadata and not is_terminal(obj):
        yield f"Status:\tTerminating (lasts {time_since(metadata['deletionTimestamp'], now_s)})\n"
        yield f"Termination Grace Period:\t{metadata.get('deletionGracePeriodSeconds', 0)}s\n"
    else:
        yield f"Status:\t{status.get('phase', '')}\n"
    profile = at(spec, "securityContext.seccompProfile", {})
    yield from fields({"Reason": status.get("reason"), "Message": status.get("message")})
    yield from fields({"SeccompProfile": profile.get("type"), "LocalhostProfile": profile.get("localhostProfile")})
    yield f"IP:\t{status.get('podIP', '')}\n"
    yield "IPs:\n" if status.get("podIPs") else f"IPs:\t{NONE}\n"
    yield from (f"  IP:\t{each['ip']}\n" for each in status.get("podIPs", ()))
    yield from fields({"Controlled By": controller(obj), "NominatedNodeName": status.get("nominatedNodeName")})
    if "resources" in spec:
        yield from ("Resources:\n", *_resources(spec, 1))
    yield from _containers(spec, obj, "")
    states = {each["type"]: each["status"] for each in status.get("conditions", ())}
    gates = {each["conditionType"]: states.get(each["conditionType"], NONE) for each in spec.get("readinessGates", ())}
    for title, rows in (("Readiness Gates", gates), ("Conditions", states)):
        if rows:
            yield from (f"{title}:\n  Type\tStatus\n", *(f"  {name} \t{value} \n" for name, value in rows.items()))
    yield from _volumes(spec, "")
    yield f"QoS Class:\t{status.get('qosClass', '')}\n"
    yield from _placement(spec, "")
    yield from _spreading(spec, "")


def pod_template(template: Object) -> Lines:
    spec, template = template["spec"], {"metadata": {}} | template
    yield from ("Pod Template:\n", labels("  Labels", labels_of(template)))
    if annotations_of(template):
        yield annotations(template, "  Annotations")
    yield from fields({"Service Account": spec.get("serviceAccountName")}, 1)
    yield from (*_containers(spec, {}, "  "), *_volumes(spec, "  "), *_spreading(spec, "  "))
    yield from fields({"Priority Class Name": spec.get("priorityClassName")}, 1)
    yield from _placement(spec, "  ")


def _placement(spec: Object, indent: str) -> Lines:
    def text(each: Object) -> str:
        parts = [
            each.get("key", "")
            + "".join(mark + each[key] for key, mark in (("value", "="), ("effect", ":")) if key in each)
        ]
        parts += ["op=Exists"] * (each.get("operator") == "Exists")
        return " ".join(filter(None, parts)) + (
            f" for {each['tolerationSeconds']}s" if "tolerationSeconds" in each else ""
        )

    yield labels(f"{indent}Node-Selectors", spec.get("nodeSelector"))
    yield listing(
        f"{indent}Tolerations", map(text, sorted(spec.get("tolerations", ()), key=lambda each: each.get("key", "")))
    )


def _spreading(spec: Object, indent: str) -> Lines:
    if constraints := sorted(spec.get("topologySpreadConstraints", ()), key=lambda each: each["topologyKey"]):
        entries = (
            f"{each['topologyKey']}:{each['whenUnsatisfiable']} when max skew {each['maxSkew']} is exceeded"
            + (f" for selector {cells.selector(each['labelSelector'])}" if "labelSelector" in each else "")
            for each in constraints
        )
        yield listing(f"{indent}Topology Spread Constraints", entries)


def _containers(spec: Object, pod: Object, indent: str) -> Lines:
    for title, field in (
        ("Init Containers", "initContainer"),
        ("Containers", "container"),
        ("Ephemeral Containers", "ephemeralContainer"),
    ):
        statuses = {each["name"]: each for each in at(pod, f"status.{field}Statuses", ())}
        yield f"{indent}{title}:\n" * (f"{field}s" in spec)
        for container in spec.get(f"{field}s", ()):
            yield f"  {indent[:1]}{container['name']}:\n"
            yield from _container(container, statuses.get(container["name"]), pod)


def _container(container: Object, status: Object | None, pod: Object) -> Lines:
    identifiers = {name: status.get(name, "") if status else None for name in ("containerID", "imageID")}
    yield from fields(
        {
            "Container ID": identifiers["containerID"],
            "Image": container.get("image", ""),
            "Image ID": identifiers["imageID"],
        },
        2,
    )
    for title, field in (("Port", "containerPort"), ("Host Port", "hostPort")):
        ports = [
            f"{each.get(field, 0)}/{each.get('protocol', '')}" + (f" ({each['name']})" if "name" in each else "")
            for each in container.get("ports", ())
        ]
        yield f"    {title}{'s' * (len(ports) > 1)}:\t{', '.join(ports) or NONE}\n"
    yield from fields({"SeccompProfile": at(container, "securityContext.seccompProfile.type")}, 2)
    for field in ("command", "args"):
        yield f"    {field.title()}:\n" * (field in container)
        yield from (f"      {line}\n" for word in container.get(field, ()) for line in word.split("\n"))
    if status:
        yield from _state("State", status.get("state", {}))
        if "terminated" in status.get("lastState", {}):
            yield from _state("Last State", status["lastState"])
        yield f"    Ready:\t{status.get('ready', False)}\n    Restart Count:\t{status.get('restartCount', 0)}\n"
    yield from _resources(container, 2)
    probes = {name: container.get(f"{name.lower()}Probe") for name in ("Liveness", "Readiness", "Startup")}
    yield from fields({name: _probe(each) for name, each in probes.items() if each}, 2)
    yield from _environment(container, pod)
    yield "    Mounts:\n" if "volumeMounts" in container else f"    Mounts:\t{NONE}\n"
    for each in sorted(container.get("volumeMounts", ()), key=lambda each: each["mountPath"]):
        path = f",path={quoted(each['subPath'])}" if "subPath" in each else ""
        yield f"      {each['mountPath']} from {each['name']} ({'ro' if each.get('readOnly') else 'rw'}{path})\n"


def _state(title: str, state: Object) -> Lines:
    name, details = next(iter(state.items()), ("waiting", dict[str, Any]()))
    yield f"    {title}:\t{name.title()}\n"
    yield from fields({"Reason": details.get("reason")}, 3)
    if name == "terminated":
        yield from fields(
            {"Message": details.get("message"), "Exit Code": details["exitCode"], "Signal": details.get("signal")}, 3
        )
    yield f"      Started:\t{date(details.get('startedAt'))}\n" * (name != "waiting")
    yield f"      Finished:\t{date(details.get('finishedAt'))}\n" * (name == "terminated")


def _resources(owner: Object, level: int) -> Lines:
    for side in ("limits", "requests"):
        yield from section(side.title(), dict(sorted(at(owner, f"resources.{side}", {}).items())), level)


def _probe(probe: Object) -> str:
    if "exec" in probe:
        action = f"exec {go_text(probe['exec'].get('command', []))}"
    elif http := probe.get("httpGet"):
        path = quote("/" + http["path"].removeprefix("/"), safe="/$&+,:;=@")
        action = f"http-get {http['scheme'].lower()}://{http.get('host', '')}:{http['port']}{path}"
    elif tcp := probe.get("tcpSocket"):
        action = f"tcp-socket {tcp.get('host', '')}:{tcp['port']}"
    else:
        action = f"grpc <pod>:{at(probe, 'grpc.port')} {at(probe, 'grpc.service', '')}"
    times = {"delay": "initialDelaySeconds", "timeout": "timeoutSeconds", "period": "periodSeconds"}
    counts = (f"{name}={probe[name]}" for name in ("successThreshold", "failureThreshold"))
    return " ".join((action, *(f"{name}={probe.get(field, 0)}s" for name, field in times.items()), *counts))


def _environment(container: Object, pod: Object) -> Lines:
    yield "    Environment Variables from:\n" * ("envFrom" in container)
    for each in container.get("envFrom", ()):
        kind, source = ("Secret", each["secretRef"]) if "secretRef" in each else ("ConfigMap", each["configMapRef"])
        prefix = f" with prefix '{each['prefix']}'" if "prefix" in each else ""
        yield f"      {source.get('name', '')}\t{kind}{prefix}\tOptional: {go_text(source.get('optional', False))}\n"
    yield "    Environment:\n" if "env" in container else f"    Environment:\t{NONE}\n"
    for each in container.get("env", ()):
        yield f"      {each['name']}:\t{_variable(each, container, pod)}\n"


def _variable(variable: Object, container: Object, pod: Object) -> str:
    kind, source = next(iter(variable.get("valueFrom", {}).items()), ("", dict[str, Any]()))
    if kind == "fieldRef":
        known = {"metadata.name": name_of(pod), "metadata.namespace": namespace_of(pod)} if pod else {}
        return f"{known.get(source['fieldPath'], '')} ({source.get('apiVersion', '')}:{source['fieldPath']})"
    if kind == "resourceFieldRef":
        amount = quantity.milli(at(container, f"resources.{source['resource']}", "0"))
        count = -(-amount // (quantity.milli(source.get("divisor", "0")) or 1000))
        return (
            f"{count or ('node allocatable' if source['resource'].startswith('limits') else 0)} ({source['resource']})"
        )
    if place := {"secretKeyRef": "in secret", "configMapKeyRef": "of config map"}.get(kind):
        optional = go_text(source.get("optional", False))
        return f"<set to the key '{source['key']}' {place} '{source.get('name', '')}'>\tOptional: {optional}"
    return str(variable.get("value", "")).replace("\n", "\n      \t")


def volume_source(kind: str, source: Object) -> Lines:
    text, shown = _VOLUMES.get(kind, (f"{kind} (its details are not available here: use kubectl get -o yaml)", {}))
    return fields({"Type": text} | {title: source.get(*field) for title, field in shown.items()}, 2)


def _volumes(spec: Object, indent: str) -> Lines:
    yield f"{indent}Volumes:\n" if "volumes" in spec else f"{indent}Volumes:\t{NONE}\n"
    for volume in spec.get("volumes", ()):
        kind, source = next((each for each in volume.items() if each[0] != "name"), ("", dict[str, Any]()))
        yield f"  {indent[:1]}{volume['name']}:\n"
        yield from volume_source(kind, source)
        if kind == "downwardAPI":
            yield "    Items:\n"
            for each in source.get("items", ()):
                origin = at(each, "fieldRef.fieldPath") or at(each, "resourceFieldRef.resource")
                yield f"      {origin} -> {each['path']}\n"
        for each in source.get("sources", ()):
            names = {"SecretName": at(each, "secret.name"), "ConfigMapName": at(each, "configMap.name")}
            optional = at(each, "secret.optional") or at(each, "configMap.optional", False)
            yield from fields(names | {"Optional": optional if any(names.values()) else None}, 2)
            yield "    DownwardAPI:\ttrue\n" * ("downwardAPI" in each)
            yield from fields({"TokenExpirationSeconds": at(each, "serviceAccountToken.expirationSeconds")}, 2)
