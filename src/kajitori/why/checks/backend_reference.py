"""An Ingress, a route, a webhook or an APIService refers to a Service or a port that it cannot use."""

from functools import partial

from kajitori.api.gateway import kinds as gateway
from kajitori.api.gateway.grants import ReferenceGrants
from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, key_of, name_of, namespace_of
from kajitori.why.check import check
from kajitori.why.explanation import Ref
from kajitori.why.facts.names import listed, namespaces_with, similar_object
from kajitori.why.facts.services import (
    FRONTS,
    ROUTES,
    Backend,
    backends_of,
    intended_port,
    port_numbers,
    port_of,
)
from kajitori.why.kinds import is_a
from kajitori.why.observations import Observation, Observations, Part
from kajitori.why.repairs import patch
from kajitori.why.view import View


@check(*FRONTS)
async def find(obj: Object, view: View) -> Observations:
    for each in {one[:3]: one for one in backends_of(obj)}.values():
        about = {"name": each.name, "namespace": each.namespace, "port": each.port}
        root = Ref.to(core.SERVICE, each.name, each.namespace)
        if (service := await view.get(core.SERVICE, each.name, each.namespace)) is None:
            if similar := await similar_object(view, core.SERVICE, each.name, each.namespace):
                commands = patch(obj, partial(_change, each, {"name": name_of(similar)}))
                about["similar"] = name_of(similar)
                yield Observation("misspelled", about, (), commands, root, parts=[Part(root), Part(Ref.of(similar))])
            else:
                others = listed(await namespaces_with(view, core.SERVICE, each.name))
                yield Observation("absent", about | {"others": others}, root=root, parts=[Part(root)])
        elif service["spec"].get("type") != "ExternalName" and port_of(service, each.port) is None:
            number = intended_port(service, each.port)
            fields = {"port": {"number": number} if is_a(obj, networking.INGRESS) else number}
            yield Observation(
                "port",
                about | {"ports": listed(port_numbers(service))},
                commands=patch(obj, partial(_change, each, fields)) if number else [],
                parts=[Part(root)],
            )
        elif is_a(obj, *ROUTES) and each.namespace != namespace_of(obj):
            grants = ReferenceGrants(await view.all(gateway.REFERENCE_GRANT, each.namespace))
            if not grants.allow(obj["kind"], namespace_of(obj), "Service", key_of(service)):
                yield Observation("grant", about, parts=[Part(root)])


def _change(wrong: Backend, fields: Object, obj: Object) -> None:
    for each in backends_of(obj):
        if each[:3] == wrong[:3]:
            each.holder.update(fields)
