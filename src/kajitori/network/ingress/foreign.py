"""Annotations that were written for another Ingress controller. They are ignored with an event, unless they may
restrict access."""

import re
from collections.abc import Container, Mapping

from kajitori.network.ingress import annotation_values as values

TRAEFIK = "traefik.ingress.kubernetes.io/"
PREFIXES = (
    TRAEFIK,
    *("nginx.org/", "nginx.com/", "appprotect.f5.com/", "appprotectdos.f5.com/"),
    *("haproxy.org/", "haproxy.com/", "haproxy-ingress.github.io/", "haproxy.router.openshift.io/"),
    *("ingress.kubernetes.io/", "alb.ingress.kubernetes.io/", "appgw.ingress.kubernetes.io/"),
    *("konghq.com/", "k8s.apisix.apache.org/", "projectcontour.io/", "ingress.pomerium.io/", "zalando.org/skipper-"),
    *("caddy.ingress.kubernetes.io/", "higress.io/"),
)
_ACCESS_CONTROL = re.compile(
    r"auth|allow|deny|white_?list|black_?list|block|source-range|cidr|acl|security-group|jwt|oidc|api-?key"
    r"|middleware|plugin|polic(y|ies)|snippet|config-(backend|frontend)|skipper-(filter|predicate|routes)"
    r"|waf|modsec|app-protect|tls\.options|client-(ca|cert)|server-ca|verify|internal|private"
)
_NOT_ACCESS_CONTROL = re.compile(r"cors|(ssl|referrer|security|feature)-policy|realm")


def may_restrict_access(name: str, value: str) -> bool:
    """Judges by the words in the name, because controllers keep adding annotations."""
    name = name.lower()
    return bool(_ACCESS_CONTROL.search(name)) and not _NOT_ACCESS_CONTROL.search(name) and not values.is_off(value)


def sort_foreign(annotations: Mapping[str, str], known: Container[str]) -> tuple[list[str], list[str]]:
    """The names of the annotations that close the route, and of those that are ignored."""
    names = sorted(name for name in annotations if name.startswith(PREFIXES) and name not in known)
    closing = [name for name in names if may_restrict_access(name.partition("/")[2], annotations[name])]
    return closing, [name for name in names if name not in closing]
