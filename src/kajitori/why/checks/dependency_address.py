"""A container connects to a Service that does not exist, has no such port, or has no ready pod.

The addresses come from its variables, its command and its log."""

from functools import partial

from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.why.check import Finding, Findings, Text, check
from kajitori.why.explanation import Ref
from kajitori.why.facts.addresses import addresses_of
from kajitori.why.facts.containers import Container
from kajitori.why.facts.names import elsewhere, listed, similar_object
from kajitori.why.facts.services import intended_port, port_numbers, ready_endpoints
from kajitori.why.facts.status import state_since
from kajitori.why.view import View

_USES = "container {container} connects to {host}"


@check(
    "network",
    core.POD,
    elsewhere=Text("NoService", _USES + ", but that Service is in the namespace {namespace}", "use the name {meant}"),
    misspelled=Text("NoService", _USES + ", but there is no such Service; there is {meant}", "use the name {meant}"),
    absent=Text(
        "NoService",
        _USES + ", but the namespace {namespace} has no Service {name}",
        "create the Service, or correct the address",
    ),
    port=Text("NoPort", _USES + ":{port}, but that Service has the ports {ports}", "use one of the Service's ports"),
    unserved=Text(
        "NoEndpoints", _USES + ", but that Service has no ready endpoint", "repair what is behind Service {name}"
    ),
)
async def find(pod: Object, view: View) -> Findings:
    for each in await addresses_of(pod, view):
        if not each.namespace:
            continue
        about = {"container": each.container.name, "host": each.host, "name": each.name, "namespace": each.namespace}
        finding = partial(Finding, evidence=each.evidence, state="broken" if each.is_failing else "unknown")
        if (service := each.service) is None:
            # An address that is only configured may be unused.
            if not each.is_failing and not _is_stuck(each.container, view.now_s):
                view.note(f"container {each.container.name} has the address {each.host}, but there is no such Service")
            elif len(others := await elsewhere(view, core.SERVICE, each.name)) == 1:
                about |= {"namespace": namespace_of(others[0]), "meant": f"{each.name}.{namespace_of(others[0])}"}
                yield finding("elsewhere", about, commands=await each.rewrite(view, about["meant"]))
            elif similar := await similar_object(view, core.SERVICE, each.name, each.namespace):
                about["meant"] = each.host.replace(each.name, name_of(similar), 1)
                yield finding("misspelled", about, commands=await each.rewrite(view, about["meant"]))
            else:
                yield finding("absent", about, root=Ref.to(core.SERVICE, each.name, each.namespace))
        elif service["spec"].get("type") == "ExternalName":
            continue
        elif each.port and service["spec"].get("clusterIP") != "None" and each.port not in port_numbers(service):
            port = intended_port(service, each.port)
            commands = await each.rewrite(view, each.host, port) if port else []
            details = {"port": each.port, "ports": listed(port_numbers(service))}
            yield finding("port", {**about, **details}, commands=commands)
        elif each.is_failing and not await ready_endpoints(service, view):
            yield finding("unserved", about, root=Ref.of(service), is_symptom=True)


def _is_stuck(container: Container, now_s: float) -> bool:
    """Whether it has run for a while without becoming ready."""
    return (
        container.is_running
        and not container.status.get("ready")
        and state_since(container.started_at, now_s) == "broken"
    )
