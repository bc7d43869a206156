"""Annotations that were written for another Ingress controller. They are ignored with an event, unless they may
restrict access."""

import re
from collections.abc import Container, Mapping

from kajitori.api.objects.ingresses import NGINX_PREFIX
from kajitori.network.ingress.annotations import values as values

TRAEFIK = "traefik.ingress.kubernetes.io/"
_CONTROLLERS = re.compile(
    r"[^/]*(ingress|nginx|traefik|haproxy|appprotect|konghq|apisix|projectcontour|higress)[^/]*/|zalando\.org/skipper-"
)
_OTHER_PORTS = ("nginx.org/listen-ports", "nginx.org/listen-ports-ssl")
"""Such a port may be a private one."""
_ACCESS_CONTROL = re.compile(
    r"auth|allow|deny|white_?list|black_?list|block|source-range|cidr|acl|security-group|jwt|oidc|api-?key"
    r"|entry-?points|middleware|plugin|polic(y|ies)|snippet|config-(backend|frontend)|skipper-(filter|predicate|routes)"
    r"|waf|modsec|app-protect|tls\.options|client-(ca|cert)|server-ca|verify|internal|private"
)
_NOT_ACCESS_CONTROL = re.compile(r"cors|(ssl|referrer|security|feature)-policy|realm")


def is_for_a_controller(name: str) -> bool:
    """Whether an annotation is meant for some Ingress controller, including ingress-nginx."""
    return _CONTROLLERS.match(name) is not None


def may_restrict_access(name: str, value: str) -> bool:
    """Decides by the words in the name, because controllers keep adding annotations."""
    name = name.lower()
    return bool(_ACCESS_CONTROL.search(name)) and not _NOT_ACCESS_CONTROL.search(name) and not values.is_off(value)


def sort_foreign(annotations: Mapping[str, str], known: Container[str]) -> tuple[list[str], list[str]]:
    """The names of the annotations that close the route, and of those that are ignored."""
    foreign = (name for name in annotations if is_for_a_controller(name) and not name.startswith(NGINX_PREFIX))
    names = sorted(name for name in foreign if name not in known)
    closing = [
        name for name in names if name in _OTHER_PORTS or may_restrict_access(name.partition("/")[2], annotations[name])
    ]
    return closing, [name for name in names if name not in closing]
