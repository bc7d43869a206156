"""An older Ingress of the same class has the same host and path, so it gets the requests."""

from collections.abc import Iterator

from kajitori.api.kinds import networking
from kajitori.api.meta import Object, annotations_of, key_of, namespace_of, uid_of
from kajitori.api.objects.ingresses import NGINX_PREFIX, class_of
from kajitori.why.check import Finding, Findings, Text, check
from kajitori.why.view import View


@check(
    "network",
    networking.INGRESS,
    taken=Text(
        "RuleConflict",
        "the older Ingress {other} also has {rule}, and gets its requests",
        "remove the rule from one of them",
    ),
)
async def find(ingress: Object, view: View) -> Findings:
    by_rule = await view.index(
        networking.INGRESS, "" if await view.some(networking.INGRESS) else namespace_of(ingress), _rules
    )
    for rule in _rules(ingress):
        first = min(
            by_rule.get(rule, [ingress]), key=lambda each: (each["metadata"]["creationTimestamp"], key_of(each))
        )
        if uid_of(first) != uid_of(ingress):
            yield Finding("taken", {"other": key_of(first), "rule": f"{rule[1] or '*'}{rule[2]}"})


def _rules(ingress: Object) -> Iterator[tuple[str, str, str, str]]:
    """None for a canary, which is meant to share them."""
    if annotations_of(ingress).get(f"{NGINX_PREFIX}canary") != "true":
        for rule in ingress["spec"].get("rules") or ():
            for path in (rule.get("http") or {}).get("paths") or ():
                yield class_of(ingress), rule.get("host", ""), path.get("path", "/"), path["pathType"]
