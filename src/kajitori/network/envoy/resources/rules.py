"""The rules of Ingresses, as the compiler works with them."""

from dataclasses import dataclass, field

from kajitori.api.meta import ObjectKey
from kajitori.network.envoy.resources.clusters import Backend, Upstream
from kajitori.network.envoy.resources.notices import Notice
from kajitori.network.envoy.resources.settings import Settings

ACME = "/.well-known/acme-challenge"
"""A rule below this path needs no HTTPS and no login, as in ingress-nginx: a CA must be able to fetch it."""
_NO_OWNER = ObjectKey("", "")


@dataclass(frozen=True, slots=True)
class Rule:
    """`host` is "" for any; `backend` is None when we cannot serve it (a resource instead of a Service).

    `fallback` marks an Ingress's default backend for its own hosts, which is tried after every path.
    """

    host: str
    path: str
    exact: bool
    backend: Backend | None
    owner: ObjectKey = _NO_OWNER
    settings: Settings = field(default_factory=Settings)
    fallback: bool = False
    for_alias: bool = False
    """Whether the host is only an alias. It gives way to any Ingress that has rules for it."""
    host_only: bool = False
    """Whether the rule stands for a host without paths. It carries settings for the whole host, and serves nothing."""
    within: bool = False
    """Whether the path may end within an element of a request's path: /api is for /apidocs, too."""
    pattern: bool = False
    """Whether the path is a regular expression."""
    ignores_case: bool = False
    written: str = ""
    """The path as the Ingress has it."""
    has_tls: bool = False
    """Whether the Ingress lists the host under `tls`, with or without a certificate."""
    target: Upstream | str = "a backend must be a Service"
    """The Service port behind it, or the reason why there is none."""
    canary: Rule | None = None
    """The rule of another Ingress that takes a part of the requests."""

    def needs_https(self, *, has_certificate: bool) -> bool:
        """Whether plain HTTP is redirected. `has_certificate` is whether any Ingress has one for the host."""
        settings = self.settings
        if settings.client_auth and settings.client_auth.mode == "on" and not self.written.startswith(ACME):
            return True
        return settings.force_https_redirect or (settings.prefers_https and (has_certificate or self.has_tls))


@dataclass(frozen=True, slots=True)
class TlsEntry:
    """A Secret with a certificate, the hosts that the entry names, and those that the Ingress has rules for.

    `open` says that the Ingress also serves hosts which it does not name.
    """

    hosts: tuple[str, ...]
    ruled: frozenset[str]
    open: bool
    secret: ObjectKey
    owner: ObjectKey = _NO_OWNER
    aliases: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class Reading:
    """The rules, certificates and notices of one Ingress."""

    rules: tuple[Rule, ...] = ()
    default: Rule | None = None
    tls: tuple[TlsEntry, ...] = ()
    notices: tuple[Notice, ...] = ()


@dataclass(frozen=True, slots=True)
class Routing:
    """The rules of all Ingresses together, in the order in which they are to be tried."""

    rules: tuple[Rule, ...]
    default: Rule | None
    tls: tuple[TlsEntry, ...]
    lonely: tuple[Rule, ...] = ()
    """Canaries without another Ingress whose requests they could take."""
    notices: tuple[Notice, ...] = ()
    """Messages about conflicts between Ingresses."""

    def by_host(self) -> dict[str, list[Rule]]:
        """The rules for each host: its own, then those for every host, which are also under ""."""
        own: dict[str, list[Rule]] = {"": []}
        for rule in self.rules:
            own.setdefault(rule.host, []).append(rule)
        return {host: [*rules, *(own[""] if host else ())] for host, rules in sorted(own.items())}


@dataclass(frozen=True, slots=True)
class PassthroughHost:
    host: str
    upstream: Upstream
    settings: Settings
