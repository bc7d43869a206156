"""The requests of operators and GitOps tools. No two of them have the same body, so no cache of bodies helps."""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import count
from typing import Any

import orjson

from tools.benchmarks.apiserver import charts
from tools.harness.connection import Target

Object = dict[str, Any]

OBJECTS = 200
"""The number of Deployments and of custom resources that the updates take turns on."""
SERIAL, INDEX = "<serial>", "<index>"
"""Placeholders: a number that differs in every request, and that number modulo OBJECTS."""

_NAMESPACE, _GROUP = "everyday", "bench.example.com"
_PODS = f"/api/v1/namespaces/{_NAMESPACE}/pods"
_DEPLOYMENTS = f"/apis/apps/v1/namespaces/{_NAMESPACE}/deployments"
QUEUES = f"/apis/{_GROUP}/v1/namespaces/{_NAMESPACE}/queues"
_JSON, _APPLY = "application/json", "application/apply-patch+yaml"


@dataclass(frozen=True, slots=True)
class Workload:
    name: str
    method: str
    path: str
    body: Object | None = None
    media_type: str = _JSON

    def requests(self, target: Target, first: int) -> Iterator[bytes]:
        """Endless requests, with serial numbers from `first` on."""
        template = orjson.dumps(self.body).decode() if self.body is not None else ""
        for serial in count(first):
            body = filled(template, serial).encode()
            yield target.request(self.method, filled(self.path, serial), body, self.media_type)


def filled(template: str, serial: int) -> str:
    return template.replace(SERIAL, str(serial)).replace(INDEX, str(serial % OBJECTS))


def _metadata(name: str) -> Object:
    labels = {"app.kubernetes.io/name": "orders", "app.kubernetes.io/instance": name, "tenant": f"t{INDEX}"}
    return {"name": name, "labels": labels, "annotations": {"example.com/commit": f"c{SERIAL}"}}


def _container(name: str, port_name: str, port: int) -> Object:
    options = [{"name": f"OPTION_{number}", "value": f"option-{number}"} for number in range(8)]
    return {
        "name": name,
        "image": f"registry.example.com/orders/{name}:{SERIAL}",
        "args": ["--listen", f":{port}"],
        "ports": [{"name": port_name, "containerPort": port}],
        "env": [*options, {"name": "BUILD", "value": f"b{SERIAL}"}],
        "resources": {"requests": {"cpu": "250m", "memory": "64Mi"}, "limits": {"memory": "512Mi"}},
        "volumeMounts": [{"name": "settings", "mountPath": "/etc/orders"}, {"name": "cache", "mountPath": "/cache"}],
        "securityContext": {"readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]}},
    }


def _pod_spec() -> Object:
    probe = {"httpGet": {"path": "/ready", "port": "web"}, "periodSeconds": 5}
    server = _container("server", "web", 8000) | {"readinessProbe": probe, "livenessProbe": probe}
    volumes = [{"name": "settings", "configMap": {"name": "orders"}}, {"name": "cache", "emptyDir": {}}]
    return {"containers": [server, _container("proxy", "admin", 9901)], "volumes": volumes}


def _pod() -> Object:
    return {"apiVersion": "v1", "kind": "Pod", "metadata": _metadata(f"orders-{SERIAL}"), "spec": _pod_spec()}


def _pod_of_chart() -> Object:
    metadata = {"name": f"shop-{SERIAL}", "labels": charts.labels(f"shop-{INDEX}")}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": charts.pod_spec(f"shop-{INDEX}", SERIAL)}


def _deployment() -> Object:
    name = f"orders-{INDEX}"
    template = {"metadata": {"labels": {"app": name}}, "spec": _pod_spec()}
    spec = {"replicas": 2, "selector": {"matchLabels": {"app": name}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": _metadata(name), "spec": spec}


def _queue(name: str) -> Object:
    topics = [
        {"name": f"topic{number}", "access": ["publish", "consume"], "sink": {"name": f"sink{number}-{SERIAL}"}}
        for number in range(5)
    ]
    spec = {
        "image": f"registry.example.com/broker:{SERIAL}",
        "brokers": 3,
        "quorum": 2,
        "disk": {"size": "20Gi"},
        "settings": {f"setting.{number}": str(number) for number in range(10)} | {"build": f"b{SERIAL}"},
        "topics": topics,
        "archive": {"schedule": "30 2 * * *", "url": f"s3://archive/{SERIAL}"},
    }
    return {"apiVersion": f"{_GROUP}/v1", "kind": "Queue", "metadata": _metadata(name), "spec": spec}


def _object(**properties: Object) -> Object:
    return {"type": "object", "properties": properties}


def _list_by(key: str, item: Object) -> Object:
    keys = {"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": [key]}
    return {"type": "array", "maxItems": 100, "items": item | {"required": [key]}, **keys}


def _crd() -> Object:
    """Has what the CRDs of operators have: defaults, bounds, a pattern, an enum, keyed lists and CEL rules."""
    text: Object = {"type": "string", "maxLength": 200}
    number: Object = {"type": "integer", "minimum": 1}
    topic = _object(
        name=text | {"pattern": "^[a-z][a-z0-9]*$"},
        durable={"type": "boolean", "default": True},
        access={"type": "array", "maxItems": 3, "items": {"type": "string", "enum": ["publish", "consume", "manage"]}},
        sink=_object(name=text, format=text | {"default": "json"}),
    )
    spec = _object(
        image=text,
        brokers=number,
        quorum=number,
        compression=text | {"default": "zstd"},
        disk=_object(size=text, storageClass=text),
        settings={"type": "object", "additionalProperties": text},
        topics=_list_by("name", topic),
        archive=_object(schedule=text, url=text, days=number | {"default": 30}),
    )
    rules = (
        "self.quorum <= self.brokers",
        "self.topics.all(t, t.name != 'internal')",
        "self.disk.size == oldSelf.disk.size",
    )
    spec |= {"required": ["image", "brokers"], "x-kubernetes-validations": [{"rule": rule} for rule in rules]}
    condition = _object(type=text, status=text, reason=text, message=text)
    status = _object(phase=text, conditions=_list_by("type", condition))
    return charts.crd(_GROUP, "Queue", {"spec": spec, "status": status}, subresources={"status": {}})


def _status() -> Object:
    types = ("Available", "Replicated", "Archived")
    conditions = [{"type": each, "status": "True", "reason": "Checked", "message": f"run {SERIAL}"} for each in types]
    return {"status": {"phase": "Serving", "conditions": conditions}}


def _new_image() -> Object:
    server = {"name": "server", "image": f"registry.example.com/orders/server:fix{SERIAL}"}
    return {"spec": {"template": {"spec": {"containers": [server]}}}}


PREREQUISITES = (
    ("/api/v1/namespaces", {"metadata": {"name": _NAMESPACE}}),
    (f"/api/v1/namespaces/{_NAMESPACE}/serviceaccounts", {"metadata": {"name": "default"}}),
    ("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", _crd()),
)
"""The objects to create first, with their collections."""

_DEPLOYMENT, _QUEUE = f"{_DEPLOYMENTS}/orders-{INDEX}", f"{QUEUES}/queue-{INDEX}"
APPLIES = (
    Workload("apply a Deployment", "PATCH", f"{_DEPLOYMENT}?fieldManager=sync", _deployment(), _APPLY),
    Workload("apply a custom resource", "PATCH", f"{_QUEUE}?fieldManager=sync", _queue(f"queue-{INDEX}"), _APPLY),
)
"""Their first OBJECTS requests create the objects that the other updates need."""
WORKLOADS = (
    *APPLIES,
    Workload(
        "strategic patch of a Deployment",
        "PATCH",
        f"{_DEPLOYMENT}?fieldManager=kubectl-set",
        _new_image(),
        "application/strategic-merge-patch+json",
    ),
    Workload(
        "patch a custom resource's status",
        "PATCH",
        f"{_QUEUE}/status?fieldManager=operator",
        _status(),
        "application/merge-patch+json",
    ),
    Workload("list custom resources by label", "GET", f"{QUEUES}?labelSelector=tenant%3Dt{INDEX}&resourceVersion=0"),
    Workload("create a custom resource", "POST", QUEUES, _queue(f"new-{SERIAL}")),
    Workload("create a pod of two containers", "POST", _PODS, _pod()),
    Workload("create a chart's pod", "POST", _PODS, _pod_of_chart()),
)
"""In this order: the patch takes a field from the manager of the apply, and the creates lengthen the list.
Without a resourceVersion, upstream would read the list from an etcd older than 3.4.31, and be far slower."""
