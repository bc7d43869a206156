"""Every annotation of ingress-nginx 1.15, each in one class. `docs/reference/ingress-annotations.md` prints them."""

from dataclasses import dataclass
from enum import Enum


class Treatment(Enum):
    IMPLEMENTED = "Implemented"
    IGNORED = "Ignored with an event"
    CLOSES = "Closes the Ingress with an event"


@dataclass(frozen=True, slots=True)
class Entry:
    """`text` is the effect of implemented annotations, and the reason for the others."""

    treatment: Treatment
    names: tuple[str, ...]
    text: str
    is_access_control: bool = False
    """Whether an invalid value closes the Ingress: ignoring it would admit the clients that it should keep out."""


def _implemented(names: str, text: str) -> Entry:
    return Entry(Treatment.IMPLEMENTED, tuple(names.split()), text)


def _access_control(names: str, text: str) -> Entry:
    return Entry(Treatment.IMPLEMENTED, tuple(names.split()), text, is_access_control=True)


def _ignored(names: str, text: str) -> Entry:
    return Entry(Treatment.IGNORED, tuple(names.split()), text)


def _closes(names: str, text: str) -> Entry:
    return Entry(Treatment.CLOSES, tuple(names.split()), text)


ENTRIES = (
    _implemented(
        "ssl-redirect force-ssl-redirect preserve-trailing-slash",
        "redirect HTTP to HTTPS (308), for hosts with TLS or always",
    ),
    _implemented(
        "permanent-redirect permanent-redirect-code temporal-redirect temporal-redirect-code relative-redirects",
        "redirect every request",
    ),
    _implemented("app-root", "redirects `/`"),
    _implemented(
        "from-to-www-redirect", "redirects `www.HOST` to `HOST` or the reverse, unless an Ingress has that host"
    ),
    _implemented("server-alias", "serves the same rules for more hosts, unless an Ingress has those hosts"),
    _implemented(
        "rewrite-target use-regex",
        "paths are regular expressions; the target can contain groups (`/$2`) and a query, or be a URL (302)",
    ),
    _implemented("upstream-vhost x-forwarded-prefix", "set `Host` and `X-Forwarded-Prefix` for the backend"),
    _implemented("custom-headers", "sets response headers from a ConfigMap"),
    _implemented("proxy-redirect-from proxy-redirect-to", "replace the start of `Location` and `Refresh` in responses"),
    _implemented("proxy-cookie-domain proxy-cookie-path", "replace the domain and path of cookies in responses"),
    _implemented("proxy-body-size", "rejects larger request bodies (413)"),
    _implemented("proxy-connect-timeout proxy-read-timeout proxy-send-timeout", "connect and idle timeouts in seconds"),
    _implemented("backend-protocol", "`HTTP`, `HTTPS`, `GRPC` or `GRPCS`"),
    _implemented(
        "ssl-passthrough",
        "passes TLS connections to the backend without decrypting them; only source ranges apply to them. The host's"
        " oldest Ingress decides",
    ),
    _implemented(
        "enable-cors cors-allow-origin cors-allow-methods cors-allow-headers cors-expose-headers"
        " cors-allow-credentials cors-max-age",
        "CORS headers and preflight responses, for up to 100 origins",
    ),
    _implemented(
        "affinity session-cookie-name session-cookie-path session-cookie-domain session-cookie-samesite"
        " session-cookie-secure session-cookie-max-age session-cookie-expires",
        "session affinity by cookie",
    ),
    _implemented("upstream-hash-by", "consistent hashing by a key"),
    _implemented(
        "canary canary-weight canary-weight-total canary-by-header canary-by-header-value canary-by-header-pattern"
        " canary-by-cookie affinity-canary-behavior",
        "takes a share of the requests of the Ingress with the same namespace, host and path, and inherits its"
        " settings except `upstream-hash-by`",
    ),
    _implemented(
        "limit-rps limit-rpm limit-burst-multiplier limit-allowlist limit-whitelist",
        "rate limits per client IP and machine (503)",
    ),
    _access_control(
        "allowlist-source-range whitelist-source-range denylist-source-range", "allow or deny client IP ranges (403)"
    ),
    _access_control("auth-type auth-secret auth-secret-type", "basic authentication with an `htpasswd` Secret"),
    _implemented("auth-realm", "the realm of basic authentication"),
    _access_control(
        "auth-url auth-method auth-response-headers auth-proxy-set-headers",
        "external authentication: a 2xx response admits the request",
    ),
    _implemented(
        "auth-signin auth-signin-redirect-param auth-request-redirect auth-always-set-cookie",
        "the sign-in redirect and cookies of external authentication",
    ),
    _access_control(
        "auth-tls-secret auth-tls-verify-client auth-tls-verify-depth auth-tls-match-cn",
        "client certificates (mTLS) for the whole host",
    ),
    _implemented(
        "auth-tls-error-page auth-tls-pass-certificate-to-upstream",
        "redirect clients without a valid certificate; send the certificate to the backend",
    ),
    _implemented("satisfy", "with `any`, one of IP range, basic and external authentication is enough"),
    _access_control(
        "proxy-ssl-secret proxy-ssl-verify proxy-ssl-verify-depth",
        "client certificate and verification for HTTPS backends; verification needs `proxy-ssl-name`",
    ),
    _implemented(
        "proxy-ssl-name proxy-ssl-server-name", "the constant name of an HTTPS backend, and whether it is sent as SNI"
    ),
    _access_control(
        "configuration-snippet auth-snippet",
        "the directives that set headers; any other directive closes the Ingress",
    ),
    _ignored(
        "client-body-buffer-size proxy-buffering proxy-buffer-size proxy-buffers-number proxy-busy-buffers-size"
        " proxy-max-temp-file-size proxy-request-buffering",
        "bodies are streamed, and headers can have up to 60 KiB",
    ),
    _ignored("proxy-http-version connection-proxy-header", "backends get HTTP/1.1 with keep-alive, or HTTP/2 for gRPC"),
    _ignored(
        "proxy-next-upstream proxy-next-upstream-timeout proxy-next-upstream-tries",
        "a request that no pod received, or an idempotent one that was reset, is retried up to four times",
    ),
    _ignored(
        "load-balance service-upstream",
        "requests go round robin to the ready pods, or without any to terminating pods that still serve",
    ),
    _ignored("upstream-hash-by-subset upstream-hash-by-subset-size", "a key maps to a single pod"),
    _ignored(
        "affinity-mode session-cookie-change-on-failure session-cookie-conditional-samesite-none",
        "a session stays with its pod while the pod is ready",
    ),
    _ignored("limit-connections limit-rate limit-rate-after", "only request rates are limited; use limit-rps"),
    _ignored(
        "auth-cache-key auth-cache-duration auth-keepalive auth-keepalive-requests auth-keepalive-share-vars"
        " auth-keepalive-timeout",
        "every request is authenticated, over pooled connections",
    ),
    _ignored(
        "custom-http-errors default-backend disable-proxy-intercept-errors", "error responses are passed on unchanged"
    ),
    _ignored("mirror-target mirror-host mirror-request-body", "use the RequestMirror filter of an HTTPRoute"),
    _ignored(
        "ssl-ciphers ssl-prefer-server-ciphers proxy-ssl-ciphers proxy-ssl-protocols",
        "TLS 1.2 and 1.3 are offered with Envoy's default ciphers",
    ),
    _ignored("use-port-in-redirects", "redirects name the HTTPS port whenever it is not 443"),
    _ignored("enable-access-log enable-rewrite-log", "every request is logged in one format"),
    _ignored(
        "enable-opentelemetry opentelemetry-operation-name opentelemetry-trust-incoming-span enable-opentracing"
        " opentracing-trust-incoming-span modsecurity-transaction-id",
        "requests are not traced",
    ),
    _ignored("http2-push-preload", "HTTP/2 server push is not supported"),
    _ignored("fastcgi-index fastcgi-params-configmap", "FastCGI backends are not supported"),
    _ignored("stream-snippet", "use the ConfigMaps tcp-services and udp-services"),
    _closes("server-snippet", "nginx directives cannot run here, and they may restrict access to the host"),
    _closes("enable-modsecurity enable-owasp-core-rules modsecurity-snippet", "there is no web application firewall"),
    _closes("enable-global-auth", "there is no global authentication; use auth-url"),
)

BY_NAME = {name: entry for entry in ENTRIES for name in entry.names}


def markdown() -> str:
    """The table as a section for each class."""
    sections = []
    for treatment in Treatment:
        heading = "effect" if treatment is Treatment.IMPLEMENTED else "reason"
        lines = [f"### {treatment.value}", "", f"| annotation | {heading} |", "|---|---|"]
        for entry in ENTRIES:
            if entry.treatment is treatment:
                names = ", ".join(f"`{name}`" for name in entry.names)
                lines.append(f"| {names}{' †' if entry.is_access_control else ''} | {entry.text} |")
        sections.append("\n".join(lines))
    return "\n\n".join(sections)
