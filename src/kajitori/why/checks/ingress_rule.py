"""A rule of an Ingress does not do what it seems to: its path, its rewrite or its TLS hosts do not fit."""

import re
from collections.abc import Iterator
from functools import partial

from kajitori.api.kinds import networking
from kajitori.api.meta import Object, annotations_of
from kajitori.api.objects.ingresses import NGINX_PREFIX
from kajitori.why.check import Text, check
from kajitori.why.facts.controllers import routes_like_nginx
from kajitori.why.facts.names import closest
from kajitori.why.observations import Fault, Observations, Suspect
from kajitori.why.repairs import patch
from kajitori.why.view import View


@check(
    "network",
    networking.INGRESS,
    wildcard=Text(
        "LiteralPath",
        "the path {path} has the type {type}, so it matches only these very characters",
        "use the prefix {prefix}, which includes everything below it",
    ),
    no_group=Text(
        "BadRewrite",
        "its rewrite-target {target} refers to a group that the path {path} does not have",
        "add the groups to the path, as in /api(/|$)(.*) for /$2",
    ),
    constant=Text(
        "BadRewrite",
        "every path below {path} becomes {target}",
        "unless that is intended, keep the rest with groups, as in /api(/|$)(.*) and the rewrite-target /$2",
    ),
    tls_host=Text(
        "NoCertificate",
        "its tls section lists {listed}, but its rule is for {host}, which does not get that certificate",
        "use the same host in both",
    ),
)
async def find(ingress: Object, view: View) -> Observations:
    if not routes_like_nginx(ingress, await view.some(networking.INGRESS_CLASS)):
        return
    annotations, spec = annotations_of(ingress), ingress["spec"]
    target = annotations.get(f"{NGINX_PREFIX}rewrite-target", "")
    is_regex = target or annotations.get(f"{NGINX_PREFIX}use-regex") == "true"
    wanted = max(map(int, re.findall(r"\$(\d)", target)), default=0)
    for each in _paths(ingress):
        path, kind = each.get("path", "/"), each["pathType"]
        if not is_regex and kind != "ImplementationSpecific" and (wildcard := re.search(r"/\(?\.?\*\)?$", path)):
            prefix = path[: wildcard.start()] or "/"
            commands = patch(ingress, partial(_set_prefix, path, prefix))
            yield Fault("wildcard", {"path": path, "type": kind, "prefix": prefix}, commands=commands)
        elif len(re.findall(r"(?<!\\)\((?!\?)", path)) < wanted and path != "/":
            yield Suspect("no_group", {"path": path, "target": target}, stands_out=True)
        elif target.startswith("/") and "$" not in target and kind != "Exact" and target != path:
            yield Suspect("constant", {"path": path, "target": target})
    hosts = {each["host"] for each in spec.get("rules") or () if each.get("host")}
    secured = {host for each in spec.get("tls") or () for host in each.get("hosts") or ()}
    bare = [host for host in sorted(hosts - secured) if f"*.{host.partition('.')[2]}" not in secured]
    for unused in sorted(each for each in secured - hosts if "*" not in each):
        if host := closest(unused, bare) or (bare[0] if len(hosts) == len(bare) == 1 else ""):
            yield Fault("tls_host", {"listed": unused, "host": host})


def _paths(ingress: Object) -> Iterator[Object]:
    for rule in ingress["spec"].get("rules") or ():
        yield from (rule.get("http") or {}).get("paths") or ()


def _set_prefix(path: str, prefix: str, ingress: Object) -> None:
    for each in _paths(ingress):
        if each.get("path") == path:
            each.update(path=prefix, pathType="Prefix")
