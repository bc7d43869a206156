"""No controller serves an Ingress, or the built-in one rejects one of its annotations."""

from functools import partial

from kajitori.api.kinds import networking
from kajitori.api.meta import Object, name_of
from kajitori.api.objects.ingresses import LEGACY_CLASS, class_names, class_of
from kajitori.network.ingress.ingress_rules import read_ingress, route
from kajitori.why.check import Finding, Findings, Text, check
from kajitori.why.facts.names import closest, listed
from kajitori.why.facts.status import GRACE_S, age_s, status_of
from kajitori.why.ingress_routes import with_unread_ca
from kajitori.why.repairs import patch
from kajitori.why.view import View


@check(
    "network",
    networking.INGRESS,
    no_class=Text(
        "NoIngressClass",
        "its class ({name}) does not exist, so no controller serves it",
        "install a controller, or set ingressClassName to one of: {classes}",
    ),
    no_address=Text(
        "NoAddress",
        "it has no address, so the controller of its class {name} may not serve it",
        "check that controller and its Service",
    ),
    closed=Text("Closed", "it responds with 503: {error}", "fix or remove the annotation"),
)
async def find(ingress: Object, view: View) -> Findings:
    name, classes = class_of(ingress), await view.all(networking.INGRESS_CLASS)
    names = [name_of(each) for each in classes]
    if name in class_names(classes):
        routing = route([read_ingress(ingress, with_unread_ca)])
        for error in {
            rule.settings.closed for rules in routing.by_host().values() for rule in rules if rule.settings.closed
        }:
            yield Finding("closed", {"error": error})
    elif (status_of(ingress).get("loadBalancer") or {}).get("ingress"):
        return
    elif name in names:
        is_new = age_s(ingress, view.now_s) < GRACE_S
        yield Finding("no_address", {"name": name}, state="progressing" if is_new else "unknown")
    else:
        meant = closest(name, names) or (names[0] if len(names) == 1 else "")
        commands = patch(ingress, partial(_set_class, meant)) if meant else []
        yield Finding("no_class", {"name": name or "none", "classes": listed(names)}, commands=commands)


def _set_class(name: str, ingress: Object) -> None:
    ingress["spec"]["ingressClassName"] = name
    (ingress["metadata"].get("annotations") or {}).pop(LEGACY_CLASS, None)
