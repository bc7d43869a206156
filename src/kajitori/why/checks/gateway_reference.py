"""A route's Gateway or listener, or a Gateway's class, does not exist."""

from functools import partial

from kajitori.api.gateway import kinds as gateway
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.why.check import check
from kajitori.why.explanation import Ref
from kajitori.why.facts.names import listed, namespaces_with
from kajitori.why.observations import Observation, Observations
from kajitori.why.repairs import patch, put
from kajitori.why.view import View


@check(gateway.GATEWAY, *gateway.ROUTES, rests_on=[gateway.GATEWAY_CLASS, gateway.GATEWAY])
async def find(obj: Object, view: View) -> Observations:
    name = obj["spec"].get("gatewayClassName")
    if name and name not in (names := [name_of(each) for each in await view.all(gateway.GATEWAY_CLASS)]):
        commands = patch(obj, lambda each: put(each, "spec.gatewayClassName", names[0])) if len(names) == 1 else []
        yield Observation("no_class", {"name": name, "names": listed(names)}, commands=commands)
    for index, parent in enumerate(obj["spec"].get("parentRefs") or ()):
        if (parent.get("group", gateway.GROUP), parent.get("kind", "Gateway")) != (gateway.GROUP, "Gateway"):
            continue
        about = {"name": parent["name"], "namespace": parent.get("namespace") or namespace_of(obj)}
        if (found := await view.get(gateway.GATEWAY, about["name"], about["namespace"])) is None:
            case = "no_gateway"
            key = "namespace"
            names = await namespaces_with(view, gateway.GATEWAY, about["name"])
        else:
            case, key, names = "no_listener", "sectionName", [each["name"] for each in found["spec"]["listeners"]]
            if parent.get("sectionName") in (None, *names):
                continue
        commands = patch(obj, partial(_set, index, key, names[0])) if len(names) == 1 else []
        missing = None if found else Ref.to(gateway.GATEWAY, about["name"], about["namespace"])
        about |= {"names": listed(names), "listener": parent.get("sectionName", "")}
        yield Observation(case, about, commands=commands, missing=missing)


def _set(index: int, key: str, value: str, route: Object) -> None:
    route["spec"]["parentRefs"][index][key] = value
