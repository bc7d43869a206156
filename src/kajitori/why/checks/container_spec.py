"""A container in a manifest has a mistake that the API server accepts, and that only a real kubelet would report."""

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.api.values.images import parse_image
from kajitori.why.check import Text, check
from kajitori.why.facts.containers import containers
from kajitori.why.facts.names import listed
from kajitori.why.observations import Fault, Observations
from kajitori.why.view import View


@check(
    "config",
    core.POD,
    image=Text("InvalidImageName", "container {container}: {image} is not a valid image name", "correct it", "image"),
    probe_port=Text(
        "Unhealthy",
        "container {container}: its {probe} uses the port {port}, but its named ports are: {ports}",
        "use one of these names, or a number",
        "probe",
    ),
    user_zero=Text(
        "CreateContainerConfigError",
        "container {container} has both runAsNonRoot and runAsUser: 0",
        "set runAsUser to another ID, or set runAsNonRoot to false for this container",
    ),
)
async def find(pod: Object, view: View) -> Observations:
    for each in () if view.has_programs else containers(pod, with_completed=True):
        about = {"container": each.name}
        if parse_image(each.spec["image"]) is None:
            yield Fault("image", about | {"image": each.spec["image"]})
        if each.security("runAsNonRoot") and each.security("runAsUser") == 0:
            yield Fault("user_zero", about | {"key": "runAsUser"})
        names = [port["name"] for port in each.spec.get("ports") or () if port.get("name")]
        for field in ("startupProbe", "readinessProbe", "livenessProbe"):
            probe = each.spec.get(field) or {}
            port = (probe.get("httpGet") or probe.get("tcpSocket") or {}).get("port")
            if isinstance(port, str) and port not in names:
                yield Fault("probe_port", about | {"probe": field, "port": port, "ports": listed(names)})
