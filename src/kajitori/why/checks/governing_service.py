"""The pods of a StatefulSet have no DNS names, because its serviceName is not a headless Service."""

from kajitori.api.kinds import apps, core
from kajitori.api.meta import Object, namespace_of
from kajitori.why.check import Finding, Findings, Text, check
from kajitori.why.explanation import Ref
from kajitori.why.repairs import create, template_of
from kajitori.why.view import View


@check(
    "network",
    apps.STATEFUL_SET,
    in_scans=False,
    absent=Text(
        "NoService",
        "its pods have no DNS names, because the Service {name} does not exist",
        "create it as a headless Service",
    ),
)
async def find(workload: Object, view: View) -> Findings:
    name, namespace = workload["spec"].get("serviceName"), namespace_of(workload)
    if name and workload["spec"].get("replicas", 1) > 1 and await view.get(core.SERVICE, name, namespace) is None:
        spec = {"clusterIP": "None", "selector": template_of(workload)["metadata"]["labels"]}
        commands = create(
            {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": namespace}, "spec": spec}
        )
        yield Finding("absent", {"name": name}, commands=commands, root=Ref.to(core.SERVICE, name, namespace))
