"""How the requests of an Ingress are treated."""

import hashlib
from dataclasses import dataclass, field, replace

Header = tuple[str, str]
"""A name in lower case and a template (`variables.py`). An empty value removes the header."""
ResponseHeader = tuple[str, str, str]
"""`set`, `add` or `add_on_success`, and a header."""


@dataclass(frozen=True, slots=True)
class Cors:
    """The values of the headers in responses to cross-origin requests."""

    origins: tuple[str, ...] = ("*",)
    methods: str = "GET, PUT, POST, DELETE, PATCH, OPTIONS"
    headers: str = (
        "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization"
    )
    exposed: str = ""
    credentials: bool = True
    max_age_s: int = 1728000


@dataclass(frozen=True, slots=True)
class SessionAffinity:
    """A cookie that keeps a client with one pod; a lifetime of 0 ends with the browser's session."""

    cookie: str = "INGRESSCOOKIE"
    path: str = ""
    """Empty for the path of each rule."""
    lifetime_s: int = 0
    attributes: tuple[tuple[str, str], ...] = ()
    header: str = ""
    """A header that carries the session instead of the cookie."""


@dataclass(frozen=True, slots=True)
class BasicAuth:
    """Users and hashed passwords come from a Secret: from its key `auth`, or with `by_user` from a key for each
    user."""

    secret: str
    realm: str = "Authentication Required"
    by_user: bool = False


@dataclass(frozen=True, slots=True)
class ExternalAuth:
    """A service that is asked about every request. `path`, `signin` and `request_redirect` are templates."""

    scheme: str
    host: str
    """Empty for the host of the request."""
    port: int
    path: str
    method: str = ""
    signin: str = ""
    request_redirect: str = ""
    response_headers: tuple[str, ...] = ()
    headers: tuple[Header, ...] = ()
    headers_from: str = ""
    """A ConfigMap with more headers."""
    always_sets_cookie: bool = False
    cluster: str = ""
    """The name of the Envoy cluster for host and port."""


@dataclass(frozen=True, slots=True)
class ClientAuth:
    """Client certificates. `mode` is on, optional or optional_no_ca; `ca` and `crl` are the PEM data of the Secret."""

    secret: str
    mode: str = "on"
    depth: int = 1
    subject_pattern: str = ""
    error_page: str = ""
    passes_certificate: bool = False
    ca: str = ""
    crl: str = ""
    issuers: tuple[str, ...] | None = ()
    """The subjects of `ca`, as `ca_subjects` returns them."""

    @property
    def fingerprint(self) -> str:
        """Equal for settings that trust the same certificates."""
        return hashlib.sha256(repr((self.ca, self.crl, self.depth)).encode()).hexdigest()[:32]


@dataclass(frozen=True, slots=True)
class BackendTls:
    """TLS to the pods. `ca`, `certificate` and `key` are the PEM data of the Secret."""

    secret: str = ""
    verifies: bool = False
    depth: int = 1
    name: str = ""
    sends_name: bool = False
    ca: str = ""
    certificate: str = ""
    key: str = field(default="", repr=False)


@dataclass(frozen=True, slots=True)
class RateLimit:
    """Requests of one client IP; 0 is unlimited."""

    per_second: int = 0
    per_minute: int = 0
    burst_multiplier: int = 5
    exempt: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Canary:
    """Which requests of another Ingress this one takes: `weight` of `total`, and those that a header or a cookie
    names."""

    weight: int = 0
    total: int = 100
    header: str = ""
    value: str = ""
    """Without a value or a pattern, the header says "always" or "never"."""
    pattern: str = ""
    cookie: str = ""
    keeps_sessions: bool = True
    """Whether a session of the main Ingress's affinity decides before all of these."""


@dataclass(frozen=True, slots=True)
class Settings:
    """How the requests of one Ingress are treated. Zero and "" stand for the default. Texts that annotations
    can fill with variables are templates."""

    https_redirect: bool = False
    """Only for hosts with a certificate."""
    force_https_redirect: bool = False
    strips_trailing_slash: bool = False
    redirect_to: str = ""
    redirects_are_relative: bool = False
    www_redirect: bool = False
    redirect_code: int = 301
    app_root: str = ""
    rewrite_target: str = ""
    use_regex: bool = False
    body_bytes_max: int = 0
    connect_timeout_s: int = 0
    silence_s: int = 0
    protocol: str = ""
    scheme: str = ""
    """The only scheme by which requests may come."""
    aliases: tuple[str, ...] = ()
    """Further hosts for every rule that names one."""
    upstream_host: str = ""
    request_headers: tuple[Header, ...] = ()
    response_headers: tuple[ResponseHeader, ...] = ()
    response_headers_from: str = ""
    """A ConfigMap with more response headers."""
    response_edits: tuple[tuple[str, str, str], ...] = ()
    """Each has a subject (`location`, or `domain` or `path` of cookies), the old text, and the new one."""
    hash_by: str = ""
    rate_limit: RateLimit | None = None
    backend_tls: BackendTls | None = None
    allowed: tuple[str, ...] = ()
    denied: tuple[str, ...] = ()
    cors: Cors | None = None
    stickiness: SessionAffinity | None = None
    auth: BasicAuth | None = None
    external_auth: ExternalAuth | None = None
    client_auth: ClientAuth | None = None
    satisfy_any: bool = False
    canary: Canary | None = None
    passthrough: bool = False
    """Whether TLS connections go to the application unopened."""
    closed: str = ""
    """The reason why the Ingress is closed to everyone; "" when it is open."""
    closes_host: bool = False
    """Whether that reason holds for the other paths of its hosts too."""

    @property
    def guards(self) -> tuple[object, ...]:
        """The settings that restrict who may use a path; empty when everyone may."""
        found = self.auth, self.external_auth, self.client_auth, self.allowed, self.denied, self.closed
        return (*found, self.satisfy_any) if any(found) else ()

    @property
    def prefers_https(self) -> bool:
        """Whether plain HTTP is redirected on a host with TLS. No annotation lets credentials travel in the clear."""
        return self.https_redirect or bool(self.auth or self.external_auth)

    @property
    def redirects(self) -> bool:
        """Whether every request is redirected."""
        return bool(self.redirect_to) or self.rewrite_target.startswith(("http://", "https://", "${scheme}"))

    def close(self, reason: str) -> Settings:
        return replace(self, closed=f"{self.closed}; {reason}" if self.closed else reason)


def cookie_attributes(same_site: str, domain: str = "", *, secure: bool = False) -> tuple[tuple[str, str], ...]:
    found = (("SameSite", same_site), ("Domain", domain))
    return tuple((name, value) for name, value in found if value) + ((("Secure", ""),) if secure else ())
