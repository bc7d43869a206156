"""Objects with the status that a cluster would have given them long ago, and a view of them."""

import asyncio
import copy

from kajitori.api.registry import BUILTIN
from kajitori.api.times import parse_timestamp
from kajitori.clone.source import LogKey, Source
from kajitori.why.dumps import DumpView
from kajitori.why.questions import Question, respond
from tests.why.catalogue.manifests import PORT, app, doc, flow, service

NOW, EARLIER = "2026-12-29T04:00:00Z", "2026-01-01T00:00:00Z"


def conditions(*texts):
    """Each is `Type=Status`, or `Type=Status=Reason`."""
    return {"conditions": [dict(zip(("type", "status", "reason"), each.split("="), strict=False)) for each in texts]}


def node(*others, spec=""):
    return doc("Node", "n1", f"spec: {{{spec}}}") | {"status": conditions("Ready=True", *others)}


def custom(kind, name, *states, text=""):
    kind, _, group = kind.partition(".")
    return doc("Database", name) | {
        "apiVersion": f"{group}/v1",
        "kind": kind,
        "status": conditions(*states),
        **flow(text),
    }


def pod(name, container=PORT, spec="", log="", exit_code=None):
    """It is ready, unless it has an exit code."""
    found = app(container, f"nodeName: n1, serviceAccountName: default, {spec}", name=name, kind="Pod")
    state = {"ready": True, "state": {"running": {"startedAt": EARLIER}}}
    if exit_code is not None:
        state = {"state": {"waiting": {"reason": "CrashLoopBackOff"}}, "restartCount": 5}
        state["lastState"] = {"terminated": {"exitCode": exit_code, "finishedAt": NOW}}
    ip = f"10.244.0.{sum(name.encode()) % 250}"
    status = {"phase": "Running", "podIP": ip, "podIPs": [{"ip": ip}], "containerStatuses": [{"name": "app", **state}]}
    return found | {"status": status | conditions(f"Ready={exit_code is None}"), "log": log}


def served(name, ports="{port: 80, targetPort: 8080}", spec="", **about_pod):
    """A pod with a Service and an endpoint."""
    own = pod(name, **about_pod)
    text = f"addressType: IPv4, ports: [{{port: 8080}}], endpoints: [{{addresses: [{own['status']['podIP']}]}}]"
    endpoints = doc("EndpointSlice", name, text, f"labels: {{kubernetes.io/service-name: {own['metadata']['name']}}}")
    return [own, service(spec=f"ports: [{ports}], {spec}", name=name), endpoints]


def idle(name, kind="DaemonSet"):
    spec = "" if kind == "DaemonSet" else "replicas: 0"
    return app(pod="nodeSelector: {pool: rare}", spec=spec, name=name, kind=kind) | {
        "status": {"observedGeneration": 1}
    }


def event(about, reason, message, kind="Warning"):
    involved = {"uid": f"{about['kind']} default/{about['metadata']['name']}"}
    fields = {"apiVersion": "v1", "involvedObject": involved, "lastTimestamp": NOW}
    return doc("Event", reason.lower()) | fields | {"type": kind, "reason": reason, "message": message}


def ask(objects, *words, **options):
    """Every kind counts as read."""
    source = Source("the test", kinds={(each.group, each.kind) for each in BUILTIN}, time_s=parse_timestamp(NOW))
    source.add(copy.deepcopy([node(), doc("Namespace", "default"), *objects]))
    for each in source.objects:
        metadata = each["metadata"]
        if all(one.namespaced for one in BUILTIN if one.kind == each["kind"]):
            metadata.setdefault("namespace", "default")
        if log := each.pop("log", ""):
            source.logs[LogKey(metadata["namespace"], metadata["name"], "app", False)] = log.encode()
    return asyncio.run(respond(Question(words=words, **options), DumpView(source), "default" if words else ""))
