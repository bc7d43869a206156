"""The description of nodes, namespaces, quotas, limit ranges, ConfigMaps and Secrets."""

from base64 import b64decode
from collections.abc import Iterable
from functools import reduce

from kajitori.api.columns import cells
from kajitori.api.columns.cells import at
from kajitori.api.errors import Forbidden, StatusError
from kajitori.api.meta import Object, labels_of, name_of, namespace_of
from kajitori.api.objects.pods import needed_together
from kajitori.api.values import quantity
from kajitori.api.values.durations import time_since
from kajitori.api.well_known import LABEL_ROLE, LABEL_ROLE_PREFIX
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.describe.lines import (
    UNSET,
    Lines,
    conditions,
    date,
    fields,
    head,
    listing,
    section,
    table,
)
from kajitori.learn.shell.kubectl.nodes import taint_text

_SYSTEM = {
    "Machine ID": "machineID",
    "System UUID": "systemUUID",
    "Boot ID": "bootID",
    "Kernel Version": "kernelVersion",
    "OS Image": "osImage",
    "Operating System": "operatingSystem",
    "Architecture": "architecture",
    "Container Runtime Version": "containerRuntimeVersion",
    "Kubelet Version": "kubeletVersion",
}
_STANDARD = ("cpu", "memory", "ephemeral-storage")
_LIMITS = {"Min": "min", "Max": "max", "Default Request": "defaultRequest", "Default Limit": "default"}
_LIMITS["Max Limit/Request Ratio"] = "maxLimitRequestRatio"


async def node(k: Kubectl, target: Target) -> Iterable[str]:
    obj, spec, status = target.obj, target.obj["spec"], target.obj["status"]
    roles = {key.partition("/")[2] for key in labels_of(obj) if key.startswith(LABEL_ROLE_PREFIX)}
    roles.add(labels_of(obj).get(LABEL_ROLE, ""))
    taints = sorted(spec.get("taints", ()), key=lambda each: (each["effect"], each["key"]))
    ranges = {"PodCIDR": spec.get("podCIDR"), "PodCIDRs": ",".join(spec.get("podCIDRs", ())) or None}
    lines = [
        *head(obj, {"Roles": cells.joined(sorted(roles - {""}))}),
        f"CreationTimestamp:\t{date(obj['metadata']['creationTimestamp'])}\n",
        listing("Taints", map(taint_text, taints)),
        *fields({"Unschedulable": spec.get("unschedulable", False)}),
        *await _lease(k, target.name),
        *conditions(obj, "type", "status", "lastHeartbeatTime", "lastTransitionTime", "reason", "message", padded=5),
        "Addresses:\n",
        *(f"  {each['type']}:\t{each['address']}\n" for each in status.get("addresses", ())),
        *section("Capacity", dict(sorted(status.get("capacity", {}).items()))),
        *section("Allocatable", dict(sorted(status.get("allocatable", {}).items()))),
        *section("System Info", {title: at(status, f"nodeInfo.{field}", "") for title, field in _SYSTEM.items()}),
        *fields(ranges | {"ProviderID": spec.get("providerID")}),
    ]
    try:
        running = f"spec.nodeName={target.name},status.phase!=Succeeded,status.phase!=Failed"
        pods = await k.items("/api/v1/pods", fieldSelector=running)
    except Forbidden:
        return *lines, "Pods:\tnot authorized\n"
    return *lines, *_allocation(pods, status.get("allocatable") or status.get("capacity", {}), k.clock.now())


async def _lease(k: Kubectl, name: str) -> Iterable[str]:
    try:
        spec = (await k.read(f"/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/{name}"))["spec"]
    except StatusError as error:
        return [f"Lease:\tFailed to get lease: {error}\n"]
    times = {
        f"{each.title()}Time": date(spec[f"{each}Time"]) if f"{each}Time" in spec else UNSET
        for each in ("acquire", "renew")
    }
    return section("Lease", {"HolderIdentity": spec.get("holderIdentity", UNSET), **times})


def _allocation(pods: list[Object], allocatable: Object, now_s: float) -> Lines:
    needs = [
        {
            side: needed_together(pod["spec"], side) | at(pod, f"spec.resources.{side}", {})
            for side in ("requests", "limits")
        }
        for pod in pods
    ]

    def shares(entries: list[dict[str, Object]], name: str) -> list[str]:
        totals = [
            reduce(quantity.add, (each[side].get(name, "0") for each in entries), "0")
            for side in ("requests", "limits")
        ]
        whole = quantity.milli(allocatable.get(name, "0"))
        if name not in _STANDARD and not name.startswith("hugepages-"):
            return totals
        return [f"{each} ({int(quantity.milli(each) / whole * 100) if whole else 0}%)" for each in totals]

    yield f"Non-terminated Pods:\t({len(pods)} in total)\n"
    yield from table(
        ("Namespace", "Name", "", "CPU Requests", "CPU Limits", "Memory Requests", "Memory Limits", "Age"),
        (
            (
                namespace_of(pod),
                name_of(pod),
                "",
                *shares([own], "cpu"),
                *shares([own], "memory"),
                time_since(pod["metadata"]["creationTimestamp"], now_s),
            )
            for pod, own in zip(pods, needs, strict=True)
        ),
    )
    yield "Allocated resources:\n  (Total limits may be over 100 percent, i.e., overcommitted.)\n"
    others = sorted(
        allocatable.keys() - {*_STANDARD, "pods"}, key=lambda name: (not name.startswith("hugepages-"), name)
    )
    yield from table(
        ("Resource", "Requests", "Limits"), ((name, *shares(needs, name)) for name in (*_STANDARD, *others))
    )


async def namespace(k: Kubectl, target: Target) -> Iterable[str]:
    quotas = await k.items(f"/api/v1/namespaces/{target.name}/resourcequotas")
    ranges = await k.items(f"/api/v1/namespaces/{target.name}/limitranges")
    lines = [*head(target.obj), f"Status:\t{target.obj['status']['phase']}\n"]
    lines += conditions(target.obj, "type", "status", "lastTransitionTime", "reason", "message")
    lines.append("\nResource Quotas\n" if quotas else "\nNo resource quota.\n")
    for each in quotas:
        lines += fields({"Name": name_of(each), "Scopes": ", ".join(sorted(at(each, "spec.scopes", ()))) or None}, 1)
        lines.append("  Resource\tUsed\tHard\n  --------\t---\t---\n")
        lines += (f"  {name}\t{used}\t{hard}\n" for name, used, hard in _quota_rows(each))
    if not ranges:
        return *lines, "\nNo LimitRange resource.\n"
    return *lines, "\nResource Limits\n", *_limit_table(ranges, " ")


def _quota_rows(obj: Object) -> list[tuple[str, str, str]]:
    used = at(obj, "status.used", {})
    return [(name, used.get(name, "0"), hard) for name, hard in sorted(at(obj, "status.hard", {}).items())]


def _limit_table(ranges: list[Object], indent: str) -> Lines:
    rows = [
        (limit["type"], name, *(limit.get(field, {}).get(name, "-") for field in _LIMITS.values()))
        for each in ranges
        for limit in each["spec"]["limits"]
        for name in sorted({name for field in _LIMITS.values() for name in limit.get(field, ())})
    ]
    return table(("Type", "Resource", *_LIMITS), rows, indent)


async def quota(_: Kubectl, target: Target) -> Iterable[str]:
    scopes = ", ".join(sorted(at(target.obj, "spec.scopes", ()))) or None
    names = fields({"Name": target.name, "Namespace": target.namespace, "Scopes": scopes})
    return *names, *table(("Resource", "Used", "Hard"), _quota_rows(target.obj), "")


async def limit_range(_: Kubectl, target: Target) -> Iterable[str]:
    return *fields({"Name": target.name, "Namespace": target.namespace}), *_limit_table([target.obj], "")


async def config_map(_: Kubectl, target: Target) -> Iterable[str]:
    data, binary = (sorted(target.obj.get(field, {}).items()) for field in ("data", "binaryData"))
    return (
        *head(target.obj),
        "\nData\n====\n",
        *(f"{key}:\n----\n{value}\n\n" for key, value in data),
        "\nBinaryData\n====\n",
        *(f"{key}: {len(b64decode(value))} bytes\n" for key, value in binary),
        "\n",
    )


async def secret(_: Kubectl, target: Target) -> Iterable[str]:
    sizes = {key: f"{len(b64decode(value))} bytes" for key, value in sorted(target.obj.get("data", {}).items())}
    return *head(target.obj), f"\nType:\t{target.obj['type']}\n\nData\n====\n", *fields(sizes)
