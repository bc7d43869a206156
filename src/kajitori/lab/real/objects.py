"""The objects of the real mode: the services' pods with real servers, and the load generator."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from kajitori.api.meta import Object, ObjectKey
from kajitori.lab.inputs.arrivals import generator
from kajitori.lab.real.cluster import IMAGE, PROGRAMS
from kajitori.lab.real.wire import Address
from kajitori.lab.services.service import PORT, Service
from kajitori.sim.demand.requests.settings import Call, Traffic
from kajitori.sim.demand.requests.tallies import UNNAMED

GENERATOR = ObjectKey("kube-system", "lab-generator")
"""The generator's pod, and the Service at which it collects reports."""
_START_MAX_S = 300
_SCHEDULE = "/schedule"
_LABELS = {"app": GENERATOR.name}
_UNBOUNDED = 1e9
"""A Python literal cannot be infinite."""
_CALL_MAX_S = 120.0
"""A call without a timeout fails after this time, because a packet to a deleted pod gets no response."""


class Graph(NamedTuple):
    """The traffic and the address of each service by its name, and the generator's address."""

    traffic: Mapping[str, Traffic]
    addresses: Mapping[str, Address]
    collector: Address


def call_settings(call: Call, graph: Graph) -> Object:
    retry, balance = call.retry, graph.traffic[call.service].balance
    return {
        "service": call.service,
        "address": graph.addresses[call.service],
        "connections": balance.connections,
        "max_age_s": min(balance.max_age_s, _UNBOUNDED),
        "probability": call.probability,
        "timeout_s": retry.timeout_s if retry.timeout_s < math.inf else _CALL_MAX_S,
        "retries": retry.retries,
        "backoff_s": retry.backoff_s,
        "has_budget": retry.budget < math.inf,
        "budget": min(retry.budget, _UNBOUNDED),
    }


def server_settings(service: Service, graph: Graph) -> Object:
    """`stages` has indexes of `calls`."""
    traffic = graph.traffic[service.key.name]
    calls = list(dict.fromkeys(traffic.calls))
    return {
        "service": service.key.name,
        "port": PORT,
        "collector": graph.collector,
        "ready_s": service.ready_s,
        "cpu_limit": service.resources.cpu_limit_milli / 1000,
        "costs_s": service.costs_s.round(6).tolist(),
        "timeout_s": service.load.timeout_s,
        "concurrency": min(traffic.concurrency, _UNBOUNDED),
        "queue_limit": min(traffic.queue_limit, _UNBOUNDED),
        "calls": [call_settings(call, graph) for call in calls],
        "stages": [list(map(calls.index, stage)) for stage in traffic.operations[UNNAMED].stages],
    }


def client_settings(service: Service, graph: Graph, duration_s: float, seed: int) -> Object:
    """All policies get the same requests for a seed."""
    name, requests = service.key.name, service.load.requests
    assert requests is not None
    return call_settings(Call(name, retry=graph.traffic[name].client), graph) | {
        "rates": [round(requests.mean(second, second + 1), 6) for second in range(int(duration_s))],
        "seed": int(generator(seed, name, "arrivals").integers(2**31)),
    }


def _container(program: str, *arguments: object) -> Object:
    command = ["python3", "-S", f"{PROGRAMS}/{program}", *map(str, arguments)]
    return {"image": IMAGE, "imagePullPolicy": "Never", "command": command}


def with_real_server(service: Service, graph: Graph) -> Service:
    """A startup probe makes a pod ready: a readiness probe would keep costing CPU time."""
    probe = {"tcpSocket": {"port": PORT}, "periodSeconds": 1}
    probe |= {"failureThreshold": math.ceil(service.ready_s) + _START_MAX_S}
    spec = service.template["spec"]
    container = (
        spec["containers"][0] | _container("server.py", server_settings(service, graph)) | {"startupProbe": probe}
    )
    return replace(service, template=service.template | {"spec": spec | {"containers": [container]}})


def _metadata(suffix: str = "") -> Object:
    return {"name": GENERATOR.name + suffix, "namespace": GENERATOR.namespace, "labels": _LABELS}


def collector_service() -> Object:
    return {"metadata": _metadata(), "spec": {"selector": _LABELS, "ports": [{"port": PORT}]}}


def schedule(settings: Object) -> Object:
    """The ConfigMap with the result of `client_settings`."""
    return {"metadata": _metadata(f".{settings['service']}"), "data": {settings["service"]: repr(settings)}}


def generator_pod(schedules: Sequence[Object], duration_s: float) -> Object:
    files = [f"{_SCHEDULE}/{name}" for each in schedules for name in each["data"]]
    container = _container("generator.py", PORT, int(duration_s), *files) | {
        "name": "generator",
        # The request gives it a weight with which it sends on time beside busy servers.
        "resources": {"requests": {"cpu": "100m"}},
        "volumeMounts": [{"name": "schedule", "mountPath": _SCHEDULE}],
    }
    sources = [{"configMap": {"name": each["metadata"]["name"]}} for each in schedules]
    spec = {
        "restartPolicy": "Never",
        "automountServiceAccountToken": False,
        "containers": [container],
        "volumes": [{"name": "schedule", "projected": {"sources": sources}}],
    }
    return {"metadata": _metadata(), "spec": spec}
