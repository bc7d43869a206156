"""A service of an experiment, and its Kubernetes objects."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from kajitori.api.meta import Object, ObjectKey
from kajitori.api.objects.pods import amounts
from kajitori.sim.demand.load import Load
from kajitori.sim.demand.series import Floats

CONTAINER, PORT = "main", 8080
REPLICAS_MAX = 100_000


class Resources(NamedTuple):
    """The size of a pod. 0 stands for no request or no limit."""

    cpu_milli: int
    cpu_limit_milli: int
    memory_bytes: int
    memory_limit_bytes: int

    def document(self) -> Object:
        """The `resources` of the container."""

        def side(cpu_milli: int, memory_bytes: int) -> dict[str, str]:
            cpu = {"cpu": f"{cpu_milli}m"} if cpu_milli else {}
            return cpu | ({"memory": str(memory_bytes)} if memory_bytes else {})

        limits = side(self.cpu_limit_milli, self.memory_limit_bytes)
        return {"requests": side(self.cpu_milli, self.memory_bytes), "limits": limits}


@dataclass(frozen=True, slots=True, kw_only=True)
class Service:
    """A Deployment behind a Service, with the load of one seed."""

    key: ObjectKey
    start_s: float
    replicas: int
    resources: Resources
    ready_s: float
    slo_s: float
    load: Load
    costs_s: Floats
    """Equally likely CPU times of a request."""
    template: Object
    """The pod, with its defaults."""
    strategy: Mapping[str, object]
    operation_costs_s: Mapping[str, float] = field(default_factory=dict)
    """The mean CPU time of each operation, if it has any."""

    @property
    def selector(self) -> str:
        return ",".join(f"{name}={value}" for name, value in self.load.selector.items())

    def deployment(self) -> Object:
        spec = {
            "replicas": self.replicas,
            "selector": {"matchLabels": dict(self.load.selector)},
            "strategy": {"rollingUpdate": dict(self.strategy)},
            "template": self.template,
        }
        return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": self._metadata(), "spec": spec}

    def service(self) -> Object:
        spec = {"selector": dict(self.load.selector), "ports": [{"port": PORT}]}
        return {"apiVersion": "v1", "kind": "Service", "metadata": self._metadata(), "spec": spec}

    def _metadata(self) -> Object:
        return {"name": self.key.name, "namespace": self.key.namespace}


def resources_of(pod: Object) -> Resources:
    """The size in the spec of a service's pod."""
    resources = pod["spec"]["containers"][0]["resources"]
    requests, limits = amounts(resources.get("requests")), amounts(resources.get("limits"))
    return Resources(requests.get("cpu", 0), limits.get("cpu", 0), requests.get("memory", 0), limits.get("memory", 0))
