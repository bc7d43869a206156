"""The log of a Service's pod says that it listens elsewhere. This applies only if its sockets cannot be read."""

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.why.check import check
from kajitori.why.explanation import Ref
from kajitori.why.facts.containers import containers, target_port
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.services import as_part, healthy_pods_of
from kajitori.why.facts.sockets import find_announcements, sockets_of
from kajitori.why.observations import Observation, Observations
from kajitori.why.view import View


@check(core.SERVICE)
async def find(service: Object, view: View) -> Observations:
    ports, pod = service["spec"].get("ports") or [], next(iter(await healthy_pods_of(service, view)), None)
    if pod is None or len(ports) != 1 or len(pod["spec"]["containers"]) != 1 or await sockets_of(pod, view):
        return
    log = await log_of(list(containers(pod))[-1], view)
    matches = find_announcements(log)
    target = target_port(ports[0], pod)
    workload = Ref.of(await view.workload_of(pod))
    own, about = [e for e in matches if int(e["port"]) == target], {"port": ports[0]["port"], "target": target}
    parts = [as_part(service, ports[0])]
    if own and all(each["host"] == "127.0.0.1" for each in own):
        yield Observation(
            "loopback", about | {"workload": workload}, [log.evidence(own[0])], root=workload, parts=parts
        )
    elif target and not own and len(actual := {int(each["port"]) for each in matches}) == 1:
        about |= {"workload": workload, "actual": min(actual)}
        yield Observation("other", about, [log.evidence(matches[0])], parts=parts)
