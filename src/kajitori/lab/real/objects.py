"""The objects of the real mode: a service's pods with a real server, and its load generator."""

import math
from dataclasses import replace

from kajitori.api.meta import Object
from kajitori.lab.inputs.arrivals import generator
from kajitori.lab.real.cluster import IMAGE, PROGRAMS
from kajitori.lab.services.service import PORT, Service

_START_MAX_S = 300
_SCHEDULE = "/schedule"


def _container(program: str, *arguments: object) -> Object:
    command = ["python3", "-S", f"{PROGRAMS}/{program}", *map(str, arguments)]
    return {"image": IMAGE, "imagePullPolicy": "Never", "command": command}


def with_real_server(service: Service) -> Service:
    """A startup probe makes a pod ready: a readiness probe would keep costing CPU time."""
    probe = {"tcpSocket": {"port": PORT}, "periodSeconds": 1}
    probe |= {"failureThreshold": math.ceil(service.ready_s) + _START_MAX_S}
    spec = service.template["spec"]
    container = spec["containers"][0] | _container("server.py", PORT, service.ready_s) | {"startupProbe": probe}
    return replace(service, template=service.template | {"spec": spec | {"containers": [container]}})


def generator_name(service: Service) -> str:
    """No pod of a service can have this name."""
    return f"{service.key.name}.load"


def schedule(service: Service, duration_s: float) -> Object:
    """The ConfigMap with the generator's files."""
    requests = service.load.requests
    assert requests is not None
    rates = (requests.mean(second, second + 1) for second in range(int(duration_s)))
    data = {"rates": " ".join(f"{each:.6g}" for each in rates), "costs": " ".join(f"{s:.6f}" for s in service.costs_s)}
    return {"metadata": {"name": generator_name(service), "namespace": service.key.namespace}, "data": data}


def generator_pod(service: Service, address: str, seed: int) -> Object:
    """All policies get the same requests for a seed."""
    own_seed = generator(seed, service.key.name, "arrivals").integers(2**31)
    arguments = address, PORT, service.load.timeout_s, own_seed, f"{_SCHEDULE}/rates", f"{_SCHEDULE}/costs"
    container = _container("generator.py", *arguments) | {
        "name": "generator",
        # The request gives it a weight with which it sends on time beside busy servers.
        "resources": {"requests": {"cpu": "100m"}},
        "volumeMounts": [{"name": "schedule", "mountPath": _SCHEDULE}],
    }
    spec = {
        "restartPolicy": "Never",
        "automountServiceAccountToken": False,
        "containers": [container],
        "volumes": [{"name": "schedule", "configMap": {"name": generator_name(service)}}],
    }
    return {"metadata": {"name": generator_name(service), "namespace": service.key.namespace}, "spec": spec}
