"""The description of workloads and their autoscalers."""

from collections import Counter
from collections.abc import Iterable

from kajitori.api.columns import cells
from kajitori.api.columns.cells import at
from kajitori.api.meta import Object, name_of
from kajitori.api.times import parse_timestamp
from kajitori.api.values.durations import human_duration
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.describe.lines import (
    NONE,
    UNSET,
    Lines,
    conditions,
    controller,
    date,
    fields,
    head,
    labels,
    section,
)
from kajitori.learn.shell.kubectl.describe.pods import pod_template
from kajitori.learn.shell.kubectl.revisions import owned, without_hash


def _counts(obj: Object) -> Counter[str]:
    return Counter({name: value for name, value in obj["status"].items() if isinstance(value, int)})


def _created(obj: Object) -> dict[str, str]:
    return {"CreationTimestamp": date(obj["metadata"]["creationTimestamp"])}


def _selector(obj: Object) -> dict[str, str]:
    return {"Selector": cells.selector(obj["spec"]["selector"])}


def _seconds(value: int | None, absent: str | None = None) -> str | None:
    return absent if value is None else f"{value}s"


async def _pods_status(k: Kubectl, target: Target) -> str:
    pods = await owned(k, target, f"/api/v1/namespaces/{target.namespace}/pods")
    count = Counter(at(each, "status.phase") for each in pods)
    return (
        f"Pods Status:\t{count['Running']} Running / {count['Pending']} Waiting / "
        f"{count['Succeeded']} Succeeded / {count['Failed']} Failed\n"
    )


async def deployment(k: Kubectl, target: Target) -> Iterable[str]:
    obj, spec, now = target.obj, target.obj["spec"], _counts(target.obj)
    sets, rolling = (
        await owned(k, target, f"/apis/apps/v1/namespaces/{target.namespace}/replicasets"),
        spec["strategy"].get("rollingUpdate"),
    )
    sets.sort(key=lambda each: (each["metadata"]["creationTimestamp"], name_of(each)))
    new = [each for each in sets if without_hash(each["spec"]["template"]) == without_hash(spec["template"])][:1]

    def created(chosen: list[Object]) -> str:
        texts = (
            f"{name_of(each)} ({_counts(each)['replicas']}/{each['spec']['replicas']} replicas created)"
            for each in chosen
        )
        return ", ".join(texts) or NONE

    summary = {
        "Replicas": f"{spec['replicas']} desired | {now['updatedReplicas']} updated | {now['replicas']} total | "
        f"{now['availableReplicas']} available | {now['unavailableReplicas']} unavailable",
        "StrategyType": spec["strategy"]["type"],
        "MinReadySeconds": spec.get("minReadySeconds", 0),
        "RollingUpdateStrategy": rolling
        and f"{rolling['maxUnavailable']} max unavailable, {rolling['maxSurge']} max surge",
    }
    owns = {"OldReplicaSets": created([each for each in sets if each not in new]), "NewReplicaSet": created(new)}
    return (
        *head(obj, _created(obj)),
        *fields(_selector(obj) | summary),
        *pod_template(spec["template"]),
        *conditions(obj, "type", "status", "reason", padded=1),
        *fields(owns if sets else {}),
    )


async def replica_set(k: Kubectl, target: Target) -> Iterable[str]:
    obj = target.obj
    replicas = f"{_counts(obj)['replicas']} current / {obj['spec']['replicas']} desired"
    return (
        *head(obj, _selector(obj)),
        *fields({"Controlled By": controller(obj), "Replicas": replicas}),
        await _pods_status(k, target),
        *pod_template(obj["spec"]["template"]),
        *conditions(obj, "type", "status", "reason", padded=1),
    )


async def stateful_set(k: Kubectl, target: Target) -> Iterable[str]:
    obj = target.obj
    spec = obj["spec"]
    rolling = spec["updateStrategy"].get("rollingUpdate", {})
    retention = spec.get("persistentVolumeClaimRetentionPolicy", {})
    claims = spec.get("volumeClaimTemplates", ())
    return (
        *head(obj, _created(obj) | _selector(obj)),
        *fields(
            {"Service Name": spec.get("serviceName") or None, "Pod Management Policy": spec["podManagementPolicy"]}
        ),
        f"Replicas:\t{spec['replicas']} desired | {_counts(obj)['replicas']} total\n",
        f"Update Strategy:\t{spec['updateStrategy']['type']}\n",
        *fields({"Partition": rolling.get("partition"), "MaxUnavailable": rolling.get("maxUnavailable")}, 1),
        *section(
            "Persistent Volume Claim Retention Policy", {f"W{key[1:]}": each for key, each in sorted(retention.items())}
        ),
        await _pods_status(k, target),
        *pod_template(spec["template"]),
        "Volume Claims:\n" if claims else f"Volume Claims:\t{NONE}\n",
        *(line for claim in claims for line in _claim_template(claim)),
    )


def _claim_template(claim: Object) -> Lines:
    yield from fields({"Name": name_of(claim), "StorageClass": at(claim, "spec.storageClassName", "")}, 1)
    yield labels("  Labels", at(claim, "metadata.labels"))
    yield labels("  Annotations", at(claim, "metadata.annotations"))
    capacity = at(claim, "spec.resources.requests.storage", "<default>")
    yield from fields({"Capacity": capacity, "Access Modes": at(claim, "spec.accessModes", [])}, 1)


async def daemon_set(k: Kubectl, target: Target) -> Iterable[str]:
    obj, now, template = target.obj, _counts(target.obj), target.obj["spec"]["template"]
    return (
        *head(obj, _selector(obj) | {"Node-Selector": cells.labels(template["spec"].get("nodeSelector"))}),
        f"Desired Number of Nodes Scheduled: {now['desiredNumberScheduled']}\n",
        f"Current Number of Nodes Scheduled: {now['currentNumberScheduled']}\n",
        f"Number of Nodes Scheduled with Up-to-date Pods: {now['updatedNumberScheduled']}\n",
        f"Number of Nodes Scheduled with Available Pods: {now['numberAvailable']}\n",
        f"Number of Nodes Misscheduled: {now['numberMisscheduled']}\n",
        await _pods_status(k, target),
        *pod_template(template),
    )


async def job(_: Kubectl, target: Target) -> Iterable[str]:
    obj, spec, status, now = target.obj, target.obj["spec"], target.obj["status"], _counts(target.obj)
    start, end = status.get("startTime"), status.get("completionTime")
    ready = f" ({status['ready']} Ready)" if "ready" in status else ""
    summary = {
        "Controlled By": controller(obj),
        "Parallelism": spec.get("parallelism"),
        "Completions": spec.get("completions", UNSET),
        "Completion Mode": spec.get("completionMode"),
        "Suspend": spec.get("suspend"),
        "Backoff Limit": spec.get("backoffLimit"),
        "TTL Seconds After Finished": spec.get("ttlSecondsAfterFinished"),
        "Start Time": start and date(start),
        "Completed At": end and date(end),
        "Duration": start and end and human_duration(parse_timestamp(end) - parse_timestamp(start)),
        "Active Deadline Seconds": _seconds(spec.get("activeDeadlineSeconds")),
        "Pods Statuses": f"{now['active']} Active{ready} / {now['succeeded']} Succeeded / {now['failed']} Failed",
        "Completed Indexes": status.get("completedIndexes", NONE) if spec.get("completionMode") == "Indexed" else None,
    }
    return *head(obj, _selector(obj)), *fields(summary), *pod_template(spec["template"])


async def cron_job(_: Kubectl, target: Target) -> Iterable[str]:
    spec, status, job_spec = target.obj["spec"], target.obj["status"], target.obj["spec"]["jobTemplate"]["spec"]
    summary = {
        "Schedule": spec["schedule"],
        "Concurrency Policy": spec["concurrencyPolicy"],
        "Suspend": str(spec.get("suspend", UNSET)),
        "Time Zone": spec.get("timeZone", UNSET),
        "Successful Job History Limit": spec.get("successfulJobsHistoryLimit", UNSET),
        "Failed Job History Limit": spec.get("failedJobsHistoryLimit", UNSET),
        "Starting Deadline Seconds": _seconds(spec.get("startingDeadlineSeconds"), UNSET),
        "Selector": cells.selector(job_spec["selector"]) if "selector" in job_spec else UNSET,
        "Parallelism": job_spec.get("parallelism", UNSET),
        "Completions": job_spec.get("completions", UNSET),
        "Active Deadline Seconds": _seconds(job_spec.get("activeDeadlineSeconds")),
    }
    state = {
        "Last Schedule Time": date(status["lastScheduleTime"]) if "lastScheduleTime" in status else UNSET,
        "Active Jobs": ", ".join(each["name"] for each in status.get("active", ())) or NONE,
    }
    return *head(target.obj), *fields(summary), *pod_template(job_spec["template"]), *fields(state)


async def autoscaler(k: Kubectl, target: Target) -> Iterable[str]:
    obj = await k.read(f"/apis/autoscaling/v2/namespaces/{target.namespace}/horizontalpodautoscalers/{target.name}")
    spec, now, reference = obj["spec"], _counts(obj), obj["spec"]["scaleTargetRef"]
    metrics = spec.get("metrics", [])
    measured = at(obj, "status.currentMetrics", []) + [{}] * len(metrics)
    return (
        *head(obj),
        *fields(
            _created(obj) | {"Reference": f"{reference['kind']}/{reference['name']}", "Metrics": "( current / target )"}
        ),
        *map(_metric, metrics, measured, strict=False),
        *fields({"Min replicas": spec.get("minReplicas", UNSET), "Max replicas": spec["maxReplicas"]}),
        *_behavior(spec.get("behavior")),
        f"{reference['kind']} pods:\t{now['currentReplicas']} current / {now['desiredReplicas']} desired\n",
        *conditions(obj, "type", "status", "reason", "message"),
    )


def _metric(metric: Object, measured: Object) -> str:
    field = metric["type"][0].lower() + metric["type"][1:]
    source, current = metric[field], at(measured, f"{field}.current", {})
    measure = next(each for each in ("averageValue", "value", "averageUtilization") if each in source["target"])
    now, wanted, unit = current.get(measure, "<unknown>"), source["target"][measure], ""
    if "metric" not in source:
        subject = (
            f"resource {source['name']}"
            + (f' of container "{source["container"]}"' if "container" in source else "")
            + " on pods"
        )
    else:
        owner = source.get("describedObject")
        subject = f'"{source["metric"]["name"]}"' + (f" on {owner['kind']}/{owner['name']}" if owner else "")
        unit = " on pods" if field == "pods" else f" (target {'average ' * (measure != 'value')}value)"
    if measure == "averageUtilization":
        unit, wanted = "  (as a percentage of request)", f"{wanted}%"
        now = f"{now}% ({current.get('averageValue')})" if measure in current else now
    return f"  {subject}{unit}:\t{now} / {wanted}\n"


def _behavior(behavior: Object | None) -> Lines:
    yield "Behavior:\n" * (behavior is not None)
    for title, field in (("Scale Up", "scaleUp"), ("Scale Down", "scaleDown")):
        if rules := (behavior or {}).get(field):
            yield f"  {title}:\n"
            if "stabilizationWindowSeconds" in rules:
                yield f"    Stabilization Window: {rules['stabilizationWindowSeconds']} seconds\n"
            yield f"    Select Policy: {rules.get('selectPolicy', 'Max')}\n    Policies:\n"
            for each in rules.get("policies", ()):
                yield f"      - Type: {each['type']}\tValue: {each['value']}\tPeriod: {each['periodSeconds']} seconds\n"
