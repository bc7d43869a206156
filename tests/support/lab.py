"""Runs an experiment of the laboratory in the test's own process."""

from kajitori import lab
from kajitori.lab.engine.simulation import simulate


def simulated(source, **overrides):
    """The run of the first policy with the first seed."""
    experiment = lab.load(source, **overrides)
    return simulate(experiment, experiment.policies[0], experiment.seeds[0], lambda _: None)


def hpa(target=50, metrics=None, **spec):
    """A HorizontalPodAutoscaler for the service `web`."""
    cpu = {
        "type": "Resource",
        "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": target}},
    }
    reference = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    spec = {"scaleTargetRef": reference, "maxReplicas": 40, "metrics": metrics or [cpu], **spec}
    return {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "web"},
        "spec": spec,
    }


def with_service(autoscaler=None, duration="10m", engine="formulas", **service):
    """An experiment with the service `web`. By default, a pod serves 100 requests per second."""
    return {
        "nodes": [{"name": "w", "count": 2, "cpu": 16}],
        "duration": duration,
        "engine": engine,
        "workload": [{"service": "web", "cpu": "500m", **service}],
        "policies": [{"name": "fixed", "autoscaler": autoscaler}],
    }


def graph(duration, **services):
    """An experiment with single requests on one large node. By default, a pod has one core."""
    workload = [{"service": name, "cpu": 1, **fields} for name, fields in services.items()]
    return {"duration": duration, "engine": "requests", "nodes": [{"cpu": 64}], "workload": workload}
