"""`kubectl scale` and `autoscale`."""

import re

from kajitori.api.meta import Object
from kajitori.api.values import quantity
from kajitori.learn.shell.kubectl.command import MERGE, Kubectl
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.generators import required, submit
from kajitori.learn.shell.kubectl.targets import select


async def scale(k: Kubectl) -> None:
    required(k, "replicas")
    if (replicas := k.flags.number("replicas")) < 0:
        raise Error("The --replicas=COUNT flag is required, and COUNT must be greater than or equal to 0")
    if not (targets := await select(k, k.flags.words)) and not k.errors:
        raise Error("no objects passed to scale")
    k.manager = "kubectl"
    for target in targets:
        current = target.obj.get("spec", {}).get("replicas", 0)
        if (expected := k.flags.number("current-replicas", -1)) not in (-1, current):
            raise Error(f"Expected replicas to be {expected}, was {current}")
        if k.dry_run != "client":
            await k.write("PATCH", target.path("scale"), {"spec": {"replicas": replicas}}, MERGE)
        target.obj["spec"]["replicas"] = replicas
        k.report(target, "scaled")


async def autoscale(k: Kubectl) -> None:
    required(k, "max")
    flags, least, most = k.flags, k.flags.number("min", -1), k.flags.number("max")
    if "cpu-percent" in flags:
        k.note(
            "Flag --cpu-percent has been deprecated, Use --cpu with percentage or resource quantity format "
            "(e.g., '70%' for utilization or '500m' for milliCPU)."
        )
    if most < 1:
        raise Error(f"--max=MAXPODS is required and must be at least 1, max: {most}")
    if most < least:
        raise Error(f"--max=MAXPODS must be larger or equal to --min=MINPODS, max: {most}, min: {least}")
    if "cpu-percent" in flags and "cpu" in flags:
        raise Error("--cpu-percent and --cpu are mutually exclusive")
    cpu = f"{flags.number('cpu-percent')}%" if flags.number("cpu-percent") > 0 else flags.text("cpu")
    metrics = [_metric(name, text) for name, text in (("cpu", cpu), ("memory", flags.text("memory"))) if text]
    for target in await select(k, flags.words):
        with k.continuing():
            kind = target.kind
            if not kind.has_subresource("scale"):
                reason = f"could not find scale subresource for {kind.group}/{kind.version}, Resource={kind.plural}"
                raise Error(f"cannot autoscale a {kind.kind}: {reason} in discovery information")
            spec = {"maxReplicas": most, "minReplicas": least if least > 0 else None, "metrics": metrics}
            reference = {"apiVersion": kind.api_version, "kind": kind.kind, "name": target.name}
            obj = {
                "metadata": {"name": flags.text("name") or target.name},
                "spec": {**spec, "scaleTargetRef": reference},
            }
            await submit(k, "horizontalpodautoscalers.v2.autoscaling", obj, operation="autoscaled")


def _metric(name: str, text: str) -> Object:
    target: Object
    if text.endswith("%"):
        if not re.fullmatch("0*[1-9][0-9]{0,8}%", text):
            raise Error(f"invalid percentage value: {text[:-1]}")
        target = {"type": "Utilization", "averageUtilization": int(text[:-1])}
    else:
        unit = ("m" if name == "cpu" else "Mi") * bool(re.fullmatch(r"[0-9.]+", text))
        try:
            target = {"type": "AverageValue", "averageValue": quantity.canonical(text + unit)}
        except ValueError:
            raise Error(f"invalid resource {name} value: {text}") from None
    return {"type": "Resource", "resource": {"name": name, "target": target}}
